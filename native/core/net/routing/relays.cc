#include "net/routing/relays.h"

#include <algorithm>
#include <array>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/system/clock.h"

namespace kvasir {

namespace {

constexpr uint64_t kMaxIdleUs = 100'000;
constexpr uint64_t kDismissalPollUs = 25'000;
// How long the server has for a dismissed relay's last requests before it finds EOF. It takes EOF for a sign
// that the client may be gone, and would answer a pop that it has yet to run with an error.
constexpr uint64_t kLastRequestsUs = 100'000;

}  // namespace

void Relays::add(UnreadClient client, RelayDestination destination) {
  auto relay = std::make_unique<Relay>(&poller_, &ready_, &ports_, std::move(client), std::move(destination));
  const Relay* const key = relay.get();
  relays_.emplace(key, Entry{std::move(relay), std::nullopt});
}

void Relays::run(uint64_t until_us) {
  run_timers();
  std::array<char, Relay::kReadBytes> buffer;
  for (size_t left = ready_.size(); left > 0; left--) {
    Relay* const relay = ready_.front();
    ready_.pop_front();
    if (!relay->step(buffer)) {
      on_end_(*relay);
      relays_.erase(relay);
    }
    if (left > 1 && mono_us() > until_us) return;
  }
}

void Relays::run_timers() {
  const uint64_t now_us = mono_us();
  const uint64_t stall_ms = (now_us - std::exchange(last_run_us_, now_us)) / 1000;
  if (stall_ms >= kMinClientTimeoutMs) {
    for (const auto& [relay, entry] : relays_) entry.relay->abandon_if_given_up(stall_ms);
  }
  if (now_us < next_run_us_) return;
  if (std::exchange(has_dismissed_, false)) {
    remove_if([&](Entry& entry) {
      if (!entry.dismissal) return false;
      const bool goes_on = advance_dismissal(*entry.relay, *entry.dismissal, now_us);
      has_dismissed_ |= goes_on;
      return !goes_on;
    });
  }
  next_run_us_ = now_us + (has_dismissed_ ? kDismissalPollUs : kMaxIdleUs);
}

void Relays::dismiss(const std::function<std::optional<uint64_t>(RoutedPort)>& silence_us,
                     uint64_t limit_us) {
  const uint64_t now_us = mono_us();
  remove_if(
      [&](const Entry& entry) { return !entry.relay->has_connected() && silence_us(entry.relay->port()); });
  for (auto& [relay, entry] : relays_) {
    const std::optional<uint64_t> silence = silence_us(entry.relay->port());
    if (entry.dismissal || !silence) continue;
    entry.relay->stop_requests();
    entry.dismissal = {
        .half_close_us = now_us + kLastRequestsUs, .silence_us = *silence, .deadline_us = now_us + limit_us};
    has_dismissed_ = true;
    next_run_us_ = std::min(next_run_us_, now_us + kDismissalPollUs);
  }
}

// Returns false if the relay has ended.
bool Relays::advance_dismissal(Relay& relay, Dismissal& dismissal, uint64_t now_us) {
  const Relay::Progress progress = relay.poll_progress();
  if (progress == Relay::Progress::kDone || now_us >= dismissal.deadline_us) return false;
  if (progress == Relay::Progress::kReplying || dismissal.half_close_us != 0)
    dismissal.silent_since_us = now_us;
  if (dismissal.half_close_us != 0 && now_us >= dismissal.half_close_us) {
    relay.half_close();
    dismissal.half_close_us = 0;
  }
  return now_us - dismissal.silent_since_us < dismissal.silence_us;
}

void Relays::drop() {
  remove_if([](const Entry& /*entry*/) { return true; });
}

void Relays::remove_if(const std::function<bool(Entry&)>& is_removed) {
  std::vector<const Relay*> removed;
  for (auto& [relay, entry] : relays_) {
    if (is_removed(entry)) removed.push_back(relay);
  }
  const std::unordered_set<const Relay*> lookup(removed.begin(), removed.end());
  std::erase_if(ready_, [&](const Relay* relay) { return lookup.contains(relay); });
  for (const Relay* const relay : removed) {
    on_end_(*relays_.at(relay).relay);
    relays_.erase(relay);
  }
}

}  // namespace kvasir
