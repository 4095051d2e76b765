// Propagates the effect of a command whose result a replica could not reproduce by running it.
#pragma once

#include <initializer_list>
#include <string>
#include <vector>

#include "state/core.h"

namespace kvasir {

// Replaces the running command with commands "name key item ..." of bounded size. End with flush().
class PropagationBatch {
 public:
  PropagationBatch(const Call& call, Slice name, Slice key) : PropagationBatch(call, {name, key}) {}
  // Every command begins with `head`.
  PropagationBatch(const Call& call, std::initializer_list<Slice> head) : call_(call), head_(head) {
    call.propagation().suppress();
  }

  // Copies the arguments of one item.
  void add(std::initializer_list<Slice> item) {
    if (ends_.size() >= kMaxArguments || bytes_.size() >= kMaxBytes) flush();
    for (const Slice& text : item) {
      bytes_.append(text.data, text.size);
      ends_.push_back(bytes_.size());
    }
  }

  void flush() {
    if (ends_.empty()) return;
    std::vector<Slice> argv = head_;
    size_t from = 0;
    for (const size_t end : ends_) {
      argv.emplace_back(bytes_.data() + from, end - from);
      from = end;
    }
    call_.propagation().also(argv);
    bytes_.clear();
    ends_.clear();
  }

 private:
  static constexpr size_t kMaxArguments = 1024, kMaxBytes = 1 << 20;

  const Call& call_;
  std::vector<Slice> head_;
  std::string bytes_;
  std::vector<size_t> ends_;
};

// Propagates the removal of the value that a STORE option overwrites.
inline void propagate_overwrite(const Call& call, Slice key) {
  call.propagation().rewrite({call.ks().lazyfree_server_del ? "UNLINK" : "DEL", key});
}

}  // namespace kvasir
