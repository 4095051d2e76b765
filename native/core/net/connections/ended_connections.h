// The connections whose input ended while their requests were delayed, in the order of their ends.
//
// A client that gives up waiting closes its connection, and goes on with another. What it left behind must
// not overwrite what the new connection writes. So each turn first runs these requests
// (net/connections/ended_drain.h), and no other write runs while the queue has a connection
// (Delays::first_ended_client).
#pragma once

#include <deque>

#include "net/connections/connection.h"
#include "state/core.h"

namespace kvasir {

class EndedConnections {
 public:
  // They do not count against maxclients, and have these limits instead.
  static constexpr size_t kMaxConnections = 1000;
  static constexpr uint64_t kMaxInputBytes = 128 << 20;

  explicit EndedConnections(Core* core) : core_(*core) {}

  // The connection's input has ended, and it may have requests that have not run.
  void add(Connection& c);
  // It has no write left, so it needs no place in the queue. It is counted until remove().
  void dequeue(const Connection& c);
  // It will run no more requests.
  void remove(Connection& c);

  [[nodiscard]] Connection* first() const { return queue_.empty() ? nullptr : queue_.front().connection; }
  [[nodiscard]] Connection* last() const { return queue_.empty() ? nullptr : queue_.back().connection; }
  // When first() ended, as mono_us().
  [[nodiscard]] uint64_t first_ended_us() const { return queue_.front().ended_us; }
  [[nodiscard]] size_t count() const { return count_; }
  [[nodiscard]] bool is_over_limit() const {
    return count_ > kMaxConnections || input_bytes_ > kMaxInputBytes;
  }

 private:
  struct Ended {
    Connection* connection;  // ConnectionTable::close() removes it
    uint64_t ended_us;
    uint64_t input_bytes;
  };

  Core& core_;
  std::deque<Ended> queue_;
  size_t count_ = 0;
  uint64_t input_bytes_ = 0;  // of the queue
};

}  // namespace kvasir
