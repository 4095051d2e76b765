// The numbered databases. Each has a dict of its keys, split by hash slot in cluster mode. The keys that have
// a deadline are marked in that dict.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/hashing/crc16.h"
#include "keyspace/charge.h"
#include "keyspace/compression/database_dictionary.h"
#include "keyspace/entry.h"
#include "keyspace/slot_directory.h"
#include "keyspace/value_index.h"
#include "types/hash/hash.h"
#include "types/type_registry.h"

namespace kvasir {

// Gives the deadline under which a hash with expiring fields is indexed (field_expiry.cc).
struct FiledHash {
  static int64_t deadline(const Entry* e) { return hash_filed_ms(e->collection()); }
};
using HashDeadlines = DeadlineIndex<Entry, FiledHash>;

class Database {
 public:
  Database(int id, bool clustered);

  [[nodiscard]] int id() const { return id_; }
  // Whether noeviction-databases names it. That goes by its number, so SWAPDB does not move it.
  [[nodiscard]] bool is_protected() const { return is_protected_; }
  [[nodiscard]] bool is_clustered() const { return clustered_; }
  // database-maxmemory, which also goes by the number. 0: none.
  [[nodiscard]] size_t limit() const { return limit_; }
  // The sum of the keys' charges (charge.h), without hidden slots.
  [[nodiscard]] size_t key_charge() const { return key_charge_ - hidden_charge_; }
  // What the limit applies to.
  [[nodiscard]] size_t charge() const { return key_charge() + index_bytes; }
  [[nodiscard]] size_t bytes_over_limit() const {
    return limit_ == 0 ? 0 : std::max(charge(), limit_) - limit_;
  }
  // size() and expires_size() exclude hidden slots (see hide()); all_keys() and all_expires() include them.
  [[nodiscard]] size_t size() const { return keys_ - hidden_keys_; }
  [[nodiscard]] size_t expires_size() const { return expires_ - hidden_expires_; }
  [[nodiscard]] size_t size(KeyIndex i) const { return i == KeyIndex::kAll ? size() : expires_size(); }
  [[nodiscard]] size_t all_keys() const { return keys_; }
  [[nodiscard]] size_t all_expires() const { return expires_; }

  // May be nullptr for a slot without keys (cluster mode). Do not keep the pointer beyond the command or
  // slice.
  [[nodiscard, gnu::always_inline]] const SlotDict* slot(int s) const {
    return single_ != nullptr ? single_.get() : slots_.find(s);
  }
  // The first slot from s on that has a dict, hidden or not; kSlots if there is none.
  [[nodiscard]] int next_with_dict(int s) const {
    return single_ != nullptr && s == 0 ? 0 : slots_.next_with_dict(s);
  }
  // A slot that is not hidden, weighted by its keys in the index. Precondition: size(i) > 0.
  int random_slot(KeyIndex i, Rng& rng) { return clustered_ ? slots_.random_listed(i, rng) : 0; }

  // Cluster mode: frees the dict of a slot that has no keys, unless a snapshot still has to scan it. Must
  // not be called while a command runs.
  void free_slot_if_empty(int s);
  // The same for all slots.
  void free_empty_slots();

  [[nodiscard]] const dict::Usage& table_usage() const { return *usage_; }
  // Bytes of the per-slot pointer table.
  [[nodiscard]] size_t directory_bytes() const { return sizeof(SlotDirectory) + slots_.bytes(); }

  // A raw lookup. Keyspace adds expiry, events and statistics.
  [[nodiscard]] const Entry* find(const KeyRef& k) const {
    const SlotDict* d = slot(k.slot);
    return d == nullptr ? nullptr : d->keys.find(k.key, k.hash);
  }
  // Presizes a slot's dict for n keys in total, if memory allows.
  void reserve(int s, size_t n) {
    if (n > 0) slot_for_insert(s).keys.try_expand(n);
  }

