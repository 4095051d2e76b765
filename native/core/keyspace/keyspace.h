// The keyspace: all databases, with expiry on access, access statistics and LRU/LFU.
//
// Lookups return a const Entry, which gives out only read-only handles. The functions that change a key are
// private: commands use KeyWriter, and loaders KeyspaceLoader (native/test/keyspace/const_access_test.cc).
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/hashing/whole_databases.h"
#include "base/math/rng.h"
#include "keyspace/access_context.h"
#include "keyspace/database.h"
#include "keyspace/key_hold.h"
#include "keyspace/observer.h"
#include "keyspace/snapshot.h"

namespace kvasir {

// Keyspace notification classes (notify-keyspace-events), numbered as in Valkey's documentation of the
// modules API.
enum NotifyClass : uint32_t {
  kNotifyKeyspace = 1 << 0,
  kNotifyKeyevent = 1 << 1,
  kNotifyGeneric = 1 << 2,
  kNotifyString = 1 << 3,
  kNotifyList = 1 << 4,
  kNotifySet = 1 << 5,
  kNotifyHash = 1 << 6,
  kNotifyZset = 1 << 7,
  kNotifyExpired = 1 << 8,
  kNotifyEvicted = 1 << 9,
  kNotifyStream = 1 << 10,
  kNotifyKeyMiss = 1 << 11,
  kNotifyNew = 1 << 14,
  // The numbers from here on are our own.
  kNotifyPathHash = 1 << 18,
  // The channels of events that name a hash's fields: the flags S, T, I and V.
  kNotifySubkeyspace = 1 << 19,
  kNotifySubkeyevent = 1 << 20,
  kNotifySubkeyspaceItem = 1 << 21,
  kNotifySubkeyspaceEvent = 1 << 22,
  kNotifyAnySubkey =
      kNotifySubkeyspace | kNotifySubkeyevent | kNotifySubkeyspaceItem | kNotifySubkeyspaceEvent,
};

struct KeyspaceStats {
  uint64_t hits = 0;
  uint64_t misses = 0;
  uint64_t expired = 0;
  uint64_t expired_fields = 0;
  uint64_t expired_time_cap_reached = 0;
  // Running averages of the percentage of sampled items that had expired: keys with a deadline, and hashes
  // with expiring fields.
  double expired_stale_perc = 0, hashes_stale_perc = 0;
  uint64_t expire_cycle_cpu_us = 0;
  uint64_t evicted = 0;
};

// Events that the keyspace reports to the engine, in addition to those for observers (observer.h). The
// default implementations do nothing.
class Signals {
 public:
  virtual ~Signals() = default;
  // A keyspace event of a class in Keyspace::interest_notify.
  virtual void notify(uint32_t klass, const char* event, Slice key, int db) {}
  // The fields of a hash's event, at least one. Called only while Keyspace::notifies_fields().
  virtual void notify_fields(const char* event, Slice key, std::span<const Slice> fields, int db) {}
  // The key expired and is being deleted: replicas and the AOF get a DEL or UNLINK.
  virtual void propagate_delete(Database& db, Slice key, bool lazy) {}
  // Fields expired and have been removed, and the key with them if none was left.
  virtual void propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields, bool key_gone,
                                      bool lazy) {}
  // Reports how long the deletion of an expired key took. Called only while time_expiry is set.
  virtual void record_expiry_latency(int64_t us) {}
  // A database is about to be emptied; -1: all.
  virtual void flushed(int db) {}
};

// The result of checking a key's deadline.
enum class Expiry : uint8_t {
  kValid,    // not expired, or this client ignores expiry
  kHidden,   // expired: treated as absent, but this server may not delete it yet
  kDeleted,  // expired and deleted
};

class AdaptivePolicy;
class KeyWriter;
struct EvictionRule;

// What the access bits of entries hold, which follows from maxmemory-policy.
enum class AccessData : uint8_t { kIdleTime, kFrequency, kAdaptive };

struct ServerMode {
  enum class Load : uint8_t {
    kNone,
    kBlocking,  // into this keyspace, in which nothing expires meanwhile
    kAside,     // into a separate keyspace, while clients use this one
  };
  Load load = Load::kNone;
  bool replica = false;  // the primary enforces deadlines
};

// Whether a new cluster node is loading files that a standalone server may have written. Compaction rules
// then work between slots, as they did for that server.
enum class StandaloneReplay : uint8_t { kNone, kRunning, kHasCrossedSlots };

class Keyspace : public AccessContext {
 public:
  Keyspace(int databases, bool clustered, Signals* signals);
  ~Keyspace();
  Keyspace(const Keyspace&) = delete;
  Keyspace& operator=(const Keyspace&) = delete;

