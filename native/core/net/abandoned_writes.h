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
  // Whether the request has to wait.
  bool delays(const Connection& c, const Pending& p) { return !ended_.empty() && conflicts(c, p); }
  // Whether the request must be refused, because it could undo writes that went ahead of it.
  [[nodiscard, gnu::cold]] bool is_overtaken(const Connection& c, const Pending& p) const;
  // Forgets the connections that are done. Returns true if postponed requests should be retried.
  bool release() { return !ended_.empty() && remove_finished(); }

 private:
  struct Ended {
    ConnectionHandle connection;
    std::vector<uint64_t> keys;
    // When a writer first found the connection at `stalled_at_command`. 0: none has.
    uint64_t stalled_since_us = 0;
    uint64_t stalled_at_command = 0;
    bool overtaken = false;
  };

  [[gnu::cold]] bool conflicts(const Connection& c, const Pending& p);
  bool remove_finished();
  // Whether a write to all keys comes before `order`, once those of stalled connections are overtaken.
  bool waits_for_every_key(uint64_t order);
  bool has_stalled(Ended& ended) const;
  // Returns false if some of the connection's requests were out of reach, so that it must be indexed again.
  bool index(uint64_t order);
  [[nodiscard]] bool is_written_before(uint64_t key, uint64_t order) const;

  const Core& core_;
  std::map<uint64_t, Ended> ended_;                 // by Connection::end_order
  std::set<uint64_t> unindexed_;                    // orders
  std::set<std::pair<uint64_t, uint64_t>> writes_;  // key and order
  uint64_t last_order_ = 0;
  uint64_t retry_at_us_ = UINT64_MAX;  // when postponed requests look for a stall again
  bool has_postponed_ = false;
};

}  // namespace kvasir
