// Shares the input of a turn among databases, so that one database's many pipelines do not delay the clients
// of another.
//
// Without shares each connection gets one read in a turn. With them, each database gets about one read's
// worth. Its other connections keep their input, and are read in later turns in the order of their arrival.
// The loop never idles for that. Beside slow commands a share grows, because a database waits for them in
// each turn.
#pragma once

#include <algorithm>
#include <deque>
#include <unordered_map>
#include <vector>

#include "net/connections/connection.h"
#include "net/turn/turn_state.h"
#include "state/stats/database_stats.h"

namespace kvasir {

class ReadShares {
 public:
  explicit ReadShares(const TurnState* turn) : turn_(*turn) {}

  // Whether the connection may be read now. If not, it waits for serve().
  bool admit(Connection& c) {
    if (c.awaits_read_share) return false;
    Share& share = share_of(c.db);
    if (share.waiting.empty() && share.bytes < kReadSize) return true;
    if (share.waiting.empty()) backlogged_.push_back(c.db);
    share.waiting.push_back(c.handle);
    c.awaits_read_share = true;
    return false;
  }
  void count(int db, size_t bytes) { share_of(db).bytes += bytes; }

  [[nodiscard]] bool has_waiting() const { return !backlogged_.empty(); }
  // Call it before each serve(). A waiting database may take half as long as the slowest one took in the last
  // turn, so that two floods cannot raise each other's shares.
  void resize(DatabaseStats& stats) {
    const auto growth = [](uint64_t& seen, uint64_t now) {
      return now - std::min(now, std::exchange(seen, now));
    };
    uint64_t of_others = growth(total_ns_, stats.total_ns()), slowest = 0;
    for (const int db : backlogged_) {
      Share& share = share_of(db);
      const uint64_t ns = growth(share.total_ns, stats.of(db).ns);
      const bool is_measured = std::exchange(share.resized_turn, turn_.number) + 1 == turn_.number;
      share.ns_per_read = is_measured ? std::max(ns / share.reads, kMinNsPerRead) : UINT64_MAX;
      if (!is_measured) continue;
      of_others -= std::min(of_others, ns);
      slowest = std::max(slowest, ns);
    }
    for (const int db : backlogged_) {
      Share& share = share_of(db);
      share.reads = std::max<uint64_t>(1, std::max(slowest, of_others) / 2 / share.ns_per_read);
    }
  }
  // Calls read(Connection&) for the waiting connections while their database has some of its share left, or
  // for all of them if `ignores_shares`. That function must count(), and must not call admit().
  template <class Read>
  void serve(bool ignores_shares, const Read& read) {
    std::erase_if(backlogged_, [&](int db) {
      Share& share = share_of(db);
      while (!share.waiting.empty() && (ignores_shares || share.bytes < share.reads * kReadSize)) {
        Connection* const c = share.waiting.front().get();
        share.waiting.pop_front();
        if (c == nullptr) continue;
        c->awaits_read_share = false;
        read(*c);
      }
      return share.waiting.empty();
    });
  }

 private:
  static constexpr uint64_t kMinNsPerRead = 250'000;

  struct Share {
    uint64_t turn = 0;
    size_t bytes = 0;    // read in that turn
    uint64_t reads = 1;  // its size while connections wait
    uint64_t resized_turn = 0, total_ns = 0, ns_per_read = 0;
    std::deque<ConnectionHandle> waiting;
  };

  Share& share_of(int db) {
    Share& share = shares_[db];
    if (std::exchange(share.turn, turn_.number) != turn_.number) share.bytes = 0;
    return share;
  }

  const TurnState& turn_;
  std::unordered_map<int, Share> shares_;  // by database
  std::vector<int> backlogged_;            // the databases with waiting connections
  uint64_t total_ns_ = 0;                  // of all commands, at the last resize()
};

}  // namespace kvasir