  [[nodiscard]] Database& db(int i) { return *dbs_[static_cast<size_t>(i)]; }
  [[nodiscard]] int databases() const { return static_cast<int>(dbs_.size()); }
  [[nodiscard]] bool clustered() const { return clustered_; }

  // Whether some databases, or this one, keep all their keys in one slot of a cluster.
  [[nodiscard]] bool has_whole_slots() const { return clustered_ && whole.any(); }
  [[nodiscard]] bool has_whole_slot(int db) const { return clustered_ && whole.contains(db); }
  // Cluster mode: the whole database whose keys are in the slot; -1 if there is none.
  [[nodiscard]] int whole_database_in(int slot) const {
    const int db = slot_of_whole_database(slot);
    return db < databases() && whole.contains(db) ? db : -1;
  }

  // 0 outside cluster mode.
  [[nodiscard]] int slot_of(int db, Slice key) const { return clustered_ ? key_slot(whole, db, key) : 0; }
  [[nodiscard]] KeyRef ref(int db, Slice key) const { return {key, hash_bytes(key), slot_of(db, key)}; }
  [[nodiscard]] KeyRef ref(const Database& db, Slice key) const { return ref(db.id(), key); }

  AccessContext& access() { return *this; }

  // --- lookups ---
  // kNoExpire: a key past its deadline is treated as absent, but stays.
  enum LookupFlags : uint32_t { kNoTouch = 1, kNoStats = 2, kNoNotify = 4, kNoExpire = 8 };
  // nullptr if absent or past its deadline. The entry belongs to the dict and is valid until the next change.
  [[gnu::always_inline]] const Entry* lookup_read(Database& db, const KeyRef& k, uint32_t flags = 0) {
    const EntrySlot slot = db.find_slot(k);
    if (slot && !expired(*slot.get())) {
      if (slot.get() == hold_.target) [[unlikely]]
        complete_held_edit();
      if (!(flags & kNoStats)) stats.hits++;
      if (!(flags & kNoTouch) && !no_touch) touch(db, slot.get());
      return slot.get();
    }
    return lookup_read_slow(db, k, slot, flags);
  }
  // Whether the running command sees the key as expired. A key is still valid at its exact deadline.
  [[nodiscard]] bool expired(const Entry& e) const {
    return e.has_expiry_slot() && e.expire_ms() != kNoExpiry && now_ms > e.expire_ms() && !is_loading() &&
           !ignore_expiry;
  }
  // Whether a key that is given this deadline must be deleted at once. Always false while loading, on a
  // replica, in import mode and for replicated commands: the key is then stored, and the source of the data
  // sends its deletion.
  [[nodiscard]] bool deadline_passed(int64_t expire_ms) const {
    return expire_ms <= now_ms && !is_loading() && !mode.replica && !import_mode && !ignore_expiry;
  }
  // The equivalent of expired() and deadline_passed() for hash fields.
  [[nodiscard]] FieldClock field_clock() const {
    FieldClock clock;
    if (is_loading() || ignore_expiry) return clock;
    clock.hidden_before = now_ms;
    if (!mode.replica && !import_mode) clock.past_until = now_ms;
    return clock;
  }
  // Deletes the key if it has expired and the server's state allows that.
  Expiry expire_if_due(Database& db, const KeyRef& k, const Entry& e);

  // Has the snapshots that still need a key treat it as written. Copies only a small value.
  void expedite(Database& db, Slice key) {
    if (!snapshots_.active()) [[likely]]
      return;
    const KeyRef k = ref(db, key);
    if (const EntrySlot slot = db.find_slot(k); slot && is_due_for_snapshot(db, k, *slot.get()))
      Snapshots::before_undoable_change(*db.slot(k.slot), slot.get());
  }

  // Changes since the last save, as rdb_changes_since_last_save.
  [[nodiscard]] uint64_t dirty() const { return dirty_; }
  // Counts a change of something that is saved with the keys, such as the definition of a search index.
  void count_definition_change() { count_changes(1); }
  // Counts changes that the RDB file lacks, but that do not make the running command propagate.
  void count_unsaved(uint64_t count) { dirty_ += count; }
  // Subtracts changes that were saved or undone.
  void forget_changes(uint64_t count) { dirty_ -= std::min(dirty_, count); }

  // --- deadlines of fields (field_expiry.cc) ---
  // Removes up to `max` (at most kMaxFields) expired fields from the next hash in the database's index, with
  // events and propagation. Returns their number; *looked is false if no hash was due.
  size_t expire_fields(Database& db, size_t max, bool* looked);
  static constexpr size_t kMaxFields = 1024;

