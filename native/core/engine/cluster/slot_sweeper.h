// Deletes the keys of slots that have moved to another cluster node, in slices between turns. Each deletion
// is propagated to replicas and the AOF. Clients get no events, because for them the keys still exist on the
// new node. The slots are hidden meanwhile, so that no command lists or counts those keys here.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>

#include "keyspace/slot_deletion.h"
#include "state/core.h"

namespace kvasir {

class SlotSweeper {
 public:
  SlotSweeper(Core* core, Signals* signals) : core_(core), signals_(signals) {}

  void sweep(int slot);
  // Synchronously deletes the remaining keys of slots that are ours again, before clients can see them.
  void finish(const std::function<bool(int slot)>& is_ours);
  // Stops sweeping, because this server has become a replica and must not change its data.
  void forget();
  [[nodiscard]] bool any() const { return !slots_.empty(); }
  // Runs one slice. True: there is more to do.
  bool run(uint64_t clients_us = 0);

 private:
  // False: there are no keys left.
  bool step(SlotDeletion& deletion);
  void set_moved(int slot, bool moved);

  Core* core_;
  Signals* signals_;
  std::deque<SlotDeletion> slots_;
};

}  // namespace kvasir
