#include "keyspace/snapshot.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/strings/string_pin.h"
#include "base/system/clock.h"
#include "dict/scan_ahead.h"
#include "keyspace/lazyfree.h"
#include "keyspace/string_prefetch.h"
#include "keyspace/tier/cold_values.h"
#include "keyspace/value.h"

namespace kvasir {

namespace {

constexpr unsigned kChainsPerClockCheck = 16;
// One turn can write thousands of keys, so a write serializes a collection only below both of these sizes,
// where that costs about as much as opening it.
constexpr size_t kWriteOpensFromEffort = 32, kWriteOpensFromBytes = 4096;
// A copy of a smaller key takes little more memory than its history, and can be spilled.
constexpr size_t kMinBytesWithHistory = 192;
// The approximate size of an open collection's walk, sink and index entries.
constexpr size_t kOpenCollectionBytes = 512;
// How long maintain() serializes before it checks the spill queue again.
constexpr uint64_t kMaintainStepUs = 500;

bool is_due(const DictScan& scan, const Entry& e) {
  return ((e.walk_bits() ^ scan.dict->walk_bits) & (1U << scan.bit)) != 0;
}

void flip_walk_bit(const DictScan& scan, Entry* e) {
  e->set_walk_bits(static_cast<uint8_t>(e->walk_bits() ^ (1U << scan.bit)));
}

// If the scan has yet to deliver the entry, marks the entry as delivered and returns true.
bool claim_entry(const DictScan& scan, Entry* e) {
  if (!is_due(scan, *e)) return false;
  flip_walk_bit(scan, e);
  return true;
}

// However large it is, so that one key can take a whole slice.
bool is_delivered_whole(const Entry& e) {
  return e.type() != Type::kString && value_ops(e.type())->open_walk == nullptr;
}

bool is_cheap_to_copy(const Entry& e) {
  if (e.type() == Type::kString) return e.string_size() < kMinBytesWithHistory;
  return value_free_effort(e) <= 1 && value_bytes(e, 1) < kMinBytesWithHistory;
}

// Visits undelivered entries until `until_us` or until pause() returns true. At the end of the dict, frees
// the scan's walk bit and returns true.
template <class Visit, class Pause>
bool scan_dict(DictScan& scan, uint64_t until_us, const Visit& visit, const Pause& pause) {
  ScanAhead<EntryDict> ahead(&scan.dict->keys, scan.cursor);
  std::vector<Entry*> chain;
  const bool may_be_slow = MemoryAccount::current().has_slow_strings();
  for (unsigned n = 1;; n++) {
    const uint64_t chain_cursor = scan.cursor;
    // The cache misses of a chain's values overlap if all are prefetched before the first is copied.
    scan.cursor = ahead.step([&](Entry* e) {
      if (claim_entry(scan, e)) prefetch_string(*chain.emplace_back(e));
    });
    for (size_t i = 0; i < chain.size(); i++) {
      visit(chain[i]);
      if (!is_delivered_whole(*chain[i]) || mono_us() < until_us) continue;
      // The next slice meets the rest of the chain again.
      while (++i < chain.size()) flip_walk_bit(scan, chain[i]);
      scan.cursor = chain_cursor;
      return false;
    }
    chain.clear();
    if (scan.cursor == 0) break;
    if (pause() || ((may_be_slow || n % kChainsPerClockCheck == 0) && mono_us() >= until_us)) return false;
  }
  scan.dict->scans[scan.bit] = nullptr;
  return true;
}

bool belongs_to(const DictRef& ref, const Database::Contents& contents) {
  const SlotDict* const dict = contents.slots.empty() ? contents.single.get() : contents.slots.find(ref.slot);
  return dict != nullptr && ref.dict == dict;
}

template <class List>
bool starts_with_flushed(const List& refs) {
  return !refs.empty() && refs.front().flushed != nullptr;
}

}  // namespace

// ------------------------------------------------------------------ one walk

SnapshotWalk::SnapshotWalk(Snapshots* owner, SnapshotTarget* target)
    : owner_(*owner), target_(*target), deferred_(std::make_unique<DeferredKeys>(&owner->memory())) {}

SnapshotWalk::~SnapshotWalk() {
  if (deferred_->has_changed() || deferred_->has_removed()) owner_.discarded_.push_back(std::move(deferred_));
  while (!open_.empty()) close(open_.begin());
  // No walk will start on a flushed dict, so its bits need no reset.
  while (starts_with_flushed(scans_)) scans_.pop_front();
  for (DictScan& scan : scans_) scan.walk = nullptr;
  owner_.abandoned_.splice(owner_.abandoned_.end(), scans_);
  std::erase(owner_.walks_, this);
  owner_.update_active();
}

bool SnapshotWalk::step(uint64_t until_us) {
  while (!done()) {
    advance(until_us);
    if (waiting_ || target_.full() || mono_us() >= until_us) break;
  }
  return !done() && !refused_ && error_ == 0;
}

void SnapshotWalk::catch_up(uint64_t until_us) {
  waiting_ = false;
  if (!open_.empty()) return step_collection(open_.begin(), until_us);
  if (deferred_->has_removed()) return deliver_removed();
  if (!deferred_->has_changed()) return;
  const auto [scan, key] = deferred_->any_changed();
  Entry* const e = scan->dict->keys.find(key, hash_bytes(key));
  CHECK(e != nullptr && is_due(*scan, *e));
  claim_entry(*scan, e);
  deliver(*scan, e, Cause::kScan);
}

void SnapshotWalk::give_up(int error) {
  if (error_ != 0) return;
  error_ = error;
  is_given_up_ = true;
  owner_.given_up_++;
}

uint64_t SnapshotWalk::take_delay_us(int64_t key_delay) {
  const auto keys = static_cast<int64_t>(std::exchange(scanned_, 0));
  return static_cast<uint64_t>(key_delay >= 0 ? keys * key_delay : keys / -key_delay);
}

bool SnapshotWalk::holds_flushed() const { return starts_with_flushed(open_) || starts_with_flushed(scans_); }

void SnapshotWalk::advance(uint64_t until_us) {
  waiting_ = false;
  // A flushed database stays exempt from maxmemory while it is being freed, so its size must be known by
  // then. Finish measuring before the walk goes on and releases the database.
  if (holds_flushed() && owner_.measure_flushed()) return;
  if (open_.empty() && deferred_->has_removed() && !holds_flushed()) {
    deliver_removed();
  } else if (open_.empty() || (starts_with_flushed(scans_) && !starts_with_flushed(open_))) {
    step_scan(until_us);
  } else {
    step_collection(open_.begin(), until_us);
  }
}

void SnapshotWalk::step_scan(uint64_t until_us) {
  DictScan& scan = scans_.front();
  const size_t were_open = open_.size();
  const auto visit = [&](Entry* e) {
    scanned_++;
    if (e->is_cold() && target_.wants_values()) TierFile::current()->read_ahead(e->cold_ref());
    deliver(scan, e, Cause::kScan);
  };
  const auto pause = [&] { return open_.size() > were_open || (scan.flushed == nullptr && target_.full()); };
  if (scan_dict(scan, until_us, visit, pause)) scans_.pop_front();
}

void SnapshotWalk::deliver(const DictScan& scan, Entry* e, Cause cause) {
  if (cause == Cause::kWrite) owner_.enforce_ceiling();
  const KeyHistory::Ptr history =
      deferred_->has_changed() ? deferred_->take_history(&scan, e->key()) : nullptr;
  deliver(scan, scan.db, e, history.get(), cause);
}

void SnapshotWalk::deliver(const DictRef& home, int db, Entry* e, const KeyHistory* history, Cause cause) {
  delivered_++;
  if (error_ != 0 || refused_) return;
  const KeyHistory::OldEntry old =
      history == nullptr ? KeyHistory::OldEntry(nullptr, nullptr) : history->restore(e);
  if (old != nullptr) e = old.get();
  const bool outlives_call = home.dict != nullptr && (history == nullptr || history->undo_bytes() == 0);
  if (e->is_cold() && target_.wants_values()) [[unlikely]] {
    refused_ = !target_.entry(db, home.slot, *resident_copy(*e));
  } else if (!outlives_call || !try_open(home, db, e, cause)) {
    const size_t before = owner_.memory().copies();
    refused_ = !target_.entry(db, home.slot, *e);
    owner_.largest_copy_ = std::max(owner_.largest_copy_ + before, owner_.memory().copies()) - before;
  }
}

void SnapshotWalk::deliver_removed() {
  deferred_->read_ahead();
  const DeferredKeys::Removed removed = deferred_->pop_removed();
  if (removed.db != DeferredKeys::kOnlyKept)
    deliver({nullptr, removed.slot, nullptr}, removed.db, removed.entry, removed.history.get(), Cause::kScan);
  owner_.release(removed);
}

bool SnapshotWalk::try_open(const DictRef& home, int db, Entry* e, Cause cause) {
  if (!target_.wants_values()) return false;
  std::unique_ptr<CollectionWalk> walk =
      cause == Cause::kScan
          ? value_open_walk(*e, owner_.open_from)
          : value_open_walk(*e, std::min(owner_.open_from, kWriteOpensFromEffort), kWriteOpensFromBytes);
  if (walk == nullptr) return false;
  std::unique_ptr<CollectionSink> sink = target_.open(db, home.slot, *e, walk->left());
  if (sink == nullptr) return false;
  walk->deliver_to(sink.get());
  walk->charge_to(&owner_.memory());
  SnapshotCharge overhead(&owner_.memory(), SnapshotCharge::Account::kBuffers, kOpenCollectionBytes);
  const auto open = open_.insert(
      home.flushed != nullptr ? open_.begin() : open_.end(),
      OpenCollection{home, e->collection().data, std::move(sink), std::move(walk), std::move(overhead)});
  open_by_value_[open->value] = &*open;
  return true;
}

void SnapshotWalk::step_collection(OpenList::iterator open, uint64_t until_us) {
  const bool more = open->walk->step(until_us);
  waiting_ = more && open->walk->waiting();
  if (more) return;
  if (open->walk->error() != 0) {
    error_ = open->walk->error();
  } else {
    open->sink->end();
  }
  close(open);
}

void SnapshotWalk::close(OpenList::iterator open) {
  const void* const value = open->value;
  // A walk can outlive its value after a change of encoding, so another value may have the address by now.
  const auto indexed = open_by_value_.find(value);
  if (indexed != open_by_value_.end() && indexed->second == &*open) open_by_value_.erase(indexed);
  open_.erase(open);
  owner_.release_if_unused(value);
}

// ------------------------------------------------------------------ all walks

Snapshots::~Snapshots() {
  while (!discarded_.empty()) discard_deferred_key();
}

std::unique_ptr<SnapshotWalk> Snapshots::start(std::vector<std::unique_ptr<Database>>& dbs,
                                               SnapshotTarget* target,
                                               const std::function<bool(int slot)>& wanted) {
  std::unique_ptr<SnapshotWalk> walk(new SnapshotWalk(this, target));
  if (walks_.empty()) used_at_start_ = used_memory();
  walks_.push_back(walk.get());
  update_active();
  std::vector<SnapshotTarget::Size> sizes(dbs.size());
  for (const auto& db : dbs) {
    if (!target->wants_database(db->id())) continue;
    SnapshotTarget::Size& size = sizes[static_cast<size_t>(db->id())];
    // Includes the hidden slots of an import.
    for (int slot = db->next_with_dict(0); slot < Database::kSlots; slot = db->next_with_dict(slot + 1)) {
      SlotDict* const dict = db->mutable_slot(slot);
      if (dict->keys.empty() || (wanted && !wanted(slot))) continue;
      const unsigned bit = find_free_bit(*dict);
      if (bit == kMost) return nullptr;
      walk->scans_.push_back({{dict, slot, nullptr}, walk.get(), db->id(), bit, 0});
      dict->scans[bit] = &walk->scans_.back();
      dict->walk_bits ^= 1U << bit;
      size.keys += dict->keys.size();
      size.expires += dict->keys.marked();
    }
    walk->keys_ += size.keys;
  }
  target->begin(sizes);
  return walk;
}

unsigned Snapshots::find_free_bit(const SlotDict& dict) {
  for (;;) {
    const auto bit = std::find(dict.scans.begin(), dict.scans.end(), nullptr) - dict.scans.begin();
    if (bit < kMost || abandoned_.empty()) return static_cast<unsigned>(bit);
    // Abandoned scans that maintain() has not finished still own walk bits, so finish one now.
    sweep(UINT64_MAX);
  }
}

void Snapshots::hand_over(const SlotDict& dict, Entry* e) {
  for (const DictScan* scan : dict.scans) {
    if (scan == nullptr || !claim_entry(*scan, e) || scan->walk == nullptr) continue;
    const size_t bytes = scan->walk->defers() ? value_cheap_duplicate_bytes(*e) : 0;
    bytes != 0 ? scan->walk->owner_.adopt_duplicate(*scan, *e, bytes)
               : scan->walk->deliver(*scan, e, SnapshotWalk::Cause::kWrite);
  }
}

void Snapshots::adopt_duplicate(const DictScan& scan, const Entry& e, size_t bytes) {
  enforce_ceiling();
  Entry* const duplicate = value_duplicate(e, e.key(), e.expire_ms());
  duplicate->set_lru(e.lru());
  duplicate->set_walk_bits(1);
  DeferredKeys& deferred = *scan.walk->deferred_;
  deferred.push_removed({duplicate, deferred.take_history(&scan, e.key()), bytes, scan.db, scan.slot});
  adopted_.add(bytes);
}

void Snapshots::before_undoable_change(const SlotDict& dict, Entry* e, const Undo* undo, size_t max_bytes) {
  if (is_cheap_to_copy(*e)) return hand_over(dict, e);
  for (const DictScan* scan : dict.scans) {
    if (scan == nullptr || scan->walk == nullptr || !is_due(*scan, *e)) continue;
    SnapshotWalk& walk = *scan->walk;
    if (walk.defers()) {
      KeyHistory& history = walk.deferred_->history_of(*scan, *e);
      if (undo == nullptr) continue;
      if (history.undo_bytes() + undo->bytes <= max_bytes) {
        history.add(*undo, &walk.owner_.memory());
        continue;
      }
    }
    claim_entry(*scan, e);
    walk.deliver(*scan, e, SnapshotWalk::Cause::kWrite);
  }
}

bool Snapshots::adopt(const SlotDict& dict, Entry* e) {
  enforce_ceiling();
  // An open collection is kept by retain().
  const bool is_opened = value_is_worth_opening(*e, open_from);
  size_t bytes = 0;
  uint8_t owners = 0;
  for (const DictScan* scan : dict.scans) {
    if (scan == nullptr || !claim_entry(*scan, e) || scan->walk == nullptr) continue;
    if (is_opened || !scan->walk->defers()) {
      scan->walk->deliver(*scan, e, SnapshotWalk::Cause::kWrite);
      continue;
    }
    if (owners++ == 0) bytes = value_bytes(*e, SIZE_MAX);
    DeferredKeys& deferred = *scan->walk->deferred_;
    deferred.push_removed({e, deferred.take_history(scan, e->key()), bytes, scan->db, scan->slot});
  }
  return take_over(e, owners, bytes);
}

bool Snapshots::take_over(Entry* e, uint8_t owners, size_t bytes) {
  if (owners == 0) return false;
  e->set_walk_bits(owners);
  adopted_.add(bytes);
  total_retained_bytes_ += bytes;
  if (e->is_cold()) TierFile::current()->removed_bytes += e->cold_bytes();
  return true;
}

void Snapshots::release(const DeferredKeys::Removed& removed) {
  Entry* const e = removed.entry;
  e->set_walk_bits(e->walk_bits() - 1);
  if (e->walk_bits() != 0) return;
  adopted_.subtract(removed.bytes);
  if (e->is_cold()) TierFile::current()->removed_bytes -= e->cold_bytes();
  // It is no more work than serializing, and the memory stops being exempt exactly when it is free.
  if (!retain_open(e)) value_destroy(e);
}

void Snapshots::discard_deferred_key() {
  DeferredKeys& deferred = *discarded_.back();
  if (deferred.has_removed()) {
    release(deferred.pop_removed());
  } else if (deferred.has_changed()) {
    const auto [scan, key] = deferred.any_changed();
    deferred.take_history(scan, key);
  } else {
    discarded_.pop_back();
    update_active();
  }
}

void Snapshots::added(SlotDict* dict, int slot, const Entry& e) {
  if (!value_walked(e)) return;
  for (SnapshotWalk* walk : walks_) {
    const auto open = walk->open_by_value_.find(e.pointer<const void>());
    if (open == walk->open_by_value_.end()) continue;
    open->second->dict = dict;
    open->second->slot = slot;
  }
}

bool Snapshots::retain(Entry* e) { return retain_open(e) || retain_behind_duplicates(e); }

// A duplicate is charged only for what it does not share, so its original stays exempt from maxmemory until
// the duplicate has gone.
bool Snapshots::retain_behind_duplicates(Entry* e) {
  if (value_cheap_duplicate_bytes(*e) == 0) return false;
  const size_t bytes = value_bytes(*e, SIZE_MAX);
  uint8_t owners = 0;
  for (SnapshotWalk* walk : walks_) {
    if (owners == kMost || !walk->deferred_->has_removed()) continue;
    walk->deferred_->push_removed({e, nullptr, bytes, DeferredKeys::kOnlyKept, 0});
    owners++;
  }
  return take_over(e, owners, bytes);
}

bool Snapshots::retain_open(Entry* e) {
  if (!value_walked(*e)) return false;
  RetainedSize& size = retained_.try_emplace(e->collection().data, e, &memory()).first->second.size;
  size.add(*e);
  if (!size.is_exact()) sampled_.insert(&size);
  total_retained_bytes_ += size.bytes();
  return true;
}

void Snapshots::release_if_unused(const void* value) {
  const auto found = retained_.find(value);
  if (found == retained_.end() || value_walked(*found->second.entry)) return;
  lazyfree_entry(found->second.entry);
  sampled_.erase(&found->second.size);
  retained_.erase(found);
}

bool Snapshots::retain(Database::Contents* contents) {
  abandoned_.remove_if([&](const DictScan& scan) { return belongs_to(scan, *contents); });
  update_active();
  std::shared_ptr<FlushedDatabase> flushed;
  const auto move_to_front = [&](auto& refs) {
    for (auto next = refs.begin(); next != refs.end();) {
      const auto ref = next++;
      if (!belongs_to(*ref, *contents)) continue;
      if (flushed == nullptr) {
        flushed = std::make_shared<FlushedDatabase>(std::move(*contents), &memory());
        contents = &flushed->contents;
        flushed_.push_back(flushed);
      }
      ref->flushed = flushed;
      refs.splice(refs.begin(), refs, ref);
    }
  };
  for (SnapshotWalk* walk : walks_) {
    move_to_front(walk->scans_);
    move_to_front(walk->open_);
  }
  return flushed != nullptr;
}

void Snapshots::enforce_ceiling() {
  // Below either amount, giving up would not help: the snapshots hold little, or the process has not grown.
  // The next try would need the largest copy too.
  largest_copy_ = std::min(largest_copy_, memory().copies());
  const size_t allowance = memory().allowance() + largest_copy_;
  if (memory().copies() + memory().exempt() <= allowance ||
      used_memory() + memory().copies() <= used_at_start_ + allowance)
    return;
  if (!is_at_ceiling || !is_at_ceiling()) return;
  for (SnapshotWalk* walk : walks_) {
    if (walk->error_ != 0 || !walk->target_.may_fail()) continue;
    walk->give_up(ENOMEM);
    reached_ceiling_ = true;
  }
}

void Snapshots::free_tier_region() {
  const TierFile& tier = *TierFile::current();
  while (!tier.has_free_region() && !discarded_.empty()) discard_deferred_key();
  for (SnapshotWalk* walk : walks_) {
    while (!tier.has_free_region() && walk->deferred_->has_removed()) {
      enforce_ceiling();
      walk->deliver_removed();
    }
  }
}

bool Snapshots::give_up_cold_values(size_t min_cold_bytes) {
  for (size_t cold_bytes = 0; cold_bytes < min_cold_bytes;) {
    const bool was_incomplete = measure_flushed();
    cold_bytes = 0;
    for (const auto& db : flushed_) cold_bytes += db.lock()->cold_bytes;
    if (!was_incomplete && cold_bytes < min_cold_bytes) return false;
  }
  bool any = false;
  for (SnapshotWalk* walk : walks_) {
    if (!walk->holds_flushed() || !walk->target_.may_fail()) continue;
    walk->give_up(ENOSPC);
    any = true;
    while (starts_with_flushed(walk->open_)) walk->close(walk->open_.begin());
    for (; starts_with_flushed(walk->scans_); walk->scans_.pop_front())
      walk->scans_.front().dict->scans[walk->scans_.front().bit] = nullptr;
  }
  return any;
}

bool Snapshots::measure_flushed() {
  std::erase_if(flushed_, [](const auto& db) { return db.expired(); });
  return std::ranges::any_of(flushed_, [](const auto& db) { return db.lock()->measure(); });
}

bool Snapshots::measure_retained() {
  return measure_flushed() ||
         std::ranges::any_of(flushed_, [](const auto& db) { return db.lock()->size.refine(); }) ||
         (!sampled_.empty() && sampled_.extract(sampled_.begin()).value()->refine());
}

void Snapshots::sweep(uint64_t until_us) {
  if (scan_dict(abandoned_.front(), until_us, [](Entry*) {}, [] { return false; })) abandoned_.pop_front();
  update_active();
}

bool Snapshots::maintain(uint64_t until_us) {
  while (maintain_once(std::min(until_us, mono_us() + kMaintainStepUs))) {
    if (mono_us() >= until_us) return true;
  }
  return false;
}

bool Snapshots::maintain_once(uint64_t until_us) {
  if (!discarded_.empty()) {
    discard_deferred_key();
    return true;
  }
  // The ceiling needs their size even while they cannot be serialized.
  if (!memory().has_queue_room() && measure_flushed()) return true;
  const bool over_budget = memory().should_spill();
  if (over_budget && StringPin::spill_orphan(&memory())) return true;
  for (SnapshotWalk* walk : walks_) {
    if (!walk->holds_flushed() || !memory().has_queue_room()) continue;
    walk->advance(until_us);
    if (!walk->waiting()) return true;
  }
  const TierFile* const tier = TierFile::current();
  // Their values may then wait in memory, up to the ceiling.
  const bool blocks_tier = tier != nullptr && tier->needs_removed_room();
  for (SnapshotWalk* walk : walks_) {
    if ((!over_budget && !blocks_tier) || !walk->deferred_->has_removed()) continue;
    walk->deliver_removed();
    return true;
  }
  for (SnapshotWalk* walk : walks_) {
    if (!over_budget || walk->open_.empty()) continue;
    // Serializing frees memory, because serialized data can be spilled to disk. The newest open collection is
    // chosen, because the consumer needs it last.
    walk->step_collection(std::prev(walk->open_.end()), until_us);
    if (!walk->waiting()) return true;
  }
  if (abandoned_.empty()) return false;
  sweep(until_us);
  return true;
}

}  // namespace kvasir
