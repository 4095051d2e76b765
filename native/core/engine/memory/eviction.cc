#include "engine/memory/eviction.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <span>
#include <utility>

#include "base/memory/alloc.h"
#include "base/system/clock.h"
#include "base/threads/background.h"
#include "engine/cluster/slot_export.h"
#include "engine/replication/held_replies.h"
#include "engine/replication/propagator.h"
#include "engine/slicing/sliced_commands.h"
#include "engine/stats/commandlog.h"
#include "engine/tier/tier.h"
#include "keyspace/adaptive/adaptive_policy.h"
#include "keyspace/key_writer.h"
#include "keyspace/lazyfree.h"
#include "keyspace/memory.h"
#include "keyspace/slot_memory.h"
#include "keyspace/tier/cold_values.h"
#include "keyspace/value.h"
#include "replog/replication_log.h"
#include "search/index/catalog.h"
#include "state/core.h"

namespace kvasir {

namespace {

// Keys evicted between clock checks.
constexpr unsigned kKeysPerCheck = 16;
// Freeing up to this many allocations is quicker than waiting for the background thread to do it.
constexpr size_t kLazyEvictionEffort = 1024;
// The share of the evictable keys that one slot import may displace.
constexpr size_t kImportDisplacesPercent = 40;
// Up to this many databases, each run begins with a search for the fullest. A run may evict only one key.
constexpr size_t kMaxDatabasesListedPerRun = 128;
constexpr uint64_t kNoTimeLimit = std::numeric_limits<uint64_t>::max();

// The time budget of one run: up to 0.5 ms for tenacity 10, then 15 % more for each step, about two minutes
// at 99, and unlimited at 100.
uint64_t time_limit_us(int64_t tenacity) {
  if (tenacity >= 100) return kNoTimeLimit;
  if (tenacity <= 10) return static_cast<uint64_t>(std::max<int64_t>(0, tenacity)) * 50;
  // Uses long double, because powl, unlike pow, has the same symbol version in every glibc.
  const auto factor = static_cast<double>(std::pow(static_cast<long double>(1.15), tenacity - 10));
  return static_cast<uint64_t>(500.0 * factor);
}

}  // namespace

Eviction::Eviction(Core* core, const Parts& parts)
    : core_(*core),
      parts_(parts),
      sampler_(&core->keyspace),
      resident_sampler_(&core->keyspace, [this](const Entry& e) { return !parts_.tier->is_spared(e); }),
      immovable_sampler_(&core->keyspace, [this](const Entry& e) {
        return !parts_.tier->is_spared(e) && tierable_bytes(e) == 0;
      }) {}

// Decides the column "Counts against maxmemory" of docs/reference/memory.md.
//
// The replication log counts up to the configured backlog size. The excess is kept only for slow readers and
// is exempt.
size_t Eviction::not_counted() const {
  const size_t held = parts_.stream.held_bytes();
  const Replication& r = core_.replication;
  size_t bytes = r.recording() ? held - std::min<size_t>(held, r.backlog_size) : held;
  // A diskless sync and a slot export pass their snapshots through the connections' output buffers.
  for (const Client* replica : r.replicas()) bytes += replica->out.block_memory();
  // The memory of unauthenticated clients is exempt, or they could cause keys to be evicted.
  if (core_.settings.auth_required) bytes += core_.client_memory.unauthenticated_bytes();
  // Replies that wait for a stalled replica are sent as soon as it resumes or is replaced.
  bytes += parts_.held.bytes();
  // A postponed request may never run.
  bytes += core_.delays.input_bytes();
  // A read fails at the ceiling of the process instead.
  bytes += parts_.sliced.working_bytes();
  // Evicting a key that a running search still needs frees its memory when the search ends.
  bytes += core_.search->retained.total();
  return bytes + parts_.exports.output_memory() + core_.keyspace.snapshot_memory().exempt();
}

size_t Eviction::excess() const {
  const size_t over = bytes_over_limit();
  return parts_.tier == nullptr ? over : over - std::min(over, parts_.tier->exempt_bytes());
}

size_t Eviction::bytes_over_limit() const {
  const auto limit = static_cast<size_t>(core_.settings.maxmemory);
  if (limit == 0) return 0;
  if (used_memory() <= limit) return 0;
  // The exempt bytes are read first, because the background thread frees memory before it stops counting that
  // memory as exempt.
  const size_t exempt = not_counted();
  size_t used = used_memory();
  used -= std::min(used, exempt);
  return used > limit ? used - limit : 0;
}

bool Eviction::is_idle() const {
  return !running_ && exceeded_since_us_ == 0 &&
         used_memory() <= static_cast<size_t>(core_.settings.maxmemory);
}

uint64_t Eviction::present_exceeded_us() const {
  return exceeded_since_us_ == 0 ? 0 : mono_us() - exceeded_since_us_;
}

EvictResult Eviction::note(EvictResult result) {
  running_ = result == EvictResult::kRunning;
  if (result == EvictResult::kOk) backlog_ = {};
  if (result != EvictResult::kOk) {
    if (exceeded_since_us_ == 0) exceeded_since_us_ = mono_us();
  } else if (exceeded_since_us_ != 0) {
    exceeded_us_ += present_exceeded_us();
    exceeded_since_us_ = 0;
  }
  return result;
}

bool Eviction::refuses_import(uint64_t client_id) {
  const KeyIndex from = core_.settings.eviction.candidates;
  const auto [at, is_new] = imports_.try_emplace(client_id);
  ImportStart& start = at->second;
  if (is_new) start = {core_.keyspace.evictable_keys(from), evicted_, nullptr};
  const size_t most = start.candidates * kImportDisplacesPercent / 100;
  // Both must hold: clients also delete keys, and replace evicted ones.
  if (evicted_ - start.evicted <= most || core_.keyspace.evictable_keys(from) + most >= start.candidates)
    return false;
  if (!start.within_estimate || !start.within_estimate()) return true;
  // Measuring is slow, so the next check comes after the same share of the remaining keys.
  expect_import(client_id, start.within_estimate);
  return false;
}

void Eviction::expect_import(uint64_t client_id, std::function<bool()> within_estimate) {
  imports_[client_id] = {core_.keyspace.evictable_keys(core_.settings.eviction.candidates), evicted_,
                         std::move(within_estimate)};
}

void Eviction::sample_evictable_keys() {
  Keyspace& ks = core_.keyspace;
  const Settings& settings = core_.settings;
  if (!ks.protects_any_database() || settings.maxmemory == 0 ||
      settings.eviction.order == EvictionOrder::kNone)
    return;
  const KeyIndex from = settings.eviction.candidates;
  const size_t keys = ks.evictable_keys(from);
  if (keys == 0 || (sampled_s_ == core_.mono_s && keys < 2 * sampled_keys_ && 2 * keys > sampled_keys_))
    return;
  sampled_keys_ = keys;
  sampled_s_ = core_.mono_s;
  // Each draw is from one slot. This is far cheaper than estimate_slot_memory(), and errs low as that does.
  constexpr size_t kDraws = 32, kKeysPerDraw = 8;
  size_t bytes = 0, drawn = 0, largest = 0;
  for (size_t i = 0; i < kDraws; i++) {
    const Entry* entries[kKeysPerDraw];
    for (const Entry* e : std::span(entries, sampler_.sample(from, entries))) {
      if (ks.hold().covers(e)) continue;
      const size_t size = value_rough_bytes(*e);
      largest = std::max(largest, size);
      bytes += size;
      drawn++;
    }
  }
  // One huge key must not be taken for thousands.
  ks.evictable_key_bytes = drawn < 2 ? bytes : (bytes - largest) / (drawn - 1);
  if (keys <= kDraws * kKeysPerDraw) return;
  // The sample misses a few large values among many small ones, but they show in the memory that the
  // protected keys do not explain. Only half of that counts, because it includes buffers and indexes. Only a
  // quarter does if the policy spares some of the other keys, as on a server that protects no database.
  const size_t parts = keys == ks.evictable_keys(KeyIndex::kAll) ? 2 : 4;
  const size_t used = std::min(used_memory(), static_cast<size_t>(settings.maxmemory));
  if (keys * ks.evictable_key_bytes >= used / parts) return;
  const size_t kept = estimate_slot_memory(ks, SlotMask().set(), KeyIndex::kAll, std::not_fn(is_evictable));
  ks.evictable_key_bytes = std::max(ks.evictable_key_bytes, (used - std::min(used, kept)) / parts / keys);
}

bool Eviction::admit_growth(size_t input) {
  const size_t over = std::max(excess(), input) - input;
  if (!backlog_.growth.allows(over, input)) {
    least_refused_input_ = std::min(least_refused_input_, input);
    return false;
  }
  backlog_.growth.admit(over, input);
  return true;
}

bool Eviction::released() {
  if (least_refused_input_ == SIZE_MAX ||
      (running_ && !backlog_.growth.allows(excess(), least_refused_input_)))
    return false;
  least_refused_input_ = SIZE_MAX;
  return true;
}

EvictResult Eviction::run(bool urgent) { return run_for({.at_least_us = 0, .even_if_behind = urgent}); }

EvictResult Eviction::run_slice(uint64_t clients_us) {
  return run_for({.at_least_us = clients_us, .even_if_behind = true});
}

bool Eviction::is_suspended() const {
  return core_.is_loading() || (core_.is_replica() && core_.settings.replica_ignore_maxmemory) ||
         core_.pauses.scope() != PauseScope::kNone || core_.cannot_commit();
}

uint64_t Eviction::run_deadline_us(uint64_t at_least_us) const {
  const uint64_t limit_us = std::max(time_limit_us(core_.settings.maxmemory_eviction_tenacity), at_least_us);
  return limit_us == kNoTimeLimit ? kNoTimeLimit : mono_us() + limit_us;
}

bool Eviction::pick(EvictionSampler& sampler) {
  return sampler.pick(core_.settings.eviction, static_cast<size_t>(core_.settings.maxmemory_samples), &pick_);
}

// Under volatile-ttl, a resident key that cannot move must not go before cold keys with nearer deadlines.
bool Eviction::must_compare_deadlines() const {
  return core_.settings.eviction.order == EvictionOrder::kTtl &&
         tierable_bytes(*pick_.db->find(pick_.ref())) == 0;
}

bool Eviction::pick_resident_first() {
  // A search that fails costs about as much as so many picks.
  constexpr size_t kPicksPerFailedSearch = 64;
  if (picks_of_any_key_ == 0) {
    if (pick(resident_sampler_)) return !must_compare_deadlines() || pick(sampler_);
    picks_of_any_key_ = kPicksPerFailedSearch;
  }
  picks_of_any_key_--;
  return pick(sampler_);
}

void Eviction::evict_crowding_keys(uint64_t clients_us) {
  Tier& tier = *parts_.tier;
  if (bytes_over_limit() == 0 || is_suspended() || core_.keyspace.import_mode || !tier.is_crowded()) return;
  if (core_.keyspace.snapshots().measure_retained()) return;
  const uint64_t began_us = mono_us();
  const uint64_t limit_us = std::max(time_limit_us(core_.settings.maxmemory_eviction_tenacity), clients_us);
  while (tier.is_crowded() && lazyfree_stats().pending == 0 && bytes_over_limit() > 0 &&
         mono_us() - began_us <= limit_us) {
    if (!pick(immovable_sampler_) || !tier.is_idler_than_strings(*pick_.db->find(pick_.ref()))) return;
    tier.note_displaced(evict_picked(false));
  }
}

EvictResult Eviction::run_for(Budget budget) {
  const Tier::State tier = parts_.tier == nullptr ? Tier::State::kExhausted : parts_.tier->make_room();
  if (is_suspended()) {
    running_ = false;
    backlog_ = {};
    return EvictResult::kOk;
  }
  if (tier == Tier::State::kOk) return note(EvictResult::kOk);
  if (tier == Tier::State::kWriteError) return note(EvictResult::kFail);
  const size_t over = excess();
  const EvictResult result = reduce(over, budget);
  // That may have taken long. The next command's TTLs, timeout and duration count from now.
  if (over > 0) core_.update_clock();
  return result;
}

EvictResult Eviction::reduce(size_t over, Budget budget) {
  const Keyspace& ks = core_.keyspace;
  while (over > 0 && core_.keyspace.snapshots().measure_retained()) over = excess();
  while (over > 0 && parts_.sliced.continue_deletion()) over = excess();
  if (over == 0) return note(EvictResult::kOk);
  const Settings& settings = core_.settings;
  if (std::exchange(backlog_rule_, settings.eviction) != settings.eviction) backlog_ = {};
  if (core_.compression != nullptr && core_.compression->promises_room()) return compress_first(over, budget);
  if (settings.eviction.order == EvictionOrder::kNone || (ks.import_mode && !core_.is_replica())) {
    backlog_ = {};
    return note(EvictResult::kFail);
  }
  const uint64_t limit_us = std::max(time_limit_us(settings.maxmemory_eviction_tenacity), budget.at_least_us);
  // An index that is restoring a graph does not shrink, so the time for evicting goes to that first.
  if (search::Catalog& indexes = *core_.search; indexes.is_restoring()) {
    indexes.continue_restoring(limit_us);
    return indexes.is_restoring() ? note(EvictResult::kRunning) : run_for(budget);
  }
  if (limit_us == kNoTimeLimit) {
    backlog_.growth.observe(over, 0);
    backlog_.growth.lower_to_limit();
  } else {
    backlog_.growth.observe(over, growth_margin(static_cast<size_t>(settings.maxmemory)));
    if (backlog_.is_out_of_time && !budget.even_if_behind) return note(EvictResult::kRunning);
  }
  if (ks.protects_any_database()) sample_evictable_keys();
  const uint64_t began_us = mono_us();
  const EvictResult result = evict(over, limit_us);
  parts_.latency.sample("eviction-cycle", static_cast<int64_t>(mono_us() - began_us));
  return note(result);
}

EvictResult Eviction::compress_first(size_t over, Budget budget) {
  backlog_.growth.observe(over, growth_margin(static_cast<size_t>(core_.settings.maxmemory)));
  if (!budget.even_if_behind && backlog_.is_out_of_time) return note(EvictResult::kRunning);
  const uint64_t until_us = run_deadline_us(budget.at_least_us);
  do {
    core_.compression->catch_up(0);
    if (!core_.compression->promises_room() || excess() == 0) {
      backlog_ = {};
      return reduce(excess(), budget);
    }
  } while (mono_us() < until_us);
  backlog_.is_out_of_time = true;
  return note(EvictResult::kRunning);
}

EvictResult Eviction::evict(size_t bytes, uint64_t limit_us) {
  const uint64_t began_us = mono_us();
  backlog_.is_out_of_time = false;
  if (core_.keyspace.limits_any_database() &&
      core_.keyspace.evictable_databases().size() <= kMaxDatabasesListedPerRun) {
    sampler_.forget_fullest();
    resident_sampler_.forget_fullest();
  }
  const bool frees_file = parts_.tier != nullptr && parts_.tier->state() == Tier::State::kFull;
  const bool spares_cold = parts_.tier != nullptr && !parts_.tier->may_evict_cold_keys();
  // Counts only memory freed in the keyspace. Propagation and invalidations may allocate more than a deletion
  // frees, but that memory is temporary.
  for (size_t keys = 0, freed = 0; freed < bytes;) {
    // Asked before the excess, which is final only once nothing is pending.
    const bool waits = await_frees();
    if (excess() == 0) break;
    if (waits) return EvictResult::kRunning;
    if (!(spares_cold ? pick_resident_first() : pick(sampler_))) {
      // The databases that have just been emptied still have their dictionaries.
      if (core_.compression != nullptr) core_.compression->drop_unused_dictionaries(core_.keyspace);
      if (excess() == 0) break;
      backlog_.growth.lower_to_limit();
      return EvictResult::kFail;
    }
    // A forced tier also moves strings that take no less memory when they are cold.
    const bool may_move = parts_.tier != nullptr && !frees_file && !parts_.tier->is_forced();
    size_t key_bytes = may_move ? parts_.tier->move_key(*pick_.db, pick_.ref()) : 0;
    if (key_bytes == 0) key_bytes = evict_picked(frees_file);
    freed += key_bytes;
    if (core_.keyspace.adaptive != nullptr) core_.keyspace.adaptive->on_evicted(key_bytes);
    backlog_.due_bytes -= std::min(backlog_.due_bytes, key_bytes);
    backlog_.growth.note_evicted(key_bytes);
    const bool is_check_due = ++keys % kKeysPerCheck == 0 || may_move || core_.keyspace.changes_may_be_slow();
    if (is_check_due && mono_us() - began_us > limit_us) {
      backlog_.is_out_of_time = true;
      return EvictResult::kRunning;
    }
  }
  return EvictResult::kOk;
}

bool Eviction::await_frees() {
  std::shared_ptr<std::atomic<bool>>& done = backlog_.frees_done;
  const bool is_pending = lazyfree_stats().pending > 0;
  if (done != nullptr && (!is_pending || done->load())) {
    done.reset();
    mem_collect();
  }
  if (!is_pending) {
    backlog_.due_bytes = 0;
  } else if (done == nullptr && backlog_.due_bytes == 0) {
    backlog_.due_bytes = excess();
    done = std::make_shared<std::atomic<bool>>(false);
    run_in_background([done] { done->store(true); });
  }
  // Otherwise the server looks idle, and the background thread goes on collapsing huge pages.
  if (done != nullptr) mem_note_work(mono_us());
  return done != nullptr;
}

size_t Eviction::evict_picked(bool frees_file) {
  evicted_++;
  const int64_t freed = evict_key(pick_, frees_file);
  // The database may no longer be the fullest.
  if (pick_.db->index_bytes > 0) core_.search->book_index_bytes(pick_.db->id());
  return static_cast<size_t>(std::max<int64_t>(freed, 0));
}

int64_t Eviction::evict_key(const EvictionSampler::Pick& pick, bool frees_file) {
  // Every eviction passes here.
  CHECK(!pick.db->is_protected());
  DCHECK(!is_suspended() && !pick.db->hidden(pick.slot));
  Keyspace& ks = core_.keyspace;
  const Settings& settings = core_.settings;
  const bool lazy = settings.lazyfree_lazy_eviction;
  const bool timed = settings.latency_monitor_threshold_ms > 0;
  const uint64_t began_us = timed ? mono_us() : 0;
  // A value that a snapshot retains no longer counts, as if it had been freed.
  const auto counted = [&] {
    return static_cast<int64_t>(used_memory() - ks.snapshots().total_retained_bytes());
  };
  const int64_t before = counted();
  KeyWriter key(ks, *pick.db, pick.ref(), Lookup::kRaw);
  DCHECK(settings.eviction.candidates == KeyIndex::kAll || key.expire_ms() != kNoExpiry);
  const auto cold_bytes = static_cast<int64_t>(frees_file ? key.entry()->cold_bytes() : 0);
  const bool in_background = lazy && value_free_effort(*key.entry()) > kLazyEvictionEffort;
  if (ks.adaptive != nullptr) ks.adaptive->on_evict(*pick.db, pick.hash, *key.entry());
  key.remove(in_background);
  if (in_background) backlog_.due_bytes = 0;
  const int64_t freed = before - counted();
  if (timed) parts_.latency.sample("eviction-del", static_cast<int64_t>(mono_us() - began_us));
  ks.stats.evicted++;
  core_.database_stats.of(pick.db->id()).evictions++;
  key.changed_uncounted();
  // Unlike an expired key, an evicted one would come back from the RDB file.
  ks.count_unsaved(1);
  key.add_event(kNotifyEvicted, "evicted");
  // A search index lets go of the key only now, and may have the last reference to its vectors.
  const int64_t with_indexes = counted();
  key.finish();
  pick.db->free_slot_if_empty(pick.slot);
  const int64_t freed_afterwards = std::max<int64_t>(with_indexes - counted(), 0);
  parts_.propagator.record_delete(pick.db->id(), pick.key, lazy);
  return freed + freed_afterwards + cold_bytes;
}

}  // namespace kvasir
