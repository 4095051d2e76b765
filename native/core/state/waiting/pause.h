// Client pauses: CLIENT PAUSE, a shutdown that waits for replicas, a failover, a slot migration, an expired
// write lease (write_lease.h). Each reason has one pause, and the strictest active one applies.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace kvasir {

enum class PauseReason : uint8_t { kClient, kShutdown, kFailover, kSlotMigration, kWriteLease };
inline constexpr size_t kPauseReasons = 5;

enum class PauseScope : uint8_t { kNone, kWrites, kAll };

class Pauses {
 public:
  // Pauses until end_ms (monotonic clock). Replaces the scope of an earlier pause with the same reason, but
  // can only extend its end.
  void pause(PauseReason reason, int64_t end_ms, PauseScope scope) {
    Pause& one = at(reason);
    one.scope = scope;
    if (end_ms > one.end_ms) one.end_ms = end_ms;
    refresh();
  }
  void end(PauseReason reason) {
    at(reason) = {};
    refresh();
  }
  // Removes the expired pauses.
  void update(int64_t now_ms) {
    for (Pause& one : by_reason_) {
      if (one.end_ms <= now_ms) one = {};
    }
    refresh();
  }

  // The strictest scope, as of the last update().
  [[nodiscard]] PauseScope scope() const { return scope_; }
  [[nodiscard]] PauseScope scope_of(PauseReason reason) const {
    return by_reason_[static_cast<size_t>(reason)].scope;
  }
  // The earliest end of an active pause; 0: there is none.
  [[nodiscard]] int64_t next_end_ms() const {
    int64_t next = 0;
    for (const Pause& one : by_reason_) {
      if (one.scope != PauseScope::kNone && (next == 0 || one.end_ms < next)) next = one.end_ms;
    }
    return next;
  }
  // INFO's paused_reason: the longest pause with the strictest scope. Sets *left_ms to its remaining time.
  [[nodiscard]] const char* longest(int64_t now_ms, int64_t* left_ms) const {
    static constexpr const char* kNames[kPauseReasons] = {
        "client_pause", "shutdown_in_progress", "failover_in_progress", "slot_migration_in_progress",
        "write_lease_expired"};
    const char* name = "none";
    *left_ms = 0;
    for (size_t i = 0; i < kPauseReasons; i++) {
      const Pause& one = by_reason_[i];
      if (one.scope == PauseScope::kNone || one.scope < scope_ || one.end_ms - now_ms <= *left_ms) continue;
      *left_ms = one.end_ms - now_ms;
      name = kNames[i];
    }
    return name;
  }

 private:
  struct Pause {
    int64_t end_ms = 0;
    PauseScope scope = PauseScope::kNone;
  };
  void refresh() {
    scope_ = PauseScope::kNone;
    for (const Pause& one : by_reason_) {
      if (one.scope > scope_) scope_ = one.scope;
    }
  }
  Pause& at(PauseReason reason) { return by_reason_[static_cast<size_t>(reason)]; }
  std::array<Pause, kPauseReasons> by_reason_{};
  PauseScope scope_ = PauseScope::kNone;
};

}  // namespace kvasir
