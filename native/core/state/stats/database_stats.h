// The counters of INFO dbstats. They belong to a database's number, so SWAPDB does not move them.
//
// A command pays nothing for them. When the running database changes, the previous one is credited with the
// growth of the server's totals.
#pragma once

#include <cstdint>
#include <vector>

namespace kvasir {

struct CommandTotals {
  uint64_t commands = 0, ns = 0, hits = 0, misses = 0;
  bool operator==(const CommandTotals&) const = default;
};

struct DatabaseCounters : CommandTotals {
  uint64_t evictions = 0;  // for any limit
  uint64_t refusals = 0;   // of writes, with OOM
  bool operator==(const DatabaseCounters&) const = default;
};

class DatabaseStats {
 public:
  explicit DatabaseStats(int databases) : counters_(static_cast<size_t>(databases)) {}

  [[nodiscard]] int running() const { return running_; }
  // The running database lacks what has happened since the last enter().
  DatabaseCounters& of(int db) { return counters_[static_cast<size_t>(db)]; }
  // Of all databases, up to the last enter().
  [[nodiscard]] uint64_t total_ns() const { return booked_.ns; }

  // Makes `db` the running database. `now` has the server's totals.
  void enter(int db, const CommandTotals& now) {
    DatabaseCounters& previous = of(running_);
    previous.commands += now.commands - booked_.commands;
    previous.ns += now.ns - booked_.ns;
    previous.hits += now.hits - booked_.hits;
    previous.misses += now.misses - booked_.misses;
    booked_ = now;
    running_ = db;
  }
  // The server has just counted a command of `db`, which need not be running.
  void count_command(int db) {
    of(db).commands++;
    booked_.commands++;
  }
  // The server's totals have been reset.
  void reset() {
    counters_.assign(counters_.size(), {});
    booked_ = {};
  }

 private:
  std::vector<DatabaseCounters> counters_;
  CommandTotals booked_;
  int running_ = 0;
};

}  // namespace kvasir
