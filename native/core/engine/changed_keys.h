// Knows which keys have uncommitted changes, so that a read of other keys need not wait for a commit
// (docs/internals/durable-replication.md). A fixed table maps a key's hash to the offset of its last change.
// A collision only makes a read wait.
#pragma once

#include <cstdint>
#include <limits>
#include <span>
#include <vector>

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
  [[nodiscard]] bool are_committed(const Command& command, std::span<const Slice> argv) const;

 private:
  static constexpr int64_t kUnstamped = std::numeric_limits<int64_t>::max();

  void mark(Slice key);
  void on_changed(const Database&, Slice key, bool) override { mark(key); }
  void on_ready(const Database&, Slice key, Type) override { mark(key); }
  void on_gone(const Database&, Slice key) override { mark(key); }
  void before_flush(int) override { mark_all(); }
  void after_swap(int, int) override { mark_all(); }

  Core& core_;
  std::vector<int64_t> offsets_;  // a key has two entries, and the lower one counts
  std::vector<uint32_t> marked_;  // the entries that are kUnstamped
  int64_t floor_ = kUnstamped;    // the last change of all keys
};

}  // namespace kvasir