  // The first slot from s on that has such keys and is not hidden; -1 if there is none.
  [[nodiscard]] int next_slot(KeyIndex i, int s) const;
  // Cluster mode: hides a slot that is being imported or has moved away. Its keys can be accessed by name and
  // are saved to files, but are not counted, enumerated, evicted or expired.
  void hide(int s, bool hidden);
  [[nodiscard]] bool hidden(int s) const {
    return !hidden_.empty() && (hidden_[static_cast<size_t>(s) / 64] >> (s % 64) & 1) != 0;
  }
  // One scan step over the slots [first, last], with the guarantees of Dict::scan. Outside cluster mode both
  // are 0. In cluster mode the cursor's lowest 14 bits are the slot, as in CLUSTERSCAN.
  template <class F>
  uint64_t scan(uint64_t cursor, int first, int last, F&& emit) {
    return scan_slots(KeyIndex::kAll, cursor, first, last,
                      [&](const EntryDict& keys, uint64_t at) { return keys.scan(at, emit); });
  }
  // One step of a scan of the keys that have a deadline, with the same guarantees.
  template <class F>
  uint64_t scan_expiring(uint64_t cursor, const F& emit) {
    return scan_slots(KeyIndex::kExpiring, cursor, 0, kSlots - 1,
                      [&](EntryDict& keys, uint64_t at) { return keys.scan_marked(at, emit); });
  }
  [[gnu::always_inline]] void prefetch_bucket(const KeyRef& k) const {
    if (const SlotDict* d = slot(k.slot)) d->keys.prefetch_bucket(k.hash);
  }
  // The key's likely entry, without comparing keys; nullptr if finding it needs a longer search.
  [[nodiscard, gnu::always_inline]] const Entry* guess(const KeyRef& k) const {
    const SlotDict* d = slot(k.slot);
    return d == nullptr ? nullptr : d->keys.guess(k.hash);
  }
  [[gnu::always_inline]] void prefetch_entry(const KeyRef& k) const {
    if (const SlotDict* d = slot(k.slot)) d->keys.prefetch_elem(k.hash);
  }

  // Hashes that have expiring fields (keys_with_volatile_items). Keyspace maintains the index
  // (keyspace/field_expiry.cc).
  [[nodiscard]] const HashDeadlines& hash_deadlines() const { return hash_deadlines_; }
  [[nodiscard]] size_t dated_hashes() const { return dated_hashes_; }
  void count_dated_hash(int s, bool more) {
    SlotDict& d = *mutable_slot(s);
    more ? d.dated_hashes++ : d.dated_hashes--;
    more ? dated_hashes_++ : dated_hashes_--;
  }

  // The number of keys of a type, hidden ones included. Strings are not counted, to keep SET cheap.
  [[nodiscard]] size_t collections(Type type) const { return collections_[static_cast<size_t>(type)]; }
  // nullptr while the database has no key of the indexed type.
  [[nodiscard]] ValueIndex* value_index() { return value_index_.get(); }

  // The data that detach() moves to the caller (FLUSHDB frees it, SWAPDB and loading exchange it).
  struct Contents {
    std::unique_ptr<dict::Usage> usage;  // first, so that it outlives the dicts
    std::unique_ptr<SlotDict> single;
    SlotDirectory slots;
    HashDeadlines hash_deadlines;
    std::unique_ptr<ValueIndex> value_index;
    size_t keys = 0;
    size_t expires = 0;

    // Calls visit(SlotDict&) for each slot that has a dict.
    template <class F>
    void for_each_slot(const F& visit) const {
      if (single != nullptr) visit(*single);
      for (int s = slots.next_with_dict(0); s < kSlots; s = slots.next_with_dict(s + 1))
        visit(*slots.find(s));
    }
  };
  Contents detach();
  void swap(Database& other) noexcept;
  // The running average of the remaining lifetime of volatile keys, in ms (INFO keyspace avg_ttl).
  int64_t avg_ttl_ms = 0;
  // The scan_expiring() cursor of the active expiry cycle.
  uint64_t expire_cursor = 0;
  DatabaseDictionary dictionary;
  // The recent size of the database's search indexes (search::Catalog::book_index_bytes).
  size_t index_bytes = 0;

 private:
  // Writable entries are private, so that all other code gets them from Keyspace, which notifies snapshots.
  friend class Keyspace;
  friend class Snapshots;
  friend class DictUpkeep;
  friend class DefragScan;
  friend class KeyWriter;
  friend class TierSweep;
  friend class Recompression;