  // Cluster mode: the totals of the hash slots [first, last] over all databases.
  struct SlotSize {
    size_t keys = 0, charge = 0;
  };
  [[nodiscard]] std::vector<SlotSize> slot_sizes(int first, int last) const;
  // The number of keys in one slot.
  [[nodiscard]] size_t keys_in_slot(int slot) const {
    size_t n = 0;
    for (const auto& d : dbs_) {
      if (const SlotDict* dict = d->slot(slot)) n += dict->keys.size();
    }
    return n;
  }

  // --- keys of a command that runs in slices (key_hold.h) ---
  [[nodiscard]] const KeyHold& hold() const { return hold_; }
  void set_hold(const KeyHold& hold) { hold_ = hold; }
  // Whether one change of a key can take long, because it may reach a search index, or be measured for a
  // snapshot. A slice of background work then reads the clock after each key.
  [[nodiscard]] bool changes_may_be_slow() const {
    return observers.any(kObserveChanges) || snapshots_.active();
  }
  // Stores the final collection of the hold's target, whose value has been booked with the charge `booked`.
  void store_held_target(const Collection& c, size_t booked);
  // Must be called before reading values without lookup_read().
  void complete_held_edit() const {
    if (hold_.target != nullptr) hold_.holder->complete_command();
  }
  // Finds a key whose value will be read. Does not check expiry, count a hit or miss, or update the access
  // time.
  [[nodiscard]] const Entry* peek(const Database& db, const KeyRef& k) const {
    const Entry* const e = db.find(k);
    if (e == hold_.target) complete_held_edit();
    return e;
  }

  // Checked builds only.
  [[nodiscard]] bool has_open_writer() const { return !open_writers_.empty(); }

  // --- point-in-time views (snapshot.h) ---
  // Starts a snapshot walk. Returns nullptr if Snapshots::kMost walks already cover one of the slots.
  std::unique_ptr<SnapshotWalk> start_walk(SnapshotTarget* target,
                                           const std::function<bool(int slot)>& wanted = {}) {
    announce_snapshot();
    return snapshots_.start(dbs_, target, wanted);
  }
  // Must be called before any copy of the whole data set, with or without a walk.
  void announce_snapshot();
  Snapshots& snapshots() { return snapshots_; }
  [[nodiscard]] SnapshotMemory& snapshot_memory() const { return snapshots_.memory(); }

  // Replaces the receiver of signals, and returns the previous one.
  Signals* exchange_signals(Signals* signals) { return std::exchange(signals_, signals); }

  // FLUSHDB, or FLUSHALL for -1. Counts a change for each key and returns the number of keys. `async`: the
  // keys are freed in the background.
  size_t flush(int db, bool async);
  // SWAPDB. Counts one change.
  void swap(int a, int b);
  // A random unexpired key, or nullptr if there is none. If expired keys may not be deleted, it gives up
  // after a number of tries and returns an expired one.
  const Entry* random_entry(Database& db, Rng& rng);

  // To be called when maxmemory or its policy has changed.
  void track_access_for(const EvictionRule& rule, size_t maxmemory);
  // noeviction-databases. Each number must be that of a database.
  void protect_databases(std::span<const int> numbers);
  // The others, from which keys may be evicted.
  [[nodiscard]] std::span<Database* const> evictable_databases() const { return evictable_; }
  [[nodiscard]] bool protects_any_database() const { return evictable_.size() < dbs_.size(); }
  // database-maxmemory, for each database. 0: none.
  void limit_databases(std::span<const uint64_t> limits);
  [[nodiscard]] bool limits_any_database() const { return limits_any_database_; }
  // Grows whenever the protected databases or the limits change.
  [[nodiscard]] uint32_t protection_version() const { return protection_version_; }
  // The number of keys that a policy may evict.
  [[nodiscard]] size_t evictable_keys(KeyIndex from) const;
  // Whether an entry of any database is one of them. Takes a lookup in each protected database.
  [[nodiscard]] bool may_evict(const Entry& e, KeyIndex from) const;
  [[gnu::always_inline]] void touch(const Database& db, Entry* e) {
    if (access_data == AccessData::kIdleTime) [[likely]]
      return e->set_lru(lru_clock);
    access_data == AccessData::kFrequency ? touch_lfu(e) : touch_adaptive(db, e);
  }
  [[gnu::always_inline]] void touch_for_replace(Entry* e) {
    if (access_data == AccessData::kIdleTime) [[likely]]
      return e->set_lru(lru_clock);
    access_data == AccessData::kFrequency ? touch_lfu(e) : touch_adaptive_for_replace(e);
  }
  // The access bits of a key without a history.
  [[nodiscard]] uint32_t initial_access() const;
  // The LFU count after decay.
  [[nodiscard]] uint32_t lfu_frequency(const Entry& e) const { return lfu_decayed(e.lru()); }
  // Seconds since the last access (LRU policies), modulo the 24-bit clock.
  [[nodiscard]] uint32_t idle_seconds(const Entry& e) const { return (lru_clock - e.lru()) & 0xffffff; }

