// Keeps the delayed writes of a connection that has ended ahead of later writes to the same keys.
//
// A client that gives up waiting closes its connection, and goes on with another. The requests that it left
// behind still run (net/read_ahead.h), and must not overwrite what the new connection writes. So until the
// old connection is done, other writes to its keys are postponed. Among ended connections the earlier one
// goes first, so they never wait for each other in a cycle.
//
// Keys are compared by their hashes, in any database. A flush, or a script that declares no key, stands
// for all keys. It holds up every writer, so it is *overtaken* if its connection stalls: later writes go
// ahead, and it is refused when its turn comes.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "net/connection.h"
#include "state/core.h"

namespace kvasir {

class AbandonedWrites {
 public:
  explicit AbandonedWrites(const Core* core) : core_(*core) {}

  // The connection's input has ended, and it may have requests that have not run.
  void add(Connection& c);
  // Whether the request has to wait. If so, take_released() returns the connection when it should try again.
  bool delays(const Connection& c, const Pending& p) { return !ended_.empty() && conflicts(c, p); }
  // Whether the request must be refused, because it could undo writes that went ahead of it.
  [[nodiscard, gnu::cold]] bool is_overtaken(const Connection& c, const Pending& p) const;
  // The connection will run no more requests.
  void remove(const Connection& c) {
    if (c.end_order != 0) forget(c.end_order);
  }
  [[nodiscard]] bool is_idle() const { return ended_.empty() && released_.empty(); }
  // To be called at the end of each turn, unless is_idle().
  std::vector<ConnectionHandle> take_released();

 private:
  struct Ended {
    ConnectionHandle connection;
    std::vector<uint64_t> keys;
    // A request waits only for the last connection ahead of it, so that a long queue wakes one at a time.
    std::vector<ConnectionHandle> waiters;
    // When a writer first found the connection at `stalled_at_command`. 0: none has.
    uint64_t stalled_since_us = 0;
    uint64_t stalled_at_command = 0;
    bool overtaken = false;
  };

  [[gnu::cold]] bool conflicts(const Connection& c, const Pending& p);
  void forget(uint64_t order);
  void release_waiters(Ended& ended);
  void sweep();
  // Lets a write at `order` overtake the writes to all keys whose connections have stalled.
  void overtake_stalled(uint64_t order);
  bool has_stalled(Ended& ended) const;
  // Returns false if some of the connection's requests were out of reach, so that it must be indexed again.
  bool index(uint64_t order);
  // The order of the last connection before `order` that writes the key, or any key. 0: there is none.
  [[nodiscard]] uint64_t last_writer_of(uint64_t key, uint64_t order) const;
  [[nodiscard]] uint64_t last_writer(uint64_t order) const;

  const Core& core_;
  std::map<uint64_t, Ended> ended_;                 // by Connection::end_order
  std::set<uint64_t> unindexed_;                    // orders
  std::set<std::pair<uint64_t, uint64_t>> writes_;  // key and order
  uint64_t last_order_ = 0;
  std::vector<ConnectionHandle> released_;
  size_t overtaken_ = 0;  // entries of ended_
  uint64_t sweep_at_us_ = 0;
  bool awaits_stall_ = false;  // a request waits for a write to all keys
};

}  // namespace kvasir
