#include "state/stats/hot_keys.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/check.h"
#include "base/hashing/crc16.h"
#include "state/core.h"

namespace kvasir {

namespace {

// A script is not counted itself: the commands that it calls are. OBJECT and MEMORY only inspect a key.
bool is_key_access(const Command& command) {
  if ((command.flags & (kCmdReadonly | kCmdWrite)) == 0 || command.program != Program::kNone) return false;
  return command.parent == nullptr || !command.parent->has(Trait::kInspectsKey);
}

}  // namespace

void HotKeys::configure(const Settings& settings, uint64_t now_us) {
  CHECK(settings.top_k >= 0 && settings.window_s > 0);
  CHECK(settings.sampling_percent > 0 && settings.sampling_percent <= 100);
  settings_ = settings;
  const bool enabled = settings.top_k > 0;
  call_observers_.set(CallObservers::kHotKeys, enabled);
  set_observing(enabled);
  if (!enabled) last_ = Window();
  const double probability = static_cast<double>(settings.sampling_percent) / 100;
  mean_gap_ = settings.sampling_percent == 100 ? 0 : -1 / std::log1p(-probability);
  draw_next_sample();
  start_window(now_us);
}

void HotKeys::reset(uint64_t now_us) {
  last_ = Window();
  start_window(now_us);
}

void HotKeys::start_window(uint64_t now_us) {
  current_ = TopKeys(static_cast<size_t>(settings_.top_k));
  started_us_ = now_us;
}

void HotKeys::rotate_if_due(uint64_t now_us) {
  if (settings_.top_k == 0 || now_us < started_us_ + static_cast<uint64_t>(settings_.window_s) * 1000000)
    return;
  last_ = {std::move(current_), settings_.sampling_percent, now_us - started_us_};
  start_window(now_us);
}

// Draws the gap to the next sample from a geometric distribution, which is equivalent to a random choice for
// each command. A fixed gap could fall in step with a periodic workload.
void HotKeys::draw_next_sample() {
  calls_until_sample_ = 1;
  if (mean_gap_ > 0) calls_until_sample_ += static_cast<uint64_t>(-std::log(1 - rng_.unit()) * mean_gap_);
}

void HotKeys::sample(const Call& call) {
  draw_next_sample();
  const Command& command = call.command;
  // A command that blocks or is queued runs more than once, but must be counted once.
  if (call.client.resumed != nullptr || call.client.sliced.queued) return;
  if (call.execution.origin != Origin::kClient || !is_key_access(command)) return;
  if (command.lone_key_flags != 0 && static_cast<size_t>(command.first_key) < call.argv.size())
    return current_.add(call.client.db, call.arg(command.first_key));
  std::vector<KeyAccess> keys;
  find_keys(command, call.argv, &keys);
  for (const KeyAccess& key : keys) current_.add(call.client.db, call.arg(key.at));
}

void HotKeys::forget(const std::function<bool(const TopKeys::Counter&)>& matches) {
  current_.remove_if(matches);
  last_.keys.remove_if(matches);
}

void HotKeys::before_flush(int db) {
  forget([db](const TopKeys::Counter& counter) { return db < 0 || counter.db == db; });
}

void HotKeys::forget_slots(WholeDatabases whole, const std::function<bool(int)>& matches) {
  // The slot of a truncated key name is unknown, so such a key stays until its window is replaced.
  forget([&](const TopKeys::Counter& counter) {
    return (counter.name.size() == counter.name_size || whole.contains(counter.db)) &&
           matches(key_slot(whole, counter.db, counter.name));
  });
}

std::vector<HotKeys::Entry> HotKeys::hottest() const {
  std::vector<Entry> entries;
  for (const TopKeys::Counter* counter : last_.keys.counters()) {
    // The middle of the range in which the true count lies.
    const double sampled = static_cast<double>(counter->count) - static_cast<double>(counter->inherited) / 2;
    const double accesses = sampled * 100 / static_cast<double>(last_.sampling_percent);
    std::string name = counter->name;
    if (const size_t cut = counter->name_size - name.size(); cut > 0)
      name += "... (" + std::to_string(cut) + " more bytes)";
    entries.push_back({std::move(name), counter->db,
                       std::llround(accesses * 1e6 / static_cast<double>(last_.duration_us))});
  }
  std::sort(entries.begin(), entries.end(),
            [](const Entry& a, const Entry& b) { return a.per_second > b.per_second; });
  entries.resize(std::min(entries.size(), static_cast<size_t>(settings_.top_k)));
  return entries;
}

}  // namespace kvasir
