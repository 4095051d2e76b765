// Measures the turns of the event loop for INFO.
#pragma once

#include <cstdint>

#include "base/system/clock.h"
#include "net/connections/connection.h"
#include "state/core.h"

namespace kvasir {

class TurnStats {
 public:
  explicit TurnStats(Core* core) : core_(*core) {}

  // A socket is ready. The first call of a turn starts its active time.
  void mark_active() {
    if (busy_since_us_ == 0) busy_since_us_ = mono_us();
  }
  [[nodiscard]] bool active() const { return busy_since_us_ != 0; }
  void count_read() { core_.counters.total_reads++; }
  void count_input(Connection& c, size_t bytes);
  // Like count_input(), for a connection's first read of a turn. Also records the time and size of the read.
  void count_received(Connection& c, size_t n);
  void count_cron(uint64_t us);
  void begin_execution();
  void end_turn();

 private:
  Core& core_;
  uint64_t turn_began_us_ = 0;
  uint64_t commands_before_ = 0;
  uint64_t busy_since_us_ = 0;  // 0: no socket was ready in this turn
  uint64_t cron_us_ = 0;        // time spent in the cron since the last turn
};

}  // namespace kvasir
