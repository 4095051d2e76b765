#include "net/group/relays.h"

#include <array>
#include <utility>

#include "base/system/clock.h"

namespace kvasir {

void Relays::add(UnreadClient client, RelayDestination destination) {
  auto relay = std::make_unique<Relay>(&poller_, &ready_, std::move(client), std::move(destination));
  const Relay* const key = relay.get();
  relays_.emplace(key, Entry{std::move(relay)});
}

void Relays::run(uint64_t until_us) {
  notice_stall();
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

void Relays::notice_stall() {
  constexpr uint64_t kMaxIdleUs = 100'000;
  const uint64_t now_us = mono_us();
  if (now_us >= next_run_us_) next_run_us_ = now_us + kMaxIdleUs;
  if (now_us - std::exchange(last_run_us_, now_us) < uint64_t{kMinClientTimeoutMs} * 1000) return;
  for (const auto& [relay, entry] : relays_) entry.relay->abandon_if_given_up();
}

void Relays::dismiss() {
  remove_if([](const Entry& entry) { return !entry.relay->has_connected(); });
  for (auto& [relay, entry] : relays_) entry.dismissed = true;
}

void Relays::close_dismissed() {
  remove_if([](const Entry& entry) { return entry.dismissed; });
}

void Relays::remove_if(const std::function<bool(const Entry&)>& is_removed) {
  std::erase_if(ready_, [&](const Relay* relay) { return is_removed(relays_.at(relay)); });
  std::erase_if(relays_, [&](const auto& pair) {
    if (!is_removed(pair.second)) return false;
    on_end_(*pair.second.relay);
    return true;
  });
}

}  // namespace kvasir