  void count_collection(const Entry& e, bool more) {
    const Type type = e.type();
    if (type == Type::kString) return;
    size_t& count = collections_[static_cast<size_t>(type)];
    more ? count++ : count--;
    if (descriptor_of(type).make_index != nullptr) [[unlikely]]
      update_value_index(e, more);
  }
  [[gnu::noinline]] void update_value_index(const Entry& e, bool added);
  // Calls step(dict, cursor in it) for the cursor's slot, and moves on to the next slot when that returns 0.
  template <class Step>
  uint64_t scan_slots(KeyIndex i, uint64_t cursor, int first, int last, const Step& step) {
    int s = 0;
    if (clustered_) {
      s = static_cast<int>(cursor & (kSlots - 1));
      cursor >>= kSlotBits;
    }
    if (s < first) {
      s = first;
      cursor = 0;
    } else if (s > last) {
      return 0;
    }
    SlotDict* const d = mutable_slot(s);
    const uint64_t next = d == nullptr || hidden(s) ? 0 : step(d->keys, cursor);
    if (!clustered_) return next;
    if (next == 0) {
      s = next_slot(i, s + 1);
      if (s < 0 || s > last) return 0;
    }
    return next << kSlotBits | static_cast<uint64_t>(s);
  }
  // Call it whenever the entry at this position may have gained or lost its deadline.
  void mark_expiring(int s, const EntrySlot& at, bool has_deadline);
  [[nodiscard]] SlotDict* mutable_slot(int s) { return const_cast<SlotDict*>(slot(s)); }
  [[gnu::always_inline]] SlotDict& slot_for_insert(int s) {
    SlotDict* const d = mutable_slot(s);
    return d != nullptr ? *d : slots_.create(s, usage_.get());
  }
  [[nodiscard, gnu::always_inline]] EntrySlot find_slot(const KeyRef& k) {
    SlotDict* d = mutable_slot(k.slot);
    return d == nullptr ? EntrySlot() : d->keys.find_slot(k.key, k.hash);
  }
  // Finds the entry, or the position for insert_at(), in one probe.
  [[nodiscard, gnu::always_inline]] EntrySlot find_or_prepare(const KeyRef& k, EntryInsertPoint* room) {
    return slot_for_insert(k.slot).keys.find_or_prepare(k.key, k.hash, room);
  }
  void insert_at(const KeyRef& k, const EntryInsertPoint& room, Entry* e) {
    SlotDict& d = *mutable_slot(k.slot);
    e->set_walk_bits(d.walk_bits);
    const bool has_deadline = e->expire_ms() != kNoExpiry;
    d.keys.insert_at(room, e, has_deadline);
    keys_++;
    if (has_deadline) expires_++;
    const size_t charge = kKeyCharge + k.key.size + value_charge(*e);
    if (!clustered_) return book(d, k.slot, charge);
    inserted(KeyIndex::kAll, k.slot);
    if (has_deadline) inserted(KeyIndex::kExpiring, k.slot);
    book(d, k.slot, charge + (d.keys.size() == 1 ? kSlotCharge : 0));
  }
  // Removes and returns the entry at a position from find_slot().
  Entry* erase_at(const KeyRef& k, const EntrySlot& at) {
    Entry* e = at.get();
    SlotDict* d = mutable_slot(k.slot);
    DCHECK(at.is_marked() == (e->expire_ms() != kNoExpiry));
    if (at.is_marked()) mark_expiring(k.slot, at, false);
    d->keys.erase_slot(at);
    keys_--;
    if (clustered_) erased(KeyIndex::kAll, k.slot, *d);
    const size_t slot_charge = clustered_ && d->keys.empty() ? kSlotCharge : 0;
    book(*d, k.slot, 0 - (kKeyCharge + k.key.size + value_charge(*e) + slot_charge));
    return e;
  }
  // A decrease wraps around.
  [[gnu::always_inline]] void book(SlotDict& d, int s, size_t change) {
    d.charge += change;
    key_charge_ += change;
    if (clustered_ && hidden(s)) [[unlikely]]
      hidden_charge_ += change;
  }
  // The charge of a value in the slot has changed.
  [[gnu::always_inline]] void rebook(int s, size_t before, size_t after) {
    if (before != after) book(*mutable_slot(s), s, after - before);
  }

  [[nodiscard]] size_t& hidden_count(KeyIndex i) {
    return i == KeyIndex::kAll ? hidden_keys_ : hidden_expires_;
  }
  void inserted(KeyIndex i, int s) {
    if (hidden(s)) [[unlikely]] {
      hidden_count(i)++;
    } else {
      slots_.list(i, s);
    }
  }
  void erased(KeyIndex i, int s, SlotDict& d) {
    if (hidden(s)) [[unlikely]] {
      hidden_count(i)--;
    } else if (d.size(i) == 0) {
      slots_.unlist(i, s);
    }
  }

  int id_;
  bool clustered_, is_protected_ = false;
  size_t keys_ = 0, expires_ = 0, dated_hashes_ = 0;
  size_t hidden_keys_ = 0, hidden_expires_ = 0;  // included in keys_ and expires_
  size_t key_charge_ = 0, hidden_charge_ = 0;    // the first includes the second
  size_t limit_ = 0;
  HashDeadlines hash_deadlines_;
  std::unique_ptr<dict::Usage> usage_ = std::make_unique<dict::Usage>();  // outlives the dicts
  std::unique_ptr<SlotDict> single_;
  SlotDirectory slots_;
  std::vector<uint64_t> hidden_;  // a bit for every slot that is hidden; empty until one is
  std::array<size_t, kMaxTypes> collections_ = {};
  std::unique_ptr<ValueIndex> value_index_;

 public:
  static constexpr int kSlotBits = SlotDirectory::kSlotBits;
  static constexpr int kSlots = SlotDirectory::kSlots;
};

}  // namespace kvasir
