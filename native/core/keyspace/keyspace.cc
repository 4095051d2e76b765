#include "keyspace/keyspace.h"

#include "base/check.h"
#include "base/system/clock.h"
#include "keyspace/adaptive/adaptive_policy.h"
#include "keyspace/lazyfree.h"
#include "keyspace/recount.h"
#include "keyspace/value.h"

namespace kvasir {

Keyspace::Keyspace(int databases, bool clustered, Signals* signals)
    : clustered_(clustered), signals_(signals) {
  dbs_.reserve(static_cast<size_t>(databases));
  for (int i = 0; i < databases; i++) dbs_.push_back(std::make_unique<Database>(i, clustered));
  protect_databases({});
}

Keyspace::~Keyspace() {
  for (auto& d : dbs_) free_contents(d->detach());
}

const Entry* Keyspace::lookup_read_slow(Database& db, const KeyRef& k, EntrySlot slot, uint32_t flags) {
  if (slot && !(flags & kNoExpire)) expire_if_due(db, k, *slot.get());
  if (!(flags & kNoNotify)) notify(kNotifyKeyMiss, "keymiss", k.key, db);
  if (!(flags & kNoStats)) stats.misses++;
  if (adaptive != nullptr && !(flags & kNoTouch) && !no_touch) [[unlikely]]
    adaptive->on_miss(db, k.hash);
  return nullptr;
}

Expiry Keyspace::expire_if_due(Database& db, const KeyRef& k, const Entry& e) {
  if (!expired(e)) return Expiry::kValid;
  // A replica waits for its primary's DEL, and an importing server for its source's. A paused server may be
  // about to fail over, and the new primary will then decide whether the key has expired.
  if (mode.replica || import_mode || expire_paused) return Expiry::kHidden;
  delete_expired(db, k);
  return Expiry::kDeleted;
}

// A write must not see the expired entry, so even a paused server deletes it here. A paused server runs a
// write only in a transaction that has itself paused the server.
void Keyspace::expire_for_write(Database& db, const KeyRef& k) {
  if (!mode.replica || !replica_read_only) delete_expired(db, k);
}

void Keyspace::delete_expired(Database& db, const KeyRef& k) {
  // The key may be a slice of the entry that is about to be freed.
  const std::string key = k.key.str();
  const KeyRef own(key, k.hash, k.slot);
  const uint64_t began_us = time_expiry ? mono_us() : 0;
  remove(db, own, lazyfree_expire);
  if (time_expiry) signals_->record_expiry_latency(static_cast<int64_t>(mono_us() - began_us));
  stats.expired++;
  notify(kNotifyExpired, "expired", key, db);
  modified_by_server(db, key);
  signals_->propagate_delete(db, key, lazyfree_expire);
}

void Keyspace::add(Database& db, const KeyRef& k, const EntryInsertPoint& room, Entry* e) {
  table_version_++;
  if (access_data == AccessData::kAdaptive) [[unlikely]] {
    adaptive->on_add(db, k.hash, e);
  } else {
    e->set_lru(initial_access());
  }
  db.insert_at(k, room, e);
  if (snapshots_.active()) [[unlikely]]
    snapshots_.added(db.mutable_slot(k.slot), k.slot, *e);
  if (e->expire_ms() != kNoExpiry && mode.replica) remember_replica_key(db, *e);
  if (may_be_indexed(*e)) file(db, k.slot, e);
  if (e->type() != Type::kString) {
    db.count_collection(*e, true);
    ready(db, k.key, e->type());
  }
  notify(kNotifyNew, "new", k.key, db);
}

bool Keyspace::load(Database& db, const KeyRef& k, Entry* e) {
  DCHECK(open_writers_.empty());
  EntryInsertPoint room;
  if (db.find_or_prepare(k, &room)) return false;
  e->set_lru(initial_access());
  db.insert_at(k, room, e);
  db.count_collection(*e, true);
  if (may_be_indexed(*e)) file(db, k.slot, e);
  return true;
}

void Keyspace::replace(Database& db, const KeyRef& k, EntrySlot slot, Entry* e) {
  Entry* old = slot.get();
  const bool is_adopted = removing(db, k, old);
  e->set_lru(old->lru());
  e->set_walk_bits(db.slot(k.slot)->walk_bits);
  const bool has_deadline = e->expire_ms() != kNoExpiry;
  slot.set(e);
  if (has_deadline != slot.is_marked()) db.mark_expiring(k.slot, slot, has_deadline);
  db.rebook(k.slot, value_charge(*old), value_charge(*e));
  if (may_be_indexed(*old)) unindex_hash(db, k.slot, old);
  if (may_be_indexed(*e)) file(db, k.slot, e);
  if (has_deadline && mode.replica) remember_replica_key(db, *e);
  DCHECK(old->type() != e->type() || descriptor_of(e->type()).make_index == nullptr);
  // As in Valkey, clients blocked on the new type are not woken: only adding or growing a key wakes them.
  if (old->type() != e->type()) {
    db.count_collection(*old, false);
    db.count_collection(*e, true);
    gone(db, k.key);
  }
  if (!is_adopted) free_entry(old, lazyfree_server_del);
}

void Keyspace::remove(Database& db, const KeyRef& k, bool lazy) {
  if (const EntrySlot slot = db.find_slot(k)) remove(db, k, slot, lazy);
}

void Keyspace::remove(Database& db, const KeyRef& k, const EntrySlot& slot, bool lazy) {
  const bool is_adopted = removing(db, k, slot.get());
  Entry* const e = take(db, k, slot);
  if (!is_adopted) free_entry(e, lazy);
}

Entry* Keyspace::take(Database& db, const KeyRef& k, const EntrySlot& slot) {
  table_version_++;
  if (adaptive != nullptr) [[unlikely]]
    adaptive->on_remove(db, *slot.get());
  Entry* e = db.erase_at(k, slot);
  db.count_collection(*e, false);
  if (may_be_indexed(*e)) unindex_hash(db, k.slot, e);
  gone(db, k.key);
  return e;
}

Entry* Keyspace::set_expire(Database& db, const KeyRef& k, EntrySlot slot, int64_t expire_ms) {
  Entry* e = slot.get();
  end_hold_on(db, *e);
  if (is_due_for_snapshot(db, k, *e)) [[unlikely]]
    Snapshots::before_undoable_change(*db.slot(k.slot), e);
  const bool had = e->has_expiry_slot() && e->expire_ms() != kNoExpiry;
  if (expire_ms == kNoExpiry) {
    if (!had) return e;
    db.mark_expiring(k.slot, slot, false);
    // The entry keeps its deadline field until the entry is next rebuilt, since the key may get a deadline
    // again.
    e->set_expire_ms(kNoExpiry);
    return e;
  }
  if (mode.replica) remember_replica_key(db, *e);
  if (e->has_expiry_slot()) {
    e->set_expire_ms(expire_ms);
    if (!had) {
      if (e->type() == Type::kString && e->embedded()) {
        e->set_encoding(
            Entry::string_encoding_once_expiring(e->encoding(), e->embedded_value().size, e->key().size));
      }
      db.mark_expiring(k.slot, slot, true);
    }
    return e;
  }
  Entry* fresh = e->rebuild(e->key(), expire_ms);
  fresh->set_walk_bits(e->walk_bits());
  slot.set(fresh);
  if (may_be_indexed(*e)) {
    unindex_hash(db, k.slot, e);
    file(db, k.slot, fresh);
  }
  Entry::free_shell(e);
  db.mark_expiring(k.slot, slot, true);
  return fresh;
}

void Keyspace::changing_during_hold(const Database& db, const Entry& e) const {
  hold_.holder->before_change(db, e);
}

void Keyspace::store_held_target(const Collection& c, size_t booked) {
  auto* const e = const_cast<Entry*>(hold_.target);
  const int slot = slot_of(hold_.target_db->id(), e->key());
  e->set_collection(c);
  hold_.target_db->rebook(slot, booked, value_charge(*e));
  if (may_be_indexed(*e)) reindex_hash(*hold_.target_db, slot, e);
}

std::vector<Keyspace::SlotSize> Keyspace::slot_sizes(int first, int last) const {
  std::vector<SlotSize> sizes(static_cast<size_t>(last - first) + 1);
  for (const auto& d : dbs_) {
    for (int s = d->next_with_dict(first); s <= last; s = d->next_with_dict(s + 1)) {
      SlotSize& size = sizes[static_cast<size_t>(s - first)];
      size.keys += d->slot(s)->keys.size();
      size.charge += d->slot(s)->charge;
    }
  }
  return sizes;
}

void Keyspace::announce_snapshot() {
  complete_held_edit();
  if constexpr (kCheckedBuild) verify_charges(*this);
  observers.each(kObserveDatabases, [](KeyObserver& o) { o.before_snapshot(); });
}

void Keyspace::remember_replica_key(const Database& db, const Entry& e) {
  if (!replica_read_only && !ignore_expiry) replica_keys.emplace(db.id(), e.key().str());
}

void Keyspace::announce_flush(int db) {
  complete_held_work();
  if constexpr (kCheckedBuild) verify_charges(*this);
  if (adaptive != nullptr && db == -1) adaptive->forget();
  signals_->flushed(db);
  observers.each(kObserveDatabases, [&](KeyObserver& o) { o.before_flush(db); });
}

size_t Keyspace::flush(int db, bool async) {
  const size_t removed = empty_databases(db, async);
  if (removed > 0) count_changes(removed);
  return removed;
}

size_t Keyspace::empty_databases(int db, bool async) {
  DCHECK(open_writers_.empty());
  // Observers need the keys to still exist.
  announce_flush(db);
  if (db == -1) replica_keys.clear();
  size_t removed = 0;
  for (auto& d : dbs_) {
    if (db != -1 && d->id() != db) continue;
    removed += d->size();
    Database::Contents c = d->detach();
    if (snapshots_.active() && snapshots_.retain(&c)) continue;
    if (async) {
      lazyfree_contents(std::move(c));
    } else {
      free_contents(std::move(c));
    }
  }
  return removed;
}

void Keyspace::swap(int a, int b) {
  DCHECK(open_writers_.empty());
  count_changes(1);
  if (a == b) return;
  complete_held_work();
  observers.each(kObserveDatabases, [&](KeyObserver& o) { o.before_swap(a, b); });
  db(a).swap(db(b));
  observers.each(kObserveDatabases, [&](KeyObserver& o) { o.after_swap(a, b); });
}

void Keyspace::exchange(Keyspace& other) {
  announce_flush(-1);
  replica_keys.clear();
  for (size_t i = 0; i < dbs_.size(); i++) {
    dbs_[i]->swap(*other.dbs_[i]);
    if (!snapshots_.active()) continue;
    Database::Contents old = other.dbs_[i]->detach();
    if (!snapshots_.retain(&old)) lazyfree_contents(std::move(old));
  }
  for (int i = 0; i < databases(); i++) {
    observers.each(kObserveDatabases, [&](KeyObserver& o) { o.after_swap(i, i); });
  }
}

const Entry* Keyspace::random_entry(Database& db, Rng& rng) {
  for (int tries = db.size() == db.expires_size() ? 100 : 10000; db.size() > 0;) {
    const SlotDict* d = db.slot(0);
    if (clustered_) {
      // Chooses a slot with a probability proportional to its number of keys.
      size_t target = rng.below(db.size());
      int s = db.next_slot(KeyIndex::kAll, 0);
      for (; target >= db.slot(s)->keys.size(); s = db.next_slot(KeyIndex::kAll, s + 1)) {
        target -= db.slot(s)->keys.size();
      }
      d = db.slot(s);
    }
    const Entry* e = d->keys.random(rng);
    if (!expired(*e)) return e;
    // Every key may be expired but undeletable, so give up eventually.
    if (expire_if_due(db, ref(db, e->key()), *e) == Expiry::kHidden && --tries == 0) return e;
  }
  return nullptr;
}

void Keyspace::track_access_for(const EvictionRule& rule, size_t maxmemory) {
  if (rule.order != EvictionOrder::kAdaptive) {
    adaptive.reset();
    access_data = rule.order == EvictionOrder::kLfu ? AccessData::kFrequency : AccessData::kIdleTime;
    return;
  }
  if (adaptive == nullptr) {
    const uint32_t newest = access_data == AccessData::kFrequency ? lfu_minutes() << 8 | 0xff : lru_clock;
    adaptive = std::make_unique<AdaptivePolicy>(this, newest);
  }
  access_data = AccessData::kAdaptive;
  adaptive->configure(rule.candidates, maxmemory);
}

void Keyspace::protect_databases(std::span<const int> numbers) {
  for (auto& d : dbs_) d->is_protected_ = false;
  for (const int number : numbers) {
    CHECK(number >= 0 && number < databases());
    db(number).is_protected_ = true;
  }
  std::vector<Database*> evictable;
  for (auto& d : dbs_) {
    if (!d->is_protected()) evictable.push_back(d.get());
  }
  if (evictable == evictable_) return;
  evictable_ = std::move(evictable);
  protection_version_++;
  if (adaptive != nullptr) adaptive->forget();
}

void Keyspace::limit_databases(std::span<const uint64_t> limits) {
  CHECK(limits.size() == dbs_.size());
  for (size_t i = 0; i < limits.size(); i++) dbs_[i]->limit_ = limits[i];
  limits_any_database_ = std::ranges::any_of(limits, [](uint64_t limit) { return limit != 0; });
  protection_version_++;
}

size_t Keyspace::evictable_keys(KeyIndex from) const {
  size_t sum = 0;
  for (const Database* d : evictable_) sum += d->size(from);
  return sum;
}

bool Keyspace::may_evict(const Entry& e, KeyIndex from) const {
  if (from == KeyIndex::kExpiring && e.expire_ms() == kNoExpiry) return false;
  if (!protects_any_database()) return true;
  const KeyRef k = ref(0, e.key());
  return std::ranges::none_of(dbs_, [&](const auto& d) {
    if (!d->is_protected()) return false;
    const int slot = has_whole_slot(d->id()) ? slot_of_whole_database(d->id()) : k.slot;
    return d->find(KeyRef(k.key, k.hash, slot)) == &e;
  });
}

uint32_t Keyspace::initial_access() const {
  if (access_data == AccessData::kIdleTime) return lru_clock;
  // A new key starts with an LFU count of 5, or it would be evicted at once.
  return access_data == AccessData::kFrequency ? lfu_minutes() << 8 | 5 : adaptive->initial_stamp();
}

void Keyspace::set_access(Entry* e, int64_t frequency, int64_t idle_s) const {
  if (access_data == AccessData::kFrequency) {
    if (frequency >= 0) e->set_lru(lfu_minutes() << 8 | static_cast<uint32_t>(frequency));
  } else if (idle_s >= 0) {
    e->set_lru(adaptive != nullptr ? adaptive->initial_stamp(idle_s)
                                   : lru_clock - static_cast<uint32_t>(idle_s));
  }
}

[[gnu::flatten]] void Keyspace::touch_adaptive(const Database& db, Entry* e) const {
  adaptive->on_hit(db, e);
}
[[gnu::flatten]] void Keyspace::touch_adaptive_for_replace(Entry* e) const { adaptive->on_replace(e); }

uint32_t Keyspace::lfu_decayed(uint32_t lru) const {
  const uint32_t count = lru & 0xff;
  const uint32_t elapsed = (lfu_minutes() - (lru >> 8)) & 0xffff;
  const uint32_t periods = elapsed == 0 || lfu_decay_minutes == 0 ? 0 : elapsed / lfu_decay_minutes;
  return periods >= count ? 0 : count - periods;
}

[[gnu::flatten]] void Keyspace::touch_lfu(Entry* e) {
  uint32_t count = lfu_decayed(e->lru());
  if (count < 255) {
    const uint64_t base = count > 5 ? count - 5 : 0;
    // The product fits with a probability of one in its second factor.
    if (uint64_t product = 0; !__builtin_mul_overflow(lfu_rng_.next(), base * lfu_log_factor + 1, &product))
      count++;
  }
  e->set_lru((lfu_minutes() << 8) | count);
}

void Keyspace::free_entry(Entry* e, bool lazy) {
  if (snapshots_.active() && snapshots_.retain(e)) return;
  if (lazy) {
    lazyfree_entry(e);
  } else {
    value_destroy(e);
  }
}

}  // namespace kvasir
