// On a replica: how long a turn may go on executing the primary's commands after the other clients were
// served.
//
// One read per turn would give the primary the share of a single client, although its link carries the writes
// of many clients. So the primary gets as much time as the rest of the turn took, and twice as much in each
// further turn that ends with input left, up to a limit.
#pragma once

#include <algorithm>
#include <cstdint>

namespace kvasir {

class PrimaryShare {
 public:
  static constexpr uint64_t kMaxFactor = 8;
  // Doubling does not extend the primary's time beyond this.
  static constexpr uint64_t kMaxStretchedUs = 100'000;

  // All times are mono_us().
  [[nodiscard]] uint64_t deadline_us(uint64_t turn_began_us, uint64_t now_us) const {
    // The loop does not sleep while input is left, so all time since the last share went to other clients.
    const uint64_t others_us = now_us - (factor_ > 1 ? ended_us_ : turn_began_us);
    return now_us + std::max(others_us, std::min(others_us * factor_, kMaxStretchedUs));
  }
  void note_lag(uint64_t now_us) {
    factor_ = std::min(2 * factor_, kMaxFactor);
    ended_us_ = now_us;
  }
  // Called when the primary's next command must wait for a key that a long command holds. The wait counts as
  // time that went to other clients.
  void postponed(uint64_t turn_began_us) {
    if (factor_ == 1) note_lag(turn_began_us);
  }
  void caught_up() { factor_ = 1; }

 private:
  uint64_t factor_ = 1;
  uint64_t ended_us_ = 0;
};

}  // namespace kvasir