  // Sets access data from RESTORE or an RDB file: the LFU count or the idle seconds, whichever the policy
  // uses. -1: unknown.
  void set_access(Entry* e, int64_t frequency, int64_t idle_s) const;

  // Frees an entry. If `lazy` is set and freeing is expensive, the background thread does it.
  void free_entry(Entry* e, bool lazy);

  // --- settings and state that other modules maintain ---
  WholeDatabases whole;    // set before the first key is stored
  uint32_t lru_clock = 0;  // seconds, 24 bits
  uint32_t lfu_clock = 0;  // minutes
  AccessData access_data = AccessData::kIdleTime;
  std::unique_ptr<AdaptivePolicy> adaptive;  // with AccessData::kAdaptive
  uint32_t lfu_log_factor = 10;
  uint32_t lfu_decay_minutes = 1;
  ServerMode mode;
  [[nodiscard]] bool is_loading() const { return mode.load == ServerMode::Load::kBlocking; }
  bool replica_read_only = true;
  bool expire_paused = false;  // CLIENT PAUSE, failover
  mutable StandaloneReplay standalone_replay = StandaloneReplay::kNone;
  bool import_mode = false;  // import-mode: the import source enforces deadlines
  bool lazyfree_expire = true, lazyfree_server_del = true;
  // The mean memory of a key that may be evicted, from a recent sample. Kept only beside protected databases.
  size_t evictable_key_bytes = 0;
  bool time_expiry = false;  // the latency monitor is on
  uint32_t interest_notify = 0;
  [[nodiscard]] bool notifies_fields() const {
    return (interest_notify & kNotifyAnySubkey) != 0 && (interest_notify & kNotifyHash) != 0;
  }
  KeyObservers observers;
  KeyspaceStats stats;

  // Keys with a deadline that were written on a writable replica: the primary does not know these keys, so
  // the replica must expire them itself (expire_cycle.h).
  std::set<std::pair<int, std::string>> replica_keys;

 private:
  friend class ExpireCycle;
  friend class KeyspaceLoader;
  friend class KeyWriter;
  friend class ReplicaKeyExpiry;

  // The changes of commands are counted here. `count` is not 0.
  void count_changes(uint64_t count) {
    dirty_ += count;
    changed = true;
  }

  // Finds a key for writing. If the key is missing, *room is where to insert it, valid until the table
  // changes.
  EntrySlot find_or_prepare(Database& db, const KeyRef& k, EntryInsertPoint* room) {
    table_version_++;
    EntrySlot slot = db.find_or_prepare(k, room);
    if (!slot) return slot;
    if (expired(*slot.get())) [[unlikely]] {
      slot = expire_and_prepare(db, k, room);
      if (!slot) return slot;
    }
    end_hold_on(db, *slot.get());
    return slot;
  }
  [[gnu::noinline]] EntrySlot expire_and_prepare(Database& db, const KeyRef& k, EntryInsertPoint* room) {
    expire_for_write(db, k);
    return db.find_or_prepare(k, room);
  }
  // Inserts a missing key and indexes its deadline. Takes e.
  void add(Database& db, const KeyRef& k, const EntryInsertPoint& room, Entry* e);
  // add() without events. False: the key exists, and e is still the caller's.
  bool load(Database& db, const KeyRef& k, Entry* e);
  // Replaces the entry at slot by e, which inherits its access data, and frees the old one.
  void replace(Database& db, const KeyRef& k, EntrySlot slot, Entry* e);
  // Deletes the key if it exists.
  void remove(Database& db, const KeyRef& k, bool lazy);
  void remove(Database& db, const KeyRef& k, const EntrySlot& slot, bool lazy);
  // Removes the key from the table and the indexes, and gives its entry to the caller. No snapshot may still
  // expect it there.
  Entry* take(Database& db, const KeyRef& k, const EntrySlot& slot);
  // kNoExpiry removes the deadline. Returns the entry, which may have moved.
  Entry* set_expire(Database& db, const KeyRef& k, EntrySlot slot, int64_t expire_ms);
  // Deletes an expired key, with statistics, event and propagation.
  void delete_expired(Database& db, const KeyRef& k);
  size_t empty_databases(int db, bool async);
  void exchange(Keyspace& other);

