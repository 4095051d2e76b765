// Path hashes: binary paths in byte order, each with a hash of fields.
//
// The paths are whole strings in a B+-tree. Their hashes are never empty, have no deadlines, and are always
// serialized whole: a snapshot takes a large path hash one path at a time.
#pragma once

#include <cstddef>

#include "base/strings/slice.h"
#include "types/collection_walk.h"
#include "types/hash/hash.h"
#include "types/member.h"
#include "types/stream/btree.h"
#include "types/type.h"

namespace kvasir {

inline constexpr Type kPathHash = Type::kPathHash;

class PathHashWalk;

class PathHash {
  struct Order {
    using Key = Member*;
    using Value = Collection;
    using Probe = Slice;
    static Slice probe(const Member* key) { return key->bytes(); }
    static bool below(const Member* key, Slice path) { return compare(key->bytes(), path) < 0; }
    static bool not_above(const Member* key, Slice path) { return compare(key->bytes(), path) <= 0; }
  };

 public:
  // key()->bytes() is a path and value() its hash. Valid until the next change.
  using Place = BTree<Order>::Place;
  struct Range {
    Place first;
    size_t size = 0;
  };

  static Collection make();
  static PathHash& of(const Collection& c) { return *static_cast<PathHash*>(c.data); }
  static const PathHash& of(CollectionView c) { return *static_cast<const PathHash*>(c.data); }
  ~PathHash();

  [[nodiscard]] size_t paths() const { return tree_.size(); }
  [[nodiscard]] size_t fields() const { return fields_; }
  [[nodiscard]] Place first() const { return tree_.first(); }
  [[nodiscard]] Place find(Slice path) const { return tree_.find(path); }
  [[nodiscard]] Place at_or_after(Slice path) const { return tree_.at_or_after(path); }
  [[nodiscard]] Place after(Slice path) const;
  // The longest stored path that is a prefix of `query`, or equal to it.
  [[nodiscard]] Place longest_prefix_of(Slice query) const;
  // The first place after all paths that start with `prefix`.
  [[nodiscard]] Place end_of(Slice prefix) const;
  [[nodiscard]] Range starting_with(Slice prefix) const;

  // Calls change(Collection* hash). A missing path is created first, and an emptied one is removed.
  template <class F>
  void edit(Slice path, const EncodingLimits& limits, const F& change) {
    Place place = find(path);
    if (place) {
      before_change(place);
    } else {
      place = tree_.insert(Member::make(path), hash_make(limits, 0, 0));
    }
    change(&tree_.mutable_value(place));
    hash_size(place.value()) == 0 ? drop(place) : after_change(place);
  }
  // Takes ownership of a non-empty hash. If the path exists, returns false and the caller keeps the hash.
  bool adopt(Slice path, const Collection& hash);
  void erase(const Place& place);

  // For CollectionOps.
  [[nodiscard]] size_t bytes(size_t samples) const;
  [[nodiscard]] size_t charge() const { return sizeof *this + paths_charge_; }
  [[nodiscard]] size_t recount() const;
  [[nodiscard]] bool walked() const { return static_cast<bool>(walks_); }
  std::unique_ptr<CollectionWalk> open_walk();
  bool defrag(DefragCursor& cursor, Relocator& relocator);

 private:
  // Called before and after a path's hash changes. In between, it is left out of the totals.
  void before_change(const Place& place);
  void after_change(const Place& place);
  void drop(const Place& place);

  BTree<Order> tree_;
  size_t fields_ = 0, paths_charge_ = 0;
  Walks<PathHashWalk> walks_;
};

extern const CollectionOps kPathHashOps;

}  // namespace kvasir
