// repl-throttling-enabled: slows the writers while a replica lags, so that it catches up instead of being
// disconnected for its output limit.
//
// The throttle is active while the slowest online replica has more than a quarter of its limit unsent. The
// log may then grow at 3/4 of the rate at which that replica reads, plus kMinBytesPerSecond, so writes never
// stop entirely.
#pragma once

#include <cstdint>

namespace kvasir {

class Core;
class ReplicationLog;

class ReplicationThrottle {
 public:
  static constexpr uint64_t kMinBytesPerSecond = 256 * 1024;

  struct Parts {
    ReplicationLog& stream;
  };

  ReplicationThrottle(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

  // Called between turns. True if postponed writes should be tried again.
  bool update() { return (enabled || active_) && adjust(); }
  [[nodiscard]] bool active() const { return active_; }
  // Whether a client's write must be postponed now.
  bool holds_write();
  // When update() must be called at the latest, as mono_us(); 0: no write waits.
  [[nodiscard]] uint64_t due_us() const { return waiting_ ? updated_us_ + kRetryUs : 0; }

  bool enabled = false;
  uint64_t activations = 0;

 private:
  static constexpr uint64_t kRetryUs = 5000;

  bool adjust();
  // The slowest replica's lag if it exceeds the throttling threshold, otherwise 0.
  [[nodiscard]] uint64_t excessive_lag() const;

  Core& core_;
  const Parts parts_;
  bool active_ = false;
  bool waiting_ = false;  // a write has been postponed
  uint64_t updated_us_ = 0;
  // Log offsets: how much was sent to the slowest replica, and where writes start to be postponed.
  int64_t sent_ = 0, allowed_ = 0;
};

}  // namespace kvasir
