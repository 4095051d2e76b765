// The keys that were written before a snapshot walk (snapshot.h) reached them, but whose old values are still
// there, and so were not copied:
//
//   changed   The key is in its dict and undelivered. Its history has the old deadline, and undoes the edits.
//   removed   The key was deleted or replaced, and its entry is kept as it was.
#pragma once

#include <deque>
#include <memory>
#include <unordered_map>
#include <vector>

#include "base/memory/snapshot_memory.h"
#include "keyspace/database.h"
#include "types/undo.h"

namespace kvasir {

// The bytes of the key follow it.
class KeyHistory {
 public:
  struct Delete {
    void operator()(KeyHistory* history) const;
  };
  using Ptr = std::unique_ptr<KeyHistory, Delete>;
  using OldEntry = std::unique_ptr<Entry, void (*)(Entry*)>;

  static Ptr begin(const Entry& e);
  void add(const Undo& undo, SnapshotMemory* memory);
  // A temporary entry, as `e` was when the history began. If only the deadline has changed, it borrows the
  // value.
  [[nodiscard]] OldEntry restore(Entry* e) const;

  [[nodiscard]] Slice key() const { return {reinterpret_cast<const char*>(this + 1), key_size_}; }
  [[nodiscard]] size_t undo_bytes() const { return edits_ == nullptr ? 0 : edits_->charge.bytes(); }

 private:
  struct Edits {
    std::vector<Undo> undos;  // oldest first
    SnapshotCharge charge;
  };
  explicit KeyHistory(const Entry& e) : expire_ms_(e.expire_ms()), key_size_(e.key().size) {}

  int64_t expire_ms_;
  std::unique_ptr<Edits> edits_;
  size_t key_size_;
};

class DeferredKeys {
 public:
  // As Removed::db: the entry is not delivered, but only released in its turn.
  static constexpr int kOnlyKept = -1;
  struct Removed {
    Entry* entry;             // shared with other walks; see Snapshots::adopt()
    KeyHistory::Ptr history;  // may be nullptr
    size_t bytes;
    int db, slot;
  };
  struct Changed {
    const DictScan* scan;
    Slice key;
  };

  explicit DeferredKeys(SnapshotMemory* memory)
      : histories_(memory, SnapshotCharge::Account::kRetained),
        queue_(memory, SnapshotCharge::Account::kBuffers) {}
  ~DeferredKeys() { DCHECK(!has_changed() && !has_removed()); }
  DeferredKeys(const DeferredKeys&) = delete;
  DeferredKeys& operator=(const DeferredKeys&) = delete;

  [[nodiscard]] bool has_changed() const { return !changed_.empty(); }
  // Begins the history if there is none.
  KeyHistory& history_of(const DictScan& scan, const Entry& e);
  // Returns nullptr if the key has none.
  KeyHistory::Ptr take_history(const DictScan* scan, Slice key);
  // Precondition: has_changed().
  Changed any_changed();

  [[nodiscard]] bool has_removed() const { return !removed_.empty(); }
  void push_removed(Removed removed);
  // Takes the oldest. Precondition: has_removed().
  Removed pop_removed();
  // Starts the disk read of a cold value that will soon be taken.
  void read_ahead() const;

 private:
  struct HistoryTraits {
    using Elem = KeyHistory*;
    static Slice key(Elem history) { return history->key(); }
    static uint64_t hash(Slice key) { return hash_bytes(key); }
  };

  std::unordered_map<const DictScan*, Dict<HistoryTraits>> changed_;  // no dict is empty
  std::deque<Removed> removed_;
  SnapshotCharge histories_, queue_;
  Rng rng_;
};

}  // namespace kvasir
