#include "engine/background.h"

#include <utility>

#include "base/check.h"
#include "base/system/clock.h"
#include "engine/cluster/slot_export.h"
#include "engine/cluster/slot_sweeper.h"
#include "engine/memory/database_limits.h"
#include "engine/memory/defrag.h"
#include "engine/memory/eviction.h"
#include "engine/persistence/background_save.h"
#include "engine/persistence/loading.h"
#include "engine/slicing/sliced_commands.h"
#include "engine/stats/commandlog.h"
#include "engine/tier/tier.h"
#include "engine/waits.h"
#include "keyspace/adaptive/adaptive_policy.h"
#include "search/index/catalog.h"
#include "state/core.h"
#include "state/events.h"
#include "types/hash/shared_names.h"

namespace kvasir {

namespace {
constexpr uint64_t kFieldExpirySliceUs = 2000;
}  // namespace

Background::Background(Core* core, const Parts& parts)
    : core_(*core),
      parts_(parts),
      expire_cycle_(&core_.keyspace, mono_us),
      replica_keys_(&core_.keyspace),
      snapshot_upkeep_(&core_),
      dicts_(&core_.keyspace) {}

void Background::cron(int64_t hz) {
  core_.update_clock();
  Keyspace& ks = core_.keyspace;
  if (deletes_expired()) {
    expire_cycle_.effort = static_cast<int>(core_.settings.active_expire_effort);
    parts_.latency.sample("expire-cycle", static_cast<int64_t>(expire_cycle_.begin(hz)));
  }
  if (core_.debug.active_expire) {
    if (ks.mode.replica) {
      replica_keys_.run();
    } else {
      ks.replica_keys.clear();
    }
  }
  snapshot_upkeep_.cron();
  if (parts_.tier != nullptr) {
    parts_.tier->cron();
    // The sweep may have left an excess that no request comes to evict.
    if (parts_.tier->state() != Tier::State::kOk && !parts_.eviction.running()) parts_.eviction.begin();
  }
  if (ks.adaptive != nullptr) ks.adaptive->cron();
  parts_.limits.cron();
  if (!core_.is_loading()) parts_.eviction.sample_evictable_keys();
  if (core_.compression != nullptr) core_.compression->cron(ks);
  if (parts_.loading.is_idle()) SharedNames::end_idle_load(core_.mono_us);
  core_.search->cron();
  core_.hot_keys.rotate_if_due(core_.mono_us);
  // Skipped during a load, which has presized the tables for keys that are not loaded yet.
  if (!core_.is_loading()) dicts_.run(core_.settings.activerehashing, hz);
  if (!core_.is_loading()) parts_.defrag.cron(core_.mono_us);
}

void Background::expire_all_due() {
  DCHECK(core_.execution == nullptr);
  if (!deletes_expired()) return;
  Keyspace& ks = core_.keyspace;
  // A key normally lives through the millisecond of its expiry time, but a stopped clock never leaves that.
  ks.now_ms++;
  for (int id = 0; id < ks.databases(); id++) {
    Database& db = ks.db(id);
    for (bool looked = true; looked;) ks.expire_fields(db, Keyspace::kMaxFields, &looked);
    if (db.expires_size() == 0) continue;
    uint64_t cursor = 0;
    do {
      cursor = db.scan_expiring(cursor, [&](const Entry* e) {
        if (e->expire_ms() < ks.now_ms) ks.expire_if_due(db, ks.ref(db, e->key()), *e);
      });
    } while (cursor != 0);
  }
  ks.now_ms--;
}

// The expiry cycle skips a hash while a long command is reading it (keyspace/key_hold.h). If long commands
// read a hash back to back, the cycle would always skip it, so its fields are expired here, between two such
// commands.
bool Background::run_long_command(uint64_t clients_us) {
  Keyspace& ks = core_.keyspace;
  const bool had_deadlines = parts_.sliced.reads_expiring_hash();
  const bool more = parts_.sliced.run(clients_us);
  if (!had_deadlines || parts_.sliced.reads_expiring_hash() || !deletes_expired()) return more;
  const uint64_t until_us = mono_us() + kFieldExpirySliceUs;
  for (int db = 0; db < ks.databases(); db++) {
    for (bool looked = true; looked && mono_us() < until_us;)
      ks.expire_fields(ks.db(db), Keyspace::kMaxFields, &looked);
  }
  return more;
}

void Background::report_flush(int db) {
  if (db < 0) {
    flushed_all_ = true;
    return;
  }
  // Only a slot that is moving can be of concern. One that is being imported is hidden.
  const Database& flushed = core_.keyspace.db(db);
  const auto report = [&](int slot) {
    if (parts_.exports.any() || flushed.hidden(slot)) flushed_slots_.push_back(slot);
  };
  if (core_.keyspace.whole.contains(db) && !core_.search->indexes(db).empty())
    return report(slot_of_whole_database(db));
  for (int slot = flushed.next_with_dict(0); slot < Database::kSlots;
       slot = flushed.next_with_dict(slot + 1)) {
    if (!flushed.slot(slot)->keys.empty()) report(slot);
  }
}

bool Background::run_slices(Commands commands) {
  const bool may_start = commands == Commands::kMayStart;
  DCHECK(core_.execution == nullptr);
  if (std::exchange(flushed_all_, false)) core_.hooks->emit(FlushedEvent{});
  if (!flushed_slots_.empty()) [[unlikely]]
    core_.hooks->emit(FlushedEvent{std::exchange(flushed_slots_, {})});
  // The length of a slice depends on clients_us, the CPU time used since the previous slices ended. Counting
  // those slices, or time in which the thread was preempted, would lengthen slices on an idle server too.
  const uint64_t clients_us = slices_ended_cpu_us_ == 0 ? 0 : thread_cpu_us() - slices_ended_cpu_us_;
  bool more = may_start && parts_.loading.run();
  if (run_long_command(clients_us)) more = true;
  // Before the next long command starts, so that the queries that waited for the last one get their turn.
  if (may_start && core_.search->run()) more = true;
  if (parts_.saves.run()) more = true;
  // A failover waits for the replica to reach the primary's offset, so the slot sweeper must not advance that
  // offset by deleting keys.
  const bool failing_over = core_.pauses.scope_of(PauseReason::kFailover) != PauseScope::kNone;
  // A handover ends when nodes.conf has the new owner. Until then a restart may take the slots back, and
  // needs their keys.
  bool moves_slots = !failing_over && !parts_.exports.any_handover() && parts_.sweeper.run(clients_us);
  if (parts_.exports.run(clients_us)) moves_slots = true;
  if (snapshot_upkeep_.run(clients_us)) more = true;
  if (parts_.defrag.is_due(core_.mono_us)) {
    if (core_.is_loading()) {
      parts_.defrag.stop();
    } else if (!parts_.sliced.uses_values()) {
      parts_.latency.sample("active-defrag-cycle", static_cast<int64_t>(parts_.defrag.run_slice()));
    }
  }
  if (may_start) parts_.sliced.start_queued();
  const bool compresses = core_.compression != nullptr && !core_.is_loading() &&
                          core_.compression->run(core_.keyspace, core_.mono_us, clients_us);
  if (parts_.tier != nullptr) {
    parts_.eviction.evict_crowding_keys(clients_us);
    parts_.tier->run_slice(clients_us);
  }
  if (parts_.limits.running()) parts_.limits.run_slice(clients_us);
  const bool owes_evictions = parts_.limits.running();
  if (parts_.eviction.running() && parts_.eviction.run_slice(clients_us) == EvictResult::kRunning)
    more = true;
  const bool sweeps = tier_wants_time();
  if (sweeps || moves_slots || compresses || owes_evictions) more = true;
  const bool is_unfinished = sweeps || moves_slots || compresses || owes_evictions ||
                             snapshot_upkeep_.unfinished() || !parts_.sliced.is_idle() ||
                             parts_.eviction.running();
  slices_ended_cpu_us_ = is_unfinished ? thread_cpu_us() : 0;
  if (core_.waiting.any_ready() && !core_.is_loading()) {
    // Eviction and expiry can unblock a client, which resumes in the next turn.
    parts_.waits.serve_ready();
    more = true;
  }
  if (!expire_cycle_.wants_time()) return more;
  if (!deletes_expired()) {
    expire_cycle_.cancel();
    return more;
  }
  parts_.latency.sample("expire-cycle", static_cast<int64_t>(expire_cycle_.between_turns()));
  return expire_cycle_.unfinished() || more;
}

bool Background::tier_wants_time() const { return parts_.tier != nullptr && parts_.tier->wants_time(); }

bool Background::is_idle() const {
  return !flushed_all_ && flushed_slots_.empty() && parts_.loading.is_idle() && !parts_.saves.any() &&
         !snapshot_upkeep_.unfinished() && !parts_.sweeper.any() && !parts_.exports.any() &&
         !parts_.eviction.running() && !core_.waiting.any_ready() && !expire_cycle_.wants_time() &&
         !parts_.defrag.is_due(core_.mono_us) && !core_.tracking.to_broadcast() && parts_.sliced.is_idle() &&
         core_.search->is_idle() && !tier_wants_time() && !parts_.limits.running() &&
         (core_.compression == nullptr || !core_.compression->wants_time(core_.mono_us));
}

}  // namespace kvasir
