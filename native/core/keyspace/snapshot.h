// Point-in-time views of the keyspace, without fork. docs/internals/snapshots.md has the overview.
//
// A walk delivers every key that existed when it started, exactly once, with the value and deadline of that
// moment. It scans the dicts in slices between loop iterations. Before a write edits a value that a walk
// has not reached, Keyspace hands the entry over to that walk. Writes that leave the old value intact or can
// be undone copy nothing (deferred_keys.h).
//
// A walk takes one of the walk bits of each dict that it covers, until it has scanned that dict:
//
//   Bit k of an entry differs from bit k of its dict exactly if the scan that owns the bit has yet to
//   deliver the entry.
//
// Starting a scan flips the dict's bit, delivering an entry flips the entry's, and a new entry gets the
// dict's bits. Dict::scan() misses no entry however the dict is resized; the bit filters out repeats. Bits
// belong to a dict, so any number of walks over different slots can run at once.
//
// A large collection is opened (types/collection_walk.h) instead of delivered whole, and then delivered in
// pieces. So is nearly every unpacked collection that a write hands over. If its key is deleted meanwhile,
// the value is retained until the last walk is done with it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/memory/snapshot_memory.h"
#include "keyspace/database.h"
#include "keyspace/deferred_keys.h"
#include "keyspace/retained_data.h"
#include "keyspace/snapshot_target.h"

namespace kvasir {

class Snapshots;
class SnapshotWalk;

// Identifies the dict of one slot. Walks refer to dicts, not databases, so SWAPDB and FLUSHDB do not disturb
// them.
struct DictRef {
  SlotDict* dict;
  int slot;
  std::shared_ptr<FlushedDatabase> flushed;  // owns the dicts after a flush
};

// The progress of one walk through one dict.
struct DictScan : DictRef {
  SnapshotWalk* walk;  // nullptr: abandoned; the scan only resets the entries' bits
  int db;              // the database's number when the walk started
  unsigned bit;
  uint64_t cursor;
};

// Destroying a walk before step() has returned false abandons it. It should live while its consumer is
// behind, because only a walk can be given up.
class SnapshotWalk {
 public:
  ~SnapshotWalk();
  SnapshotWalk(const SnapshotWalk&) = delete;
  SnapshotWalk& operator=(const SnapshotWalk&) = delete;

  // Takes one step, then goes on until mono_us() reaches `until_us`, the target is full or the walk is
  // waiting(). Returns false when everything has been delivered, the target has refused an entry, or there is
  // an error().
  bool step(uint64_t until_us);
  // The last step ended at data that the spill thread is reading.
  [[nodiscard]] bool waiting() const { return waiting_; }
  // Whether the target has every key that was written, and no key only in part.
  [[nodiscard]] bool has_caught_up() const {
    return open_.empty() && !deferred_->has_removed() && !deferred_->has_changed();
  }
  // Works towards that, and delivers nothing else. Precondition: there is no error().
  void catch_up(uint64_t until_us);
  [[nodiscard]] bool refused() const { return refused_; }
  // Not 0 if the snapshot is incomplete: the errno of a failed read from a spill file, or why it was given
  // up, which is ENOMEM at the ceiling and ENOSPC if the tier's file is full.
  [[nodiscard]] int error() const { return error_; }
  [[nodiscard]] bool is_given_up() const { return is_given_up_; }
  // Keys at the start, and keys delivered or opened so far.
  [[nodiscard]] size_t keys() const { return keys_; }
  [[nodiscard]] size_t delivered() const { return delivered_; }
  // Returns the pause, in microseconds, that rdb-key-save-delay asks for after the keys scanned since the
  // last call. A setting of -n means one microsecond per n keys.
  uint64_t take_delay_us(int64_t key_delay);

 private:
  friend class Snapshots;
  struct OpenCollection : DictRef {
    const void* value;
    std::unique_ptr<CollectionSink> sink;
    std::unique_ptr<CollectionWalk> walk;
    SnapshotCharge overhead;
  };
  enum class Cause : uint8_t { kScan, kWrite };
  using OpenList = std::list<OpenCollection>;

  SnapshotWalk(Snapshots* owner, SnapshotTarget* target);
  void deliver(const DictScan& scan, Entry* e, Cause cause);
  void deliver(const DictRef& home, int db, Entry* e, const KeyHistory* history, Cause cause);
  void deliver_removed();
  bool try_open(const DictRef& home, int db, Entry* e, Cause cause);
  void give_up(int error);
  [[nodiscard]] bool defers() const { return error_ == 0 && !refused_ && target_.may_defer(); }
  void advance(uint64_t until_us);
  void step_scan(uint64_t until_us);
  void step_collection(OpenList::iterator open, uint64_t until_us);
  void close(OpenList::iterator open);
  [[nodiscard]] bool done() const { return scans_.empty() && open_.empty() && !deferred_->has_removed(); }
  [[nodiscard]] bool holds_flushed() const;

  Snapshots& owner_;
  SnapshotTarget& target_;
  // In scans_ and open_, the elements that refer to a flushed database come first.
  std::list<DictScan> scans_;
  OpenList open_;
  std::unordered_map<const void*, OpenCollection*> open_by_value_;
  std::unique_ptr<DeferredKeys> deferred_;
  bool refused_ = false, waiting_ = false, is_given_up_ = false;
  int error_ = 0;
  size_t keys_ = 0, delivered_ = 0, scanned_ = 0;
};

class Snapshots {
 public:
  // Walks that can cover the same slot at once.
  static constexpr unsigned kMost = Entry::kWalkBits;

