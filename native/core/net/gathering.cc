#include "net/gathering.h"

#include <algorithm>
#include <bit>

namespace kvasir {

// From the window that has just ended.
void Gathering::learn(double rate, double cpu_us) {
  const bool gathered = wait_us_ > 0;
  if (!gathered && reads_ > 0) cost_us_ = cpu_us / reads_;
  if (tried_ && gathered == gathers_ && rate_ > 0) {
    // Of the windows around the trial the one that says less for gathering.
    const auto [less, more] = std::minmax(rate, rate_before_trial_);
    const bool gain = gathered ? less >= rate_ * (1 + kStillGain) : rate_ >= more * (1 + kGain);
    gains_ = (gains_ << 1 | (gain ? 1 : 0)) & ((1U << kTrials) - 1);
    windows_between_ =
        gain || gathers_ ? kWindowsUntilTrial : std::min(windows_between_ * 2, kMostUntilTrial);
    until_trial_ = windows_between_;
  }
  tried_ = trial_ && gathered != gathers_;
  if (tried_) rate_before_trial_ = rate_;
}

void Gathering::end_window(uint64_t now_us, uint64_t cpu_us) {
  const auto us = static_cast<double>(now_us - began_us_);
  const double rate = reads_ / us;
  learn(rate, static_cast<double>(cpu_us - cpu_before_us_));
  const double busy = cost_us_ * rate;
  gathers_ = busy >= (gathers_ ? kStillBusy : kBusy) ||
             (busy >= kWorthTrying && std::popcount(gains_) >= (gathers_ ? kStillGains : kGains));
  trial_ = false;
  if (busy >= kWorthTrying && --until_trial_ == 0) {
    trial_ = true;
    until_trial_ = windows_between_;
  }
  wait_us_ = 0;
  if (gathers_ != trial_) {
    const double between = clients_ / rate;
    wait_us_ = static_cast<uint32_t>(std::min<double>(kMostUs, between / 20));
    // It has to bring another request, as a rule.
    if (wait_us_ < kLeastUs || wait_us_ * rate < 1) wait_us_ = 0;
  }
  enough_ = std::max(2U, clients_ / 4);
  rate_ = rate;
  window_++;
  clients_ = reads_ = reads_before_ = 0;
  began_us_ = now_us;
  cpu_before_us_ = cpu_us;
}

}  // namespace kvasir
