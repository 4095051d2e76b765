// A stream node: a listpack with the entries of one id range. Byte-compatible with Valkey's, since DUMP and
// RDB carry nodes verbatim.
//
//   header  live, deleted, fields, field 1 ... field n, 0
//   entry   flags, ms, seq, [fields,] data ..., elements
//
// ms and seq are deltas from the node's id, which is that of its first entry. With the same-fields flag, the
// entry has the header's fields and its data are only values. Otherwise the data are alternating fields and
// values, preceded by the field count. `elements` is the number of listpack elements that precede it in the
// entry; a backward reader steps back by that number, and stops at the header's 0. A deleted entry is only
// flagged. The node is freed when its last live entry is deleted (types/stream/stream.h).
//
// The ids of live entries increase. Those of deleted ones need not, since XSETID can lower the last id.
//
// A StreamNode does not own its listpack. Positions are listpack positions.
#pragma once

#include <cstdint>
#include <span>

#include "types/listpack.h"
#include "types/stream/stream_id.h"

namespace kvasir {

struct StreamEntry {
  StreamId id;
  Listpack::Pos at = Listpack::kNone;    // position of its flags
  Listpack::Pos data = Listpack::kNone;  // position of its first field or, with same_fields, first value
  uint64_t fields = 0;
  bool deleted = false;
  bool same_fields = false;

  explicit operator bool() const { return at != Listpack::kNone; }
};

class StreamNode {
 public:
  using Pos = Listpack::Pos;

  StreamNode() : lp_(nullptr) {}
  StreamNode(const ListpackView& lp, const StreamId& id);

  [[nodiscard]] const ListpackView& listpack() const { return lp_; }
  [[nodiscard]] int64_t live() const { return live_; }
  [[nodiscard]] int64_t deleted() const { return deleted_; }

  // Where the first entry is.
  [[nodiscard]] Pos begin() const { return lp_.skip(fields_at_, static_cast<uint64_t>(fields_) + 1); }
  // These functions also return deleted entries. If there is no such entry, the result converts to false.
  // `at` must be the position of an entry or the end.
  [[nodiscard]] StreamEntry entry(Pos at) const;
  [[nodiscard]] StreamEntry first() const { return entry(begin()); }
  [[nodiscard]] StreamEntry last() const { return before(lp_.end_pos()); }
  [[nodiscard]] StreamEntry next(const StreamEntry& e) const { return entry(behind(e)); }
  [[nodiscard]] StreamEntry prev(const StreamEntry& e) const { return before(e.at); }
  // The first live entry that is not below the id, or the last one that is not above it. The search starts at
  // the end of the node that is nearer to the id.
  [[nodiscard]] StreamEntry at_or_after(const StreamId& id) const;
  [[nodiscard]] StreamEntry at_or_before(const StreamId& id) const;
  // The first live entry from `e` on, towards the end or the beginning.
  [[nodiscard]] StreamEntry skip_deleted(StreamEntry e) const {
    while (e && e.deleted) e = next(e);
    return e;
  }
  [[nodiscard]] StreamEntry skip_deleted_back(StreamEntry e) const {
    while (e && e.deleted) e = prev(e);
    return e;
  }

  // Calls f(field, value), both ListpackItem, for each pair of the entry.
  template <class F>
  void for_each_field(const StreamEntry& e, F&& f) const {
    Pos field = fields_at_;
    Pos at = e.data;
    for (uint64_t n = e.fields; n > 0; n--) {
      const ListpackItem name = lp_.take(e.same_fields ? &field : &at);
      const ListpackItem value = lp_.take(&at);
      f(name, value);
    }
  }

  // Appends a live entry of alternating fields and values, and updates the live count. The capacity may
  // double, but not beyond `limit` bytes or the estimated size of `max_entries` entries (0: no limit).
  void append(Listpack* lp, const StreamId& id, std::span<const Slice> data, size_t limit,
              int64_t max_entries);
  // Flags an entry as deleted, which may move the listpack, and returns the next entry. The header's counts
  // are unchanged until set_counts().
  StreamEntry mark_deleted(Listpack* lp, const StreamEntry& e);

  // --- these may move the listpack, which invalidates its StreamNodes ---
  // A new node whose header has the field names in `data`, with at least `capacity` bytes allocated.
  static Listpack make(std::span<const Slice> data, size_t capacity);
  static void set_counts(Listpack* lp, int64_t live, int64_t deleted);

  // Validates an untrusted node: a valid listpack whose entries agree with its header. Sets *live to the
  // number of live entries.
  static bool valid(Slice image, uint64_t* live);

 private:
  enum Flag : int64_t { kDeleted = 1, kSameFields = 2 };

  [[nodiscard]] static int64_t number(const ListpackItem& item);
  [[nodiscard]] int64_t take_number(Pos* at) const { return number(lp_.take(at)); }
  // The entry that ends before a position.
  [[nodiscard]] StreamEntry before(Pos end) const;
  [[nodiscard]] Pos behind(const StreamEntry& e) const {
    return lp_.skip(e.data, (e.same_fields ? e.fields : 2 * e.fields) + 1);
  }
  // Whether an id is nearer to the node's last entry than to its first.
  [[nodiscard]] bool is_nearer_end(const StreamId& id) const;

  ListpackView lp_;
  StreamId id_;
  int64_t live_ = 0;
  int64_t deleted_ = 0;
  int64_t fields_ = 0;
  Pos fields_at_ = Listpack::kNone;
};

}  // namespace kvasir
