// Finds the indexes that cover a key.
#pragma once

#include <map>
#include <span>
#include <string>

#include "base/strings/slice.h"

namespace kvasir::search {

class LiveIndex;

class PrefixTable {
 public:
  void add(LiveIndex* index, std::span<const std::string> prefixes) {
    for (const std::string& prefix : prefixes) {
      indexes_.emplace(prefix, index);
      lengths_[prefix.size()]++;
    }
  }
  // The arguments are those of an earlier add().
  void remove(const LiveIndex* index, std::span<const std::string> prefixes) {
    for (const std::string& prefix : prefixes) {
      auto it = indexes_.lower_bound(prefix);
      while (it->second != index) ++it;
      indexes_.erase(it);
      if (--lengths_[prefix.size()] == 0) lengths_.erase(prefix.size());
    }
  }

  // Calls visit(LiveIndex&) for each prefix that the key has.
  template <class F>
  void for_each_covering(Slice key, const F& visit) const {
    for (const auto& [length, count] : lengths_) {
      if (length > key.size) break;
      const auto [first, last] = indexes_.equal_range(key.view().substr(0, length));
      for (auto it = first; it != last; ++it) visit(*it->second);
    }
  }

 private:
  std::multimap<std::string, LiveIndex*, std::less<>> indexes_;
  std::map<size_t, size_t> lengths_;  // with their numbers of prefixes
};

}  // namespace kvasir::search
