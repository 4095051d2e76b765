// Deletes the keys of slots that have gone to another node of the cluster, in slices between turns: nobody is
// sent here for them any more. Replicas and the AOF are told of every key; clients get no events, since for
// them the keys are where they were.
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
  // Of slots that are ours again, what is left goes at once, before anybody sees it.
  void finish(const std::function<bool(int slot)>& is_ours);
  // The data are somebody else's to change from now on.
  void forget();
  [[nodiscard]] bool any() const { return !slots_.empty(); }
  // A slice. True: there is more to do.
  bool run();

 private:
  // False: there are no keys left.
  bool step(SlotDeletion& deletion);

  Core* core_;
  Signals* signals_;
  std::deque<SlotDeletion> slots_;
};

}  // namespace kvasir
