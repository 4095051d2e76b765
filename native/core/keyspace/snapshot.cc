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
constexpr size_t kWriteOpensFromEffort = 32, kWriteOpensFromBytes = 16 * 1024;
// The approximate size of an open collection's walk, sink and index entries.
constexpr size_t kOpenCollectionBytes = 512;
// How long maintain() serializes before it checks the spill queue again.
constexpr uint64_t kMaintainStepUs = 500;

// If the scan has yet to deliver the entry, marks the entry as delivered and returns true.
bool claim_entry(const DictScan& scan, Entry* e) {
  const auto due = static_cast<uint8_t>((e->walk_bits() ^ scan.dicts->walk_bits) & (1U << scan.bit));
  if (due != 0) e->set_walk_bits(e->walk_bits() ^ due);
  return due != 0;
}

// Visits undelivered entries until `until_us` or until pause() returns true. At the end of the dict, frees
// the scan's walk bit and returns true.
template <class Visit, class Pause>
bool scan_dict(DictScan& scan, uint64_t until_us, const Visit& visit, const Pause& pause) {
  ScanAhead<EntryDict> ahead(&scan.dicts->keys, scan.cursor);
  std::vector<Entry*> chain;
  // Any chain may wait for the disk.
  const bool may_be_slow = TierFile::current() != nullptr;
  for (unsigned n = 1;; n++) {
    // The cache misses of a chain's values overlap if all are prefetched before the first is copied.
    scan.cursor = ahead.step([&](Entry* e) {
      if (claim_entry(scan, e)) prefetch_string(*chain.emplace_back(e));
    });
    for (Entry* e : chain) visit(e);
    chain.clear();
    if (scan.cursor == 0) break;
    if (pause() || ((may_be_slow || n % kChainsPerClockCheck == 0) && mono_us() >= until_us)) return false;
  }
  scan.dicts->scans[scan.bit] = nullptr;
  return true;
}

bool belongs_to(const DictRef& ref, const Database::Contents& contents) {
  const SlotDicts* const dicts =
      contents.slots.empty() ? contents.single.get() : contents.slots[static_cast<size_t>(ref.slot)].get();
  return dicts != nullptr && ref.dicts == dicts;
}

template <class List>
bool starts_with_flushed(const List& refs) {
  return !refs.empty() && refs.front().flushed != nullptr;
}

}  // namespace

// ------------------------------------------------------------------ one walk

SnapshotWalk::~SnapshotWalk() {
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
  if (open_.empty() || (starts_with_flushed(scans_) && !starts_with_flushed(open_))) {
    step_scan(until_us);
  } else {
    step_open_collection(until_us);
  }
}

void SnapshotWalk::step_scan(uint64_t until_us) {
  DictScan& scan = scans_.front();
  const size_t were_open = open_.size();
  const auto visit = [&](Entry* e) {
    scanned_++;
    deliver(scan, e, Cause::kScan);
  };
  const auto pause = [&] { return open_.size() > were_open || (scan.flushed == nullptr && target_.full()); };
  if (scan_dict(scan, until_us, visit, pause)) scans_.pop_front();
}

void SnapshotWalk::deliver(const DictScan& scan, Entry* e, Cause cause) {
  delivered_++;
  if (cause == Cause::kWrite) owner_.enforce_ceiling();
  if (error_ != 0 || refused_) return;
  if (e->is_cold() && target_.wants_values()) [[unlikely]] {
    if (cause == Cause::kScan) TierFile::current()->read_ahead(e->cold_ref());
    refused_ = !target_.entry(scan.db, scan.slot, *resident_copy(*e));
  } else if (!try_open(scan, e, cause)) {
    refused_ = !target_.entry(scan.db, scan.slot, *e);
  }
}

