// Hot key detection (HOTKEYS): counts the keys of a random sample of commands in consecutive time windows,
// and reports the last complete window.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/hashing/whole_databases.h"
#include "base/math/rng.h"
#include "keyspace/observer.h"
#include "state/requests/call_observers.h"
#include "state/stats/top_keys.h"

namespace kvasir {

struct Call;

class HotKeys final : private KeyObserver {
 public:
  struct Settings {
    int64_t top_k = 0;  // 0: off
    int64_t sampling_percent = 1;
    int64_t window_s = 1;
  };
  struct Entry {
    std::string name;
    int db;
    int64_t per_second;
  };

  HotKeys(KeyObservers* key_observers, CallObservers* call_observers, Rng* rng)
      : KeyObserver(key_observers, kObserveDatabases), call_observers_(*call_observers), rng_(*rng) {}

  // Starts a new window. The last complete one stays, unless detection is turned off.
  void configure(const Settings& settings, uint64_t now_us);
  // Forgets both windows.
  void reset(uint64_t now_us);
  // Completes the current window if it is long enough.
  void rotate_if_due(uint64_t now_us);
  // Forgets the keys in the hash slots that match.
  void forget_slots(WholeDatabases whole, const std::function<bool(int)>& matches);

  // Called after each command while detection is on.
  void observe(const Call& call) {
    if (--calls_until_sample_ == 0) [[unlikely]]
      sample(call);
  }

  // The keys of the last complete window, hottest first.
  [[nodiscard]] std::vector<Entry> hottest() const;
  [[nodiscard]] uint64_t last_samples() const { return last_.keys.total(); }
  [[nodiscard]] uint64_t last_duration_us() const { return last_.duration_us; }

 private:
  struct Window {
    TopKeys keys;
    int64_t sampling_percent = 0;
    uint64_t duration_us = 0;
  };

  void sample(const Call& call);
  void draw_next_sample();
  void start_window(uint64_t now_us);
  void forget(const std::function<bool(const TopKeys::Counter&)>& matches);
  void before_flush(int db) override;

  uint64_t calls_until_sample_ = 1;
  CallObservers& call_observers_;
  Rng& rng_;
  Settings settings_;
  double mean_gap_ = 0;  // -1 / ln(1 - p), for the sampling probability p
  TopKeys current_;
  uint64_t started_us_ = 0;
  Window last_;
};

}  // namespace kvasir
