// Knows which keys have uncommitted changes, so that a read of other keys need not wait for a commit
// (docs/internals/durable-replication.md). A fixed table maps a key's hash to the offset of its last change.
// A collision only makes a read wait.
#pragma once

#include <cstdint>
#include <limits>
#include <vector>

#include "base/hashing/hash.h"
#include "keyspace/observer.h"
#include "state/core.h"

namespace kvasir {

class ChangedKeys final : public KeyObserver {
 public:
  explicit ChangedKeys(Core* core);

  // Forgets all offsets, and follows `durable-replication`. Every key counts as changed.
  void reset();
  void mark_all() { floor_ = kUnstamped; }
  // Gives the marked keys the offset of the last write. Called once their changes are in the log.
  void stamp();
  [[nodiscard]] bool are_committed(const Pending& p) const;

 private:
  static constexpr int64_t kUnstamped = std::numeric_limits<int64_t>::max();

  void mark(uint64_t hash);
  void on_changed(const Database&, Slice, uint64_t hash, bool) override { mark(hash); }
  void on_ready(const Database&, Slice key, Type) override { mark(hash_bytes(key)); }
  void on_gone(const Database&, Slice key) override { mark(hash_bytes(key)); }
  void before_flush(int) override { mark_all(); }
  void after_swap(int, int) override { mark_all(); }

  Core& core_;
  std::vector<int64_t> offsets_;  // a key has two entries, and the lower one counts
  std::vector<uint16_t> marked_;  // the entries that are kUnstamped, with room for all
  size_t marked_count_ = 0;
  int64_t floor_ = kUnstamped;  // the last change of all keys
};

}  // namespace kvasir