bool SnapshotWalk::try_open(const DictScan& scan, Entry* e, Cause cause) {
  if (!target_.wants_values()) return false;
  std::unique_ptr<CollectionWalk> walk =
      cause == Cause::kScan
          ? value_open_walk(*e, owner_.open_from)
          : value_open_walk(*e, std::min(owner_.open_from, kWriteOpensFromEffort), kWriteOpensFromBytes);
  if (walk == nullptr) return false;
  std::unique_ptr<CollectionSink> sink = target_.open(scan.db, scan.slot, *e, walk->left());
  if (sink == nullptr) return false;
  walk->deliver_to(sink.get());
  walk->charge_to(&owner_.memory());
  const DictRef& home = scan;
  SnapshotCharge overhead(&owner_.memory(), SnapshotCharge::Account::kBuffers, kOpenCollectionBytes);
  const auto open = open_.insert(
      scan.flushed != nullptr ? open_.begin() : open_.end(),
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

std::unique_ptr<SnapshotWalk> Snapshots::start(std::vector<std::unique_ptr<Database>>& dbs,
                                               SnapshotTarget* target,
                                               const std::function<bool(int slot)>& wanted) {
  std::unique_ptr<SnapshotWalk> walk(new SnapshotWalk(this, target));
  if (walks_.empty()) peak_used_ = used_memory();
  walks_.push_back(walk.get());
  update_active();
  std::vector<SnapshotTarget::Size> sizes(dbs.size());
  for (const auto& db : dbs) {
    if (!target->wants_database(db->id())) continue;
    SnapshotTarget::Size& size = sizes[static_cast<size_t>(db->id())];
    // Includes the hidden slots of an import.
    for (int slot = 0; slot < db->slot_count(); slot++) {
      SlotDicts* const dicts = db->mutable_slot(slot);
      if (dicts == nullptr || dicts->keys.empty() || (wanted && !wanted(slot))) continue;
      const unsigned bit = find_free_bit(*dicts);
      if (bit == kMost) return nullptr;
      walk->scans_.push_back({{dicts, slot, nullptr}, walk.get(), db->id(), bit, 0});
      dicts->scans[bit] = &walk->scans_.back();
      dicts->walk_bits ^= 1U << bit;
      size.keys += dicts->keys.size();
      size.expires += dicts->expires.size();
    }
    walk->keys_ += size.keys;
  }
  target->begin(sizes);
  return walk;
}

unsigned Snapshots::find_free_bit(const SlotDicts& dicts) {
  for (;;) {
    const auto bit = std::find(dicts.scans.begin(), dicts.scans.end(), nullptr) - dicts.scans.begin();
    if (bit < kMost || abandoned_.empty()) return static_cast<unsigned>(bit);
    // Abandoned scans that maintain() has not finished still own walk bits, so finish one now.
    sweep(UINT64_MAX);
  }
}

void Snapshots::deliver_to_all(const SlotDicts& dicts, Entry* e) {
  for (const DictScan* scan : dicts.scans) {
    if (scan != nullptr && claim_entry(*scan, e) && scan->walk != nullptr)
      scan->walk->deliver(*scan, e, SnapshotWalk::Cause::kWrite);
  }
}

void Snapshots::added(SlotDicts* dicts, int slot, const Entry& e) {
  if (!value_walked(e)) return;
  for (SnapshotWalk* walk : walks_) {
    const auto open = walk->open_by_value_.find(e.pointer<const void>());
    if (open == walk->open_by_value_.end()) continue;
    open->second->dicts = dicts;
    open->second->slot = slot;
  }
}

bool Snapshots::retain(Entry* e) {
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
  if (memory().copies() + memory().exempt() <= memory().allowance() || !ceiling_for) return;
  const size_t used = used_memory();
  peak_used_ = std::max(peak_used_, used - std::min(used, memory().exempt()));
  if (used + memory().copies() <= std::max(ceiling_for(peak_used_), peak_used_ + memory().allowance()))
    return;
  for (SnapshotWalk* walk : walks_) {
    if (walk->error_ != 0 || walk->done() || !walk->target_.may_fail()) continue;
    walk->error_ = ENOMEM;
    reached_ceiling_ = true;
  }
}

bool Snapshots::give_up_flushed(size_t min_cold_bytes) {
  for (size_t cold_bytes = 0; cold_bytes < min_cold_bytes;) {
    const bool was_incomplete = measure_flushed();
    cold_bytes = 0;
    for (const auto& db : flushed_) cold_bytes += db.lock()->cold_bytes;
    if (!was_incomplete && cold_bytes < min_cold_bytes) return false;
  }
  bool any = false;
  for (SnapshotWalk* walk : walks_) {
    if (!walk->holds_flushed() || !walk->target_.may_fail()) continue;
    walk->error_ = ENOSPC;
    any = true;
    while (starts_with_flushed(walk->open_)) walk->close(walk->open_.begin());
    for (; starts_with_flushed(walk->scans_); walk->scans_.pop_front())
      walk->scans_.front().dicts->scans[walk->scans_.front().bit] = nullptr;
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
  if (scan_dict(
          abandoned_.front(), until_us, [](Entry*) {}, [] { return false; }))
    abandoned_.pop_front();
  update_active();
}

bool Snapshots::maintain(uint64_t until_us) {
  while (maintain_once(std::min(until_us, mono_us() + kMaintainStepUs))) {
    if (mono_us() >= until_us) return true;
  }
  return false;
}

bool Snapshots::maintain_once(uint64_t until_us) {
  // The ceiling needs their size even while they cannot be serialized.
  if (!memory().has_queue_room() && measure_flushed()) return true;
  const bool over_budget = memory().should_spill();
  if (over_budget && StringPin::spill_orphan(&memory())) return true;
  for (SnapshotWalk* walk : walks_) {
    if (!walk->holds_flushed() || !memory().has_queue_room()) continue;
    walk->advance(until_us);
    if (!walk->waiting()) return true;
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
