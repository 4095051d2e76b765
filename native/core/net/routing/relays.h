// Owns a server's relays, and gives them their share of each turn.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>

#include "net/routing/relay.h"

namespace kvasir {

class Relays {
 public:
  // `on_end` gets each relay before it is destroyed.
  Relays(Poller* poller, std::function<void(Relay&)> on_end) : poller_(*poller), on_end_(std::move(on_end)) {}

  void add(UnreadClient client, RelayDestination destination);
  [[nodiscard]] size_t size() const { return relays_.size(); }

  [[nodiscard]] bool has_work() const { return !ready_.empty(); }
  // Gives the relays that have work one step each, in order, until mono_us() passes `until_us`.
  void run(uint64_t until_us);
  // When run() must next be called, so that it can tell a stall from an idle time, and end dismissed relays;
  // 0: never.
  [[nodiscard]] uint64_t due_us() const { return relays_.empty() ? 0 : next_run_us_; }

  // Concerns the relays for whose port `silence_us` has a value. Ends those that have not connected. The
  // others pass on no further requests, and end when their clients have the server's last replies. They give
  // up if the server stays silent for that time after it was told, and after `limit_us` in any case. A relay
  // that is already dismissed keeps its terms.
  void dismiss(const std::function<std::optional<uint64_t>(RoutedPort)>& silence_us, uint64_t limit_us);
  // Ends all relays now.
  void drop();

 private:
  struct Dismissal {
    uint64_t half_close_us;  // 0: done
    uint64_t silence_us;
    uint64_t deadline_us;
    uint64_t silent_since_us = 0;
  };
  struct Entry {
    std::unique_ptr<Relay> relay;
    std::optional<Dismissal> dismissal;
  };

  void run_timers();
  static bool advance_dismissal(Relay& relay, Dismissal& dismissal, uint64_t now_us);
  void remove_if(const std::function<bool(Entry&)>& is_removed);

  Poller& poller_;
  std::function<void(Relay&)> on_end_;
  std::deque<Relay*> ready_;
  SourcePorts ports_;
  std::unordered_map<const Relay*, Entry> relays_;
  uint64_t last_run_us_ = 0, next_run_us_ = 0;
  bool has_dismissed_ = false;
};

}  // namespace kvasir
