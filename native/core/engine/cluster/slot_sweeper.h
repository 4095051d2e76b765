// Deletes the keys of slots that have moved to another cluster node, in slices between turns. Each deletion
// is propagated to replicas and the AOF. Clients get no events, because for them the keys still exist on the
// new node. The slots are hidden meanwhile, so that no command lists or counts those keys here.
//
// A whole database is emptied at once by one logged FLUSHDB ASYNC, which also drops its search indexes.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>

#include "keyspace/slot_deletion.h"
#include "state/core.h"

namespace kvasir {

class Propagator;

// FLUSHDB, spelled so that backups and importers can tell it from a client's.
inline constexpr const char* kSweepCommand = "fLUSHDB";

class SlotSweeper {
 public:
  struct Parts {
    Propagator& propagator;
  };

  SlotSweeper(Core* core, const Parts& parts) : core_(core), parts_(parts) {}

  // Whether a sweep of the slot would delete anything.
  [[nodiscard]] bool has_data(int slot) const;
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
  void flush_whole_database(int db);
  void set_moved(int slot, bool moved);

  Core* core_;
  const Parts parts_;
  std::deque<SlotDeletion> slots_;
};

}  // namespace kvasir
