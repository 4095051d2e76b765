// Owns a server's relays, and gives them their share of each turn.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <unordered_map>

#include "net/group/relay.h"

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
  // When run() must next be called, so that it can tell a stall from an idle time; 0: never.
  [[nodiscard]] uint64_t due_us() const { return relays_.empty() ? 0 : next_run_us_; }

  // Ends the relays that have not connected. Marks the others for close_dismissed(), until which they work.
  void dismiss();
  void close_dismissed();

 private:
  struct Entry {
    std::unique_ptr<Relay> relay;
    bool dismissed = false;
  };

  void notice_stall();
  void remove_if(const std::function<bool(const Entry&)>& is_removed);

  Poller& poller_;
  std::function<void(Relay&)> on_end_;
  std::deque<Relay*> ready_;
  std::unordered_map<const Relay*, Entry> relays_;
  uint64_t last_run_us_ = 0, next_run_us_ = 0;
};

}  // namespace kvasir
