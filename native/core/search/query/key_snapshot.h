// The keys of an index as they were when a query began.
//
// Clients go on writing while a query runs in slices. The snapshot is shown each key just before it changes,
// and keeps a copy if the query may need it. A hash with many fields is copied by the query itself, in
// slices, while its writer waits.
//
// A sliced query pins its index only until it has found its documents. From then on an id stands for the copy
// of its key if there is one, and otherwise for a document that has not changed.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "search/index/live_index.h"

namespace kvasir::search {

class KeySnapshot final : public IndexReader {
 public:
  // While this exists, the query may yield in the middle of the value.
  class Reading {
   public:
    Reading(KeySnapshot& snapshot, const Entry& e) : source_(snapshot.source_) { source_ = &e; }
    ~Reading() { source_ = nullptr; }
    Reading(const Reading&) = delete;
    Reading& operator=(const Reading&) = delete;

   private:
    const Entry*& source_;
  };

  // As constructed, it serves a query that runs in one piece.
  KeySnapshot(Keyspace* keyspace, LiveIndex* live)
      : keyspace_(*keyspace),
        db_(keyspace->db(live->db)),
        live_(*live),
        overlay_(live->is_current() ? nullptr : live->current_overlay()) {}
  KeySnapshot(const KeySnapshot&) = delete;
  KeySnapshot& operator=(const KeySnapshot&) = delete;

  // Pins the index for a sliced query. The copies of all queries may take `most_bytes`. `on_unpin` is called
  // once.
  void open(size_t most_bytes, std::function<void()> on_unpin);
  // The query needs no more of the index than these documents. May yield.
  void narrow_to(std::span<const Id> ids, Work& work);
  // Called by the query now and then. May yield or throw Error.
  void supervise();
  // Must follow open(). May yield.
  void close();

  // Both results are valid until the query yields.
  [[nodiscard]] const Entry& entry(Id id) const;
  // nullptr if it may have changed.
  [[nodiscard]] const Document* document(Id id) const;

  // Whether reading or copying all of the value takes several slices.
  static bool is_large(const Entry& e);

  [[nodiscard]] bool pins() const override { return phase_ == Phase::kPinning; }
  [[nodiscard]] const Overlay* overlay() const override { return overlay_.get(); }
  [[nodiscard]] const Entry* source() const override { return source_; }
  void before_change(const Database& db, const Entry& e) override;
  bool delays_write(Slice key) override;
  bool has_released_writes() override { return std::exchange(has_released_writes_, false); }

 private:
  enum class Phase : uint8_t { kClosed, kPinning, kNarrowed };
  struct Copy {
    Entry* entry;
    size_t bytes;
  };

  [[nodiscard]] bool is_overlaid(Id id) const { return overlay_ != nullptr && overlay_->replaces(id); }
  // The key's document if the query may read it and has no copy; otherwise kNoId.
  [[nodiscard]] Id id_to_copy(Slice key) const;
  void copy(Id id, const Entry& e);
  void unpin();
  void require_complete() const;

  Keyspace& keyspace_;
  const Database& db_;
  LiveIndex& live_;
  std::shared_ptr<const Overlay> overlay_;
  Phase phase_ = Phase::kClosed;
  std::function<void()> on_unpin_;
  Vector<bool> needed_;  // by id, once narrowed
  std::map<Id, Copy, std::less<>, Allocator<std::pair<const Id, Copy>>> copies_;
  size_t most_bytes_ = 0;
  bool lacks_copies_ = false;  // they would have taken more than most_bytes_
  const Entry* source_ = nullptr;
  std::vector<std::string> awaited_keys_;
  bool has_released_writes_ = false;
};

}  // namespace kvasir::search
