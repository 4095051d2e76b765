// The time that a server's commands see. It is the system's time, unless a test has moved or stopped the
// clock of an embedded server (src/embedded/testing/clock.ts). The server's own work, such as the cron,
// replication and leases, always runs on the system's monotonic clock.
#pragma once

#include <cstdint>

namespace kvasir {

class ServerClock {
 public:
  // For expiry times, stream IDs and TIME. `system_us` is the system's wall clock.
  [[nodiscard]] int64_t unix_us(int64_t system_us) const {
    return date_fixed_ ? unix_us_ : system_us + unix_us_;
  }
  // For the timeouts of blocking commands and the idle times of keys. It never goes back. `system_ms` is the
  // system's monotonic clock.
  [[nodiscard]] int64_t elapsed_ms(int64_t system_ms) const {
    return stopped_ ? elapsed_ms_ : system_ms + elapsed_ms_;
  }
  // Whether elapsed_ms() stands still.
  [[nodiscard]] bool stopped() const { return stopped_; }

  // `unix_ms` is the time if `date_fixed`, and otherwise its distance from the system's. `skip_ms` is added
  // to elapsed_ms().
  void set(bool date_fixed, bool stopped, int64_t unix_ms, int64_t skip_ms, int64_t system_ms) {
    elapsed_ms_ = elapsed_ms(system_ms) + skip_ms - (stopped ? 0 : system_ms);
    unix_us_ = unix_ms * 1000;
    date_fixed_ = date_fixed;
    stopped_ = stopped;
  }

 private:
  bool date_fixed_ = false, stopped_ = false;
  // Each is a reading while it stands still, and otherwise an offset.
  int64_t unix_us_ = 0;
  int64_t elapsed_ms_ = 0;
};

}  // namespace kvasir