  Snapshots() = default;
  ~Snapshots();
  Snapshots(const Snapshots&) = delete;
  Snapshots& operator=(const Snapshots&) = delete;

  // Starts a walk over the slots that `wanted` selects (all if it is empty) and calls the target's begin();
  // the caller calls end(). The target must outlive the walk and must not access the keyspace's entries.
  // Returns nullptr if kMost walks cover one of the slots.
  std::unique_ptr<SnapshotWalk> start(std::vector<std::unique_ptr<Database>>& dbs, SnapshotTarget* target,
                                      const std::function<bool(int slot)>& wanted = {});

  // Whether Keyspace has to report its changes.
  [[nodiscard]] bool active() const { return active_; }
  // Called before an undelivered entry is edited, or moves to another key.
  [[gnu::noinline]] static void hand_over(const SlotDict& dict, Entry* e);
  // Called instead before its deadline changes, or with `undo` as UndoLog::record().
  [[gnu::noinline]] static void before_undoable_change(const SlotDict& dict, Entry* e,
                                                       const Undo* undo = nullptr, size_t max_bytes = 0);
  // Called instead before it is deleted or replaced. Returns true if walks have taken it over. Its walk bits
  // then hold their number.
  [[gnu::noinline]] bool adopt(const SlotDict& dict, Entry* e);
  // Called after an entry was added. Its value may be an open collection that has moved from another key or
  // database, and the walks must learn its new place.
  void added(SlotDict* dict, int slot, const Entry& e);
  // Called before an entry or a database is destroyed. Returns true if walks need it and have taken it over.
  bool retain(Entry* e);
  bool retain(Database::Contents* contents);

  // Does the work that must not wait for a slow consumer, until `until_us`: serializes flushed databases,
  // brings memory back within the budget and cleans up after abandoned walks. Returns true if there is more
  // that does not wait for the spill thread.
  bool maintain(uint64_t until_us);
  // Fails the walks that keep values, if those have taken the process to its ceiling.
  void enforce_ceiling();
  // Whether that has happened since the last call.
  bool take_reached_ceiling() { return std::exchange(reached_ceiling_, false); }
  // Delivers removed keys until the tier's file has a free region, or none is left.
  void free_tier_region();
  // If flushed keys have at least so many cold bytes, gives up the walks that hold them, which
  // frees those bytes soon, and returns true.
  bool give_up_cold_values(size_t min_cold_bytes);
  // Makes memory().exempt() more exact. Returns false if it is exact already. A step can take as long as
  // reading one whole collection, so call it only when keys would otherwise be evicted.
  bool measure_retained();

  [[nodiscard]] SnapshotMemory& memory() const { return *memory_; }
  // The walks that have ever been given up.
  [[nodiscard]] uint64_t given_up() const { return given_up_; }
  // Bytes of all the entries that adopt() and retain() have ever taken.
  [[nodiscard]] uint64_t total_retained_bytes() const { return total_retained_bytes_; }

  // The scan opens a collection (delivers it in pieces) if its CollectionOps::walk_effort is at least this.
  size_t open_from = 2048;
  // Whether the process has no memory to spare. May be empty.
  std::function<bool()> is_at_ceiling;

 private:
  friend class SnapshotWalk;
  struct Retained {
    Retained(Entry* e, SnapshotMemory* memory) : entry(e), size(memory, SnapshotCharge::Account::kRetained) {}
    Entry* entry;
    RetainedSize size;
  };

  // The scan's walk treats a duplicate of the entry, which takes `bytes`, as a removed key.
  void adopt_duplicate(const DictScan& scan, const Entry& e, size_t bytes);
  // So many walks have queued the entry as removed. Returns false if that is none.
  bool take_over(Entry* e, uint8_t owners, size_t bytes);
  bool retain_open(Entry* e);
  bool retain_behind_duplicates(Entry* e);
  // A walk is done with an adopted entry.
  void release(const DeferredKeys::Removed& removed);
  // Frees one of the keys that ended walks have left.
  void discard_deferred_key();
  // Returns a walk bit of the dict that no scan owns, or kMost.
  unsigned find_free_bit(const SlotDict& dict);
  // Continues the oldest abandoned scan.
  void sweep(uint64_t until_us);
  bool maintain_once(uint64_t until_us);
  bool measure_flushed();
  void release_if_unused(const void* value);
  void update_active() { active_ = !walks_.empty() || !abandoned_.empty() || !discarded_.empty(); }

  bool active_ = false, reached_ceiling_ = false;
  size_t used_at_start_ = 0;  // of the oldest walk
  // The copy of the largest value that was serialized whole, but no more than the walks have held since.
  size_t largest_copy_ = 0;
  std::vector<SnapshotWalk*> walks_;
  std::list<DictScan> abandoned_;
  std::vector<std::unique_ptr<DeferredKeys>> discarded_;
  std::unordered_map<const void*, Retained> retained_;  // by the value's address
  std::unordered_set<RetainedSize*> sampled_;           // the sizes in retained_ that are not exact
  std::vector<std::weak_ptr<FlushedDatabase>> flushed_;
  uint64_t total_retained_bytes_ = 0, given_up_ = 0;
  std::shared_ptr<SnapshotMemory> memory_ = std::make_shared<SnapshotMemory>();
  SnapshotCharge adopted_{memory_.get(), SnapshotCharge::Account::kRetained};
};

}  // namespace kvasir