  void modified(Database& db, Slice key, uint64_t hash, bool by_client) {
    DCHECK(hash == hash_bytes(key));
    observers.each(kObserveChanges, [&](KeyObserver& o) { o.on_changed(db, key, hash, by_client); });
  }
  void modified_by_server(Database& db, Slice key) {
    if (observers.any(kObserveChanges)) modified(db, key, hash_bytes(key), false);
  }
  void ready(Database& db, Slice key, Type type) {
    observers.each(kObservePresence, [&](KeyObserver& o) { o.on_ready(db, key, type); });
  }
  void gone(Database& db, Slice key) {
    observers.each(kObservePresence, [&](KeyObserver& o) { o.on_gone(db, key); });
  }
  void announce_flush(int db);
  void notify(uint32_t klass, const char* event, Slice key, const Database& db) {
    if ((klass & interest_notify) != 0) signals_->notify(klass, event, key, db.id());
  }
  void complete_held_work() const {
    if (hold_.holder != nullptr) hold_.holder->complete();
  }
  // Completes a long command that holds the entry. Precedes every write access.
  [[gnu::always_inline]] void end_hold_on(const Database& db, const Entry& e) const {
    if (hold_.holder != nullptr) [[unlikely]]
      changing_during_hold(db, e);
  }
  [[nodiscard, gnu::always_inline]] bool is_due_for_snapshot(const Database& db, const KeyRef& k,
                                                             const Entry& e) const {
    return snapshots_.active() && e.walk_bits() != db.slot(k.slot)->walk_bits;
  }
  [[gnu::always_inline]] void hand_over(const Database& db, const KeyRef& k, Entry* e) const {
    if (is_due_for_snapshot(db, k, *e)) [[unlikely]]
      Snapshots::hand_over(*db.slot(k.slot), e);
  }
  [[gnu::always_inline]] void changing(const Database& db, const KeyRef& k, Entry* e) const {
    end_hold_on(db, *e);
    hand_over(db, k, e);
  }
  // Precedes the removal of an entry. Returns true if snapshots now own it.
  [[gnu::always_inline]] bool removing(const Database& db, const KeyRef& k, Entry* e) {
    end_hold_on(db, *e);
    return is_due_for_snapshot(db, k, *e) && snapshots_.adopt(*db.slot(k.slot), e);
  }
  [[gnu::noinline]] void changing_during_hold(const Database& db, const Entry& e) const;
  // Updates the index of hashes with expiring fields after an edit of e.
  void reindex_hash(Database& db, int slot, Entry* e);
  void file(Database& db, int slot, Entry* e);
  // Removes the hash from the index of hashes with expiring fields, if it is listed.
  void unindex_hash(Database& db, int slot, Entry* e);
  static bool may_be_indexed(const Entry& e) {
    return e.type() == Type::kHash && e.encoding() != Encoding::kPackedListpack;
  }
  [[gnu::noinline]] const Entry* lookup_read_slow(Database& db, const KeyRef& k, EntrySlot slot,
                                                  uint32_t flags);
  // Deletes an expired key, except on a read-only replica.
  void expire_for_write(Database& db, const KeyRef& k);
  void remember_replica_key(const Database& db, const Entry& e);
  [[gnu::noinline]] void touch_lfu(Entry* e);
  [[gnu::noinline]] void touch_adaptive(const Database& db, Entry* e) const;
  [[gnu::noinline]] void touch_adaptive_for_replace(Entry* e) const;
  [[nodiscard]] uint32_t lfu_decayed(uint32_t lru) const;
  [[nodiscard]] uint32_t lfu_minutes() const { return lfu_clock & 0xffff; }

  std::vector<std::unique_ptr<Database>> dbs_;
  Snapshots snapshots_;
  KeyHold hold_;
  bool clustered_;
  Signals* signals_;
  uint64_t dirty_ = 0;
  // Increases whenever entries may have moved within a table, which invalidates an EntrySlot or
  // EntryInsertPoint.
  uint64_t table_version_ = 1;
  Rng lfu_rng_;
  std::vector<Database*> evictable_;
  bool limits_any_database_ = false;
  uint32_t protection_version_ = 0;
  std::vector<const KeyWriter*> open_writers_;  // checked builds only
  std::vector<Slice> event_fields_;             // named by the events that a KeyWriter has queued
};

}  // namespace kvasir
