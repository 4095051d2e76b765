// The keys of some of a client's requests, to tell whether a later write of that client depends on them.
#pragma once

#include <cstdint>
#include <span>
#include <unordered_set>

#include "base/hashing/hash.h"
#include "state/requests/command_keys.h"

namespace kvasir {

class RequestKeys {
 public:
  void add(const Command& command, std::span<const Slice> argv) {
    if (!command.accepts(argv.size())) return;
    are_unknown_ |= command.program != Program::kNone || command.db_args == DbArgs::kSwapdb;
    each_key(command, argv, [&](int i) { hashes_.insert(hash_bytes(argv[static_cast<size_t>(i)])); });
  }

  // Takes the next request of a pipeline. Adds the keys of a read, and returns whether a write uses any so
  // far.
  bool follow(const Command& command, std::span<const Slice> argv) {
    if (command.may_write()) return (!hashes_.empty() || are_unknown_) && affects(command, argv);
    add(command, argv);
    return false;
  }

  // Whether it is a write that may use one of the keys, as any script or write without keys may.
  [[nodiscard]] bool affects(const Command& command, std::span<const Slice> argv) const {
    if (!command.may_write() || !command.accepts(argv.size())) return false;
    bool has_keys = false, names_one = false;
    each_key(command, argv, [&](int i) {
      has_keys = true;
      names_one |= hashes_.contains(hash_bytes(argv[static_cast<size_t>(i)]));
    });
    return are_unknown_ || names_one || !has_keys || command.program != Program::kNone;
  }

 private:
  std::unordered_set<uint64_t> hashes_;
  bool are_unknown_ = false;  // a command might have moved any key
};

}  // namespace kvasir
