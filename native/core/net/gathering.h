// How long the loop lets requests gather before it deals with them.
//
// A loop that is busy for a good part of the time, and yet keeps up, has one or two requests in a turn, and
// each of them pays for what a turn can share: a sleep, a wake-up, an entry to the kernel, cold caches. So it
// may wait a little longer than for the first request, as network cards moderate their interrupts. A request
// then costs up to a fifth less.
//
// The wait is one that nobody should notice. It is at most kMostUs, and at most a twentieth of the time
// between two requests of a client, so that clients that do nothing but wait for their replies lose no more
// than that; and it ends when a quarter of them wait.
//
// There is one only where requests queue anyway, since one after the other they would have the loop busy for
// more than kBusy of the time; or where clients get more done by it, which is so when they share the machine
// with us. That is tried: now and then a window of time passes with waits if there are none, or without.
// Waits that bring nothing are tried ever more rarely: they are in the way of every request of that window,
// and p99 would tell. Where less than kWorthTrying of the time is at stake every request is dealt with at
// once.
#pragma once

#include <cstdint>

namespace kvasir {

class Gathering {
 public:
  static constexpr uint64_t kWindowUs = 4000;
  // From one trial to the next: at first, and where they are in vain.
  static constexpr uint32_t kWindowsUntilTrial = 32, kMostUntilTrial = 1024;
  static constexpr double kBusy = 0.85, kStillBusy = 0.80, kWorthTrying = 0.35;
  // By so much more requests come when they gather, in so many of the last kTrials trials. A machine that
  // stalls for some milliseconds now and then can make one of them look like that, or two.
  static constexpr double kGain = 0.05, kStillGain = 0.02;
  static constexpr int kTrials = 5, kGains = 4, kStillGains = 3;
  static constexpr uint32_t kMostUs = 60, kLeastUs = 15;

  // Something was read from a connection; *window belongs to it, and is 0 at first.
  void read(uint32_t* window) {
    reads_++;
    if (*window == window_) return;
    *window = window_;
    clients_++;
  }
  // now_us: any clock that does not go back. True: a window has ended, and end_window() must follow.
  [[nodiscard]] bool turn_ended(uint64_t now_us) {
    of_turn_ = reads_ - reads_before_;
    reads_before_ = reads_;
    return now_us - began_us_ >= kWindowUs;
  }
  // cpu_us: what the thread has used so far.
  void end_window(uint64_t now_us, uint64_t cpu_us);

  // How long the next wait may go on although something has come, unless it is enough(). 0: not at all.
  [[nodiscard]] uint32_t wait_us() const { return of_turn_ > 0 && of_turn_ < enough_ ? wait_us_ : 0; }
  [[nodiscard]] uint32_t enough() const { return enough_; }

 private:
  void learn(double rate, double cpu_us);

  uint32_t window_ = 1;
  uint32_t clients_ = 0;  // that have sent something in this window
  uint32_t reads_ = 0;    // in this window
  uint32_t reads_before_ = 0, of_turn_ = 0;
  uint32_t wait_us_ = 0, enough_ = 0;
  bool gathers_ = false;  // as a rule
  bool trial_ = false;    // this window is the exception
  bool tried_ = false;    // the one before was, and is to be judged by this one too
  uint32_t until_trial_ = kWindowsUntilTrial, windows_between_ = kWindowsUntilTrial;
  double rate_ = 0;  // reads a microsecond in the window before
  double rate_before_trial_ = 0;
  uint32_t gains_ = 0;  // a bit for each of the last trials, set where gathering was worth it
  double cost_us_ = 0;  // CPU time of a read and what follows from it when it does not wait for others
  uint64_t began_us_ = 0, cpu_before_us_ = 0;
};

}  // namespace kvasir
