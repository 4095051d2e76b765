#include "engine/tier/tier.h"

#include <unistd.h>

#include <algorithm>

#include "commands/memory_room.h"
#include "engine/memory/eviction.h"
#include "keyspace/lazyfree.h"
#include "state/core.h"
#include "state/requests/command_keys.h"

namespace kvasir {

namespace {

constexpr uint64_t kTierSliceUs = 250, kMaxTierSliceUs = 10'000;
// These are shares of maxmemory. Above the first, requests move what they owe however long that takes.
constexpr size_t kUrgentShare = 8;
// With fewer resident strings, the sweep would move the hot ones again and again.
constexpr size_t kMinMovableShare = 10;
// Above the default of maxmemory-clients, which one reply can exceed.
constexpr size_t kExemptBuffersShare = 3;
constexpr size_t kMovedPerSampleShare = 16;
// A rest lasts so many times as long as the lap before it.
constexpr uint64_t kRestPerLap = 20, kMinRestUs = 10'000, kMaxRestUs = 10'000'000;
// Flushed keys that take less of a full file are not worth a failed snapshot.
constexpr size_t kFlushedShare = 16;
constexpr int64_t kTierWarningSeconds = 60;

const char* describe_problem(Tier::State state) {
  switch (state) {
    case Tier::State::kFull:
      return "The tier's file is full. Raise tier-size.";
    case Tier::State::kExhausted:
      return "Data that cannot move to the tier fills the memory. Raise maxmemory.";
    case Tier::State::kWriteError:
      return "The tier's file cannot be written. Check the disk of tier-dir.";
    case Tier::State::kOk:
      break;
  }
  return "";
}

}  // namespace

Tier::Tier(Core* core, const Eviction* eviction, bool is_forced)
    : core_(*core), eviction_(*eviction), file_(*core->tier), sweep_(&core->keyspace, core->tier) {
  sweep_.is_forced = is_forced;
  core_.call_observers.set(CallObservers::kForcedTier, is_forced);
}

size_t Tier::maxmemory() const { return static_cast<size_t>(core_.settings.maxmemory); }

Tier::State Tier::state() const {
  if (file_.write_error() != 0) return State::kWriteError;
  if (file_.room() <= eviction_.bytes_over_limit()) return State::kFull;
  if (phase_ == Phase::kMoving) return State::kOk;
  return file_.has_free_region() ? State::kExhausted : State::kFull;
}

size_t Tier::exempt_bytes() const {
  if (phase_ == Phase::kMoving) return file_.room();
  // Evicting a cold key frees only its entry, so a passing peak of buffers would cost most of the data.
  const size_t buffers = std::min(buffer_bytes_, maxmemory() / kExemptBuffersShare);
  return std::min(file_.room(), loaded_excess_ + buffers);
}

bool Tier::can_sweep() const {
  return file_.write_error() == 0 && !file_.is_full() && phase_ != Phase::kResting;
}

bool Tier::cannot_refuse_writes() const {
  return core_.is_loading() || (core_.is_replica() && core_.settings.replica_ignore_maxmemory);
}

size_t Tier::observe() {
  buffer_bytes_ = std::max(buffer_bytes_, core_.client_memory.limited_bytes());
  const size_t over = eviction_.bytes_over_limit();
  // Leaves out large hash tables, whose growth is too much for one request to pay.
  const size_t memory = mem_used();
  owed_bytes_ = std::min(over, owed_bytes_ + memory - std::min(memory, std::exchange(seen_memory_, memory)));
  loaded_excess_ = std::min<size_t>(
      over, loaded_excess_ + file_.loaded_bytes() - std::exchange(seen_loaded_bytes_, file_.loaded_bytes()));
  if (phase_ == Phase::kMoving) return over;
  const size_t enough = maxmemory() / kMinMovableShare;
  exhausted_excess_ = std::min(exhausted_excess_, over);
  if (used_memory() + enough < maxmemory() || over > exhausted_excess_ + enough) {
    phase_ = Phase::kMoving;
  } else if (phase_ == Phase::kResting && over > 0 && mono_us() >= rest_until_us_) {
    phase_ = Phase::kChecking;
    sweep(over, mono_us() + kTierSliceUs);
    return eviction_.bytes_over_limit();
  }
  return over;
}

Tier::State Tier::make_room() {
  const size_t over = observe();
  if (over == 0) return State::kOk;
  const bool is_urgent = over > maxmemory() / kUrgentShare;
  if (owed_bytes_ > 0 && phase_ == Phase::kMoving && (is_urgent || over > growth_margin(maxmemory())))
    sweep(owed_bytes_, is_urgent ? UINT64_MAX : mono_us() + kTierSliceUs);
  if (state() == State::kOk) return State::kOk;
  if (state() == State::kFull &&
      core_.keyspace.snapshots().give_up_cold_values(file_.capacity() / kFlushedShare))
    has_failed_snapshot_ = true;
  if (state() != State::kWriteError && lazyfree_stats().pending > 0) {
    if (!is_urgent) return State::kOk;
    if (state() == State::kFull || cannot_refuse_writes()) await_frees();
  }
  enforce_ceiling();
  return state();
}

void Tier::await_frees() {
  while (lazyfree_stats().pending > 0 && observe() > 0 && state() != State::kOk) {
    usleep(kTierSliceUs);
    mem_collect();
  }
}

void Tier::enforce_ceiling() {
  const auto is_reached = [this] {
    return maxmemory() + eviction_.bytes_over_limit() > process_ceiling(core_.settings);
  };
  if ((!cannot_refuse_writes() && state() != State::kWriteError) || !is_reached()) return;
  phase_ = Phase::kMoving;
  sweep(eviction_.bytes_over_limit(), UINT64_MAX);
  if (state() == State::kOk || !is_reached()) return;
  report_crash_cause("%s The server has run out of memory, and stops without saving.",
                     describe_problem(state()));
  _exit(1);
}

void Tier::sample() {
  movable_bytes_ = sweep_.sample();
  sampled_at_ = core_.keyspace.lru_clock;
  moved_since_sample_ = 0;
  MemoryAccount::current().tier_room = std::min({movable_bytes_, file_.room(), maxmemory()}) / 4 * 3;
}

void Tier::sweep(size_t bytes, uint64_t until_us) {
  size_t moved = 0;
  for (uint64_t now_us = mono_us(); can_sweep();) {
    if (sampled_at_ != core_.keyspace.lru_clock || moved_since_sample_ > maxmemory() / kMovedPerSampleShare)
      sample();
    const TierSweep::Step step = sweep_.step(bytes - moved);
    moved += step.moved_bytes;
    moved_since_sample_ += step.moved_bytes;
    const uint64_t began_us = std::exchange(now_us, mono_us());
    lap_us_ += now_us - began_us;
    if (sweep_.lap().met_bytes > maxmemory() / kMinMovableShare && file_.has_free_region())
      phase_ = Phase::kMoving;
    if (step.ends_lap) end_lap();
    if (now_us >= until_us || (bytes == 0 ? phase_ != Phase::kChecking : moved >= bytes)) break;
  }
  owed_bytes_ -= std::min(owed_bytes_, moved);
  const size_t before = std::exchange(seen_memory_, mem_used());
  const size_t freed = before - std::min(before, seen_memory_);
  loaded_excess_ -= std::min(loaded_excess_, std::max(moved, freed));
}

void Tier::end_lap() {
  const TierSweep::Lap& lap = sweep_.lap();
  const uint64_t lap_us = std::exchange(lap_us_, 0);
  const size_t enough = maxmemory() / kMinMovableShare;
  // The lap may have begun long ago, on other data.
  sample();
  const bool has_work = lap.met_bytes > enough || (phase_ == Phase::kMoving && movable_bytes_ > 2 * enough);
  if (has_work && (lap.written_bytes > 0 || file_.has_free_region())) return;
  if (phase_ == Phase::kMoving) exhausted_excess_ = eviction_.bytes_over_limit();
  phase_ = Phase::kResting;
  rest_until_us_ = mono_us() + std::clamp(kRestPerLap * lap_us, kMinRestUs, kMaxRestUs);
  // Loaded values may have been deleted since.
  loaded_excess_ = std::min(loaded_excess_, 2 * std::max(lap.met_bytes, movable_bytes_));
}

bool Tier::wants_time() const {
  return can_sweep() && (phase_ == Phase::kChecking || eviction_.bytes_over_limit() > 0);
}

void Tier::run_slice(uint64_t clients_us) {
  buffer_bytes_ = 0;
  const size_t over = observe();
  if (over > 0 || phase_ == Phase::kChecking)
    sweep(over, mono_us() + std::clamp(clients_us, kTierSliceUs, kMaxTierSliceUs));
}

void Tier::after_command(int db, const Command& command, std::span<const Slice> argv) {
  if (!is_forced() || !command.accepts(argv.size())) return;
  Keyspace& ks = core_.keyspace;
  each_key(command, argv, [&](int i) { sweep_.move_key(ks.db(db), ks.ref(argv[static_cast<size_t>(i)])); });
}

void Tier::cron() {
  if (file_.write_error() != 0 && std::exchange(retried_s_, core_.mono_s) != core_.mono_s)
    file_.retry_write();
  if (sampled_at_ != core_.keyspace.lru_clock) sample();
  for (const uint64_t until_us = mono_us() + kMaxTierSliceUs; is_forced() && mono_us() < until_us;) {
    if (sweep_.step(SIZE_MAX).ends_lap) break;
  }
  if (std::exchange(has_failed_snapshot_, false))
    core_.log(
        LogLevel::kWarning,
        "A snapshot was given up, because the deleted keys that it still needed filled the tier's file.");
  const bool evicts = core_.settings.eviction.order != EvictionOrder::kNone && !cannot_refuse_writes();
  const bool is_stuck = observe() > 0 && state() != State::kOk && !evicts;
  if ((!is_stuck && state() != State::kWriteError) || core_.mono_s < next_warning_s_) return;
  next_warning_s_ = core_.mono_s + kTierWarningSeconds;
  core_.log(LogLevel::kWarning, "%s (%s)", describe_problem(state()),
            state() == State::kWriteError ? strerror(file_.write_error()) : "Memory is above maxmemory");
}

}  // namespace kvasir
