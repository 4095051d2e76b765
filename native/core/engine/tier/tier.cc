#include "engine/tier/tier.h"

#include <unistd.h>

#include <algorithm>

#include "commands/memory_room.h"
#include "engine/memory/eviction.h"
#include "keyspace/adaptive/adaptive_policy.h"
#include "keyspace/lazyfree.h"
#include "state/core.h"
#include "state/requests/command_keys.h"

namespace kvasir {

namespace {

constexpr uint64_t kTierSliceUs = 250, kMaxTierSliceUs = 10'000;
// The cron goes on with the lap if the tier is not ok, so that a change is noticed without requests paying
// for it.
constexpr uint64_t kCronSliceUs = 2000;
// Of maxmemory.
constexpr size_t kDisplacedPerSamplePercent = 6;
// Flushed keys that take less of a full file are not worth a snapshot.
constexpr size_t kFlushedPercent = 6;
// The rest of the resident strings is taken to be in use.
constexpr size_t kRoomPercent = 75;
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

bool Tier::cannot_refuse_writes() const {
  return core_.is_loading() || (core_.is_replica() && core_.settings.replica_ignore_maxmemory);
}

bool Tier::evicts() const {
  const EvictionRule& rule = core_.settings.eviction;
  const Keyspace& ks = core_.keyspace;
  if (rule.order == EvictionOrder::kNone || cannot_refuse_writes()) return false;
  // With only protected keys left, the server is no cache, and strings give up all their memory.
  return !ks.protects_any_database() || ks.evictable_keys(rule.candidates) > 0;
}

TierPlanner::Reading Tier::read() const {
  return {.limit = maxmemory(),
          .over = eviction_.bytes_over_limit(),
          .unused = maxmemory() - std::min(maxmemory(), used_memory()),
          .client_buffers = buffer_bytes_,
          .file_room = file_.room(),
          .has_free_region = file_.has_free_region(),
          .has_write_error = file_.write_error() != 0,
          .evicts = evicts(),
          .evicts_only_some = core_.settings.eviction.candidates == KeyIndex::kExpiring ||
                              core_.keyspace.protects_any_database()};
}

TierPlanner::Reading Tier::report() {
  buffer_bytes_ = std::max(buffer_bytes_, core_.client_memory.limited_bytes());
  planner_.note_loaded(file_.loaded_bytes() - std::exchange(seen_loaded_bytes_, file_.loaded_bytes()));
  const TierPlanner::Reading now = read();
  planner_.observe(now);
  return now;
}

Tier::State Tier::make_room() {
  TierPlanner::Reading now = report();
  // Leaves out large hash tables, whose growth is too much for one request to pay.
  const size_t memory = mem_used();
  const size_t added = memory - std::min(memory, std::exchange(seen_memory_, memory));
  if (now.over == 0) return State::kOk;
  const bool is_urgent = TierPlanner::is_urgent(now);
  if (const TierPlanner::Work work = planner_.work_of_request(now, added); work.bytes > 0) {
    sweep(work, work.keys > 0 ? UINT64_MAX : mono_us() + kTierSliceUs);
    now = report();
  }
  if (planner_.state(now) == State::kOk) return State::kOk;
  // Snapshots are delivering the deleted values that block the file.
  if (state() == State::kFull && !file_.has_free_region() && file_.removed_bytes > 0) {
    if (!is_urgent) return State::kOk;
    core_.keyspace.snapshots().free_tier_region();
    if (planner_.state(report()) == State::kOk) return State::kOk;
  }
  if (state() == State::kFull &&
      core_.keyspace.snapshots().give_up_cold_values(file_.capacity() / 100 * kFlushedPercent)) {
    has_failed_snapshot_ = true;
    if (planner_.state(report()) == State::kOk) return State::kOk;
  }
  if (state() != State::kWriteError && lazyfree_stats().pending > 0) {
    if (!is_urgent) return State::kOk;
    if (state() == State::kFull || cannot_refuse_writes()) await_frees();
  }
  enforce_ceiling();
  return state();
}

void Tier::await_frees() {
  while (lazyfree_stats().pending > 0 && report().over > 0 && state() != State::kOk) {
    usleep(kTierSliceUs);
    mem_collect();
  }
}

void Tier::enforce_ceiling() {
  const auto is_reached = [this] {
    return maxmemory() + eviction_.bytes_over_limit() > request_memory_limit(core_.settings);
  };
  if ((!cannot_refuse_writes() && state() != State::kWriteError) || !is_reached()) return;
  // The first lap may have passed strings already.
  for (int lap = 0; lap < 2 && is_reached(); lap++) sweep({eviction_.bytes_over_limit()}, UINT64_MAX);
  if (state() == State::kOk || !is_reached()) return;
  report_crash_cause("%s The server has run out of memory, and stops without saving.",
                     describe_problem(state()));
  _exit(1);
}

bool Tier::is_spared(const Entry& e) const {
  return e.is_cold() || (may_be_tag(e) && planner_.spares_tags(maxmemory()));
}

void Tier::sample() {
  const MemoryShares shares = sweep_.sample(core_.settings.eviction);
  planner_.note_sample(read(), shares);
  sampled_at_ = core_.keyspace.lru_clock;
  displaced_since_sample_ = 0;
  MemoryAccount::current().tier_room =
      std::min({shares.movable, file_.room(), maxmemory()}) / 100 * kRoomPercent;
}

void Tier::note_displaced(size_t bytes) {
  planner_.note_displaced(read(), bytes);
  displaced_since_sample_ += bytes;
  if (core_.keyspace.adaptive != nullptr) core_.keyspace.adaptive->on_evicted(bytes);
  if (displaced_since_sample_ > maxmemory() / 100 * kDisplacedPerSamplePercent) sample();
}

void Tier::sweep(TierPlanner::Work work, uint64_t until_us) {
  if (sampled_at_ != core_.keyspace.lru_clock) sample();
  for (size_t moved = 0, visited = 0; file_.write_error() == 0 && !file_.is_full();) {
    if (!sweep_.is_in_lap()) planner_.begin_lap(read());
    const bool takes_any = planner_.are_strings_scarce() || (work.keys > 0 && visited > work.keys / 2);
    const TierSweep::Step step = sweep_.step(work.bytes - moved, takes_any);
    moved += step.moved_bytes;
    visited += step.visited_keys;
    note_displaced(step.moved_bytes);
    if (step.ends_lap) {
      sample();
      planner_.end_lap(read(), sweep_.lap());
      if (!wants_time()) break;
    }
    if ((moved > 0 && moved >= work.bytes) || (work.keys > 0 && visited >= work.keys) ||
        mono_us() >= until_us)
      break;
  }
  seen_memory_ = mem_used();
}

void Tier::run_slice(uint64_t clients_us) {
  buffer_bytes_ = 0;
  if (const size_t bytes = planner_.bytes_to_move(report()); bytes > 0)
    sweep({bytes}, mono_us() + std::clamp(clients_us, kTierSliceUs, kMaxTierSliceUs));
}

void Tier::after_command(int db, const Command& command, std::span<const Slice> argv) {
  if (!is_forced() || !command.accepts(argv.size())) return;
  Keyspace& ks = core_.keyspace;
  each_key(command, argv,
           [&](int i) { sweep_.move_key(ks.db(db), ks.ref(db, argv[static_cast<size_t>(i)])); });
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
        "A snapshot was given up, because the flushed keys that it still needed filled the tier's file.");
  const TierPlanner::Reading now = report();
  // An idle cache has nothing new to find.
  const bool has_changed =
      std::exchange(seen_evictions_, core_.keyspace.stats.evicted) != core_.keyspace.stats.evicted;
  if ((now.over > 0 || has_changed) && (state() != State::kOk || is_crowded()))
    sweep({has_changed ? 0 : now.over}, mono_us() + kCronSliceUs);
  const bool is_stuck = report().over > 0 && state() != State::kOk && !now.evicts;
  if ((!is_stuck && state() != State::kWriteError) || core_.mono_s < next_warning_s_) return;
  next_warning_s_ = core_.mono_s + kTierWarningSeconds;
  core_.log(LogLevel::kWarning, "%s (%s)", describe_problem(state()),
            state() == State::kWriteError ? strerror(file_.write_error()) : "Memory is above maxmemory");
}

}  // namespace kvasir
