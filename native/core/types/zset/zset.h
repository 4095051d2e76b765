// Sorted sets: members with a score each, ordered by score and, where scores are equal, by bytes.
//
// Listpack: member, score, member, score ... in order, byte for byte as in Valkey. An integral score is
// stored as an integer (so -0 becomes 0), any other as format_double() text.
// Packed skiplist: a PackedZset (types/zset/packed_zset.h), for a set that is somewhat beyond the limits of a
// listpack. Clients and files see a skiplist.
// Skiplist (the name that clients see): a Dict from bytes to member and a counted B+-tree
// (types/zset/ordered.h) over the same members. Each member is one allocation, owned by the dict.
//
// A key's set is only ever converted to an encoding further down this list, so one whose size goes back and
// forth across a limit is converted once.
//
// Score and lexicographic ranges are converted to rank intervals, which are then walked or removed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/hashing/hash.h"
#include "base/math/rng.h"
#include "base/prefetch.h"
#include "base/strings/slice.h"
#include "dict/dict.h"
#include "types/collection_walk.h"
#include "types/listpack.h"
#include "types/type.h"
#include "types/zset/ordered.h"
#include "types/zset/packed_zset.h"

namespace kvasir {

struct ScoredMemberTraits {
  using Elem = ScoredMember*;
  static Slice key(Elem e) { return e->bytes(); }
  static uint64_t hash(Slice s) { return hash_bytes(s); }
  static void prefetch(const ScoredMember* m) { prefetch_small(m); }
  static size_t weight(const ScoredMember* m) { return m->bytes().size; }
};

class ZsetWalk;

struct BigZset {
  Dict<ScoredMemberTraits> dict;
  OrderedMembers order;
  Walks<ZsetWalk> walks;
};

struct ScoreRange {
  double min = 0, max = 0;
  bool min_open = false, max_open = false;

  [[nodiscard]] bool below(double score) const { return min_open ? score <= min : score < min; }
  [[nodiscard]] bool not_above(double score) const { return max_open ? score < max : score <= max; }
};

struct LexBound {
  enum Kind : uint8_t { kLeast, kBytes, kGreatest };
  Kind kind = kLeast;
  bool open = false;
  Slice bytes;
  // Negative, zero or positive if `s` sorts before, at or after the bound.
  [[nodiscard]] int order(const Slice& s) const {
    return kind == kBytes ? compare(s, bytes) : kind == kLeast ? 1 : -1;
  }
};

struct LexRange {
  LexBound min, max;

  [[nodiscard]] bool below(const Slice& s) const {
    const int c = min.order(s);
    return min.open ? c <= 0 : c < 0;
  }
  [[nodiscard]] bool not_above(const Slice& s) const {
    const int c = max.order(s);
    return max.open ? c < 0 : c <= 0;
  }
};

// Ranks first, first + 1, ..., end - 1.
struct RankInterval {
  size_t first, end;
  [[nodiscard]] size_t size() const { return end > first ? end - first : 0; }
};

// A member's place. Valid until the next change.
class ZsetCursor {
 public:
  // Precondition: rank < zset_size().
  ZsetCursor(CollectionView c, size_t rank);

  [[nodiscard]] bool valid() const { return big_ ? static_cast<bool>(place_) : at_ != Listpack::kNone; }
  [[nodiscard]] double score() const;
  // A listpack integer is formatted into tmp (at least kInt64Chars + 1 bytes).
  Slice member(char* tmp) const {
    if (in_listpack_) return listpack().get(at_).str(tmp);
    return big_ ? place_.member()->bytes() : packed_set().member(at_ - 1);
  }
  void next();
  void prev();
  // Prefetches the member `distance` places ahead or back, for long walks.
  void prefetch_member(unsigned distance, bool back) const {
    if (big_) place_.prefetch_member(distance, back);
  }

 private:
  [[nodiscard]] ListpackView listpack() const { return ListpackView(data_); }
  [[nodiscard]] PackedZsetView packed_set() const { return PackedZsetView(data_); }

  bool big_, in_listpack_;
  const void* data_;
  Listpack::Pos at_ = Listpack::kNone;  // of the member; in a PackedZset its rank plus 1
  OrderedMembers::Place place_;
};

enum ZaddFlag : uint8_t { kZaddIncrement = 1, kZaddNx = 2, kZaddXx = 4, kZaddGt = 8, kZaddLt = 16 };
enum class ZaddResult : uint8_t {
  kAdded,
  kUpdated,
  kSame,     // it has that score already
  kSkipped,  // a flag forbade it
  kNan,      // the sum would not be a number
};

// An empty set in the encoding for `members` members of at most `longest` bytes.
Collection zset_make(const EncodingLimits& limits, size_t members, size_t longest);
// An empty skiplist with room for `members` members. Call zset_settle() once it is filled.
Collection zset_make_big(size_t members);
// Converts to a larger encoding if `members` members, or one of `longest` bytes, would exceed its limits.
void zset_expect(Collection* c, const EncodingLimits& limits, size_t members, size_t longest);
// Converts a listpack to an encoding that OBJECT ENCODING reports as skiplist.
void zset_make_skiplist(Collection* c, const EncodingLimits& limits);
// Converts a skiplist that no key holds yet to the smallest encoding whose limits it is within.
void zset_settle(Collection* c, const EncodingLimits& limits);
// Takes ownership of a listpack of members and scores. Converts it only if it has too many members.
Collection zset_of(Listpack lp, const EncodingLimits& limits);
// Whether every member is followed by a score that is not NaN.
[[nodiscard]] bool zset_has_scores(const ListpackView& lp);
void zset_destroy(const Collection& c);

// Null unless it is a BigZset.
inline const Dict<ScoredMemberTraits>* zset_dict(CollectionView c) {
  return c.encoding == Encoding::kSkiplist ? &static_cast<const BigZset*>(c.data)->dict : nullptr;
}
size_t zset_size(CollectionView c);
// In these functions, `hash` is the member's precomputed hash, or 0.
bool zset_score(CollectionView c, Slice member, double* score, uint64_t hash = 0);
// On entry, *score is the score or increment. On return it is the member's score, unless kSkipped or kNan.
ZaddResult zset_add(Collection* c, const EncodingLimits& limits, Slice member, unsigned flags, double* score,
                    uint64_t hash = 0);
bool zset_remove(Collection* c, Slice member, uint64_t hash = 0);
std::optional<size_t> zset_rank(CollectionView c, Slice member, double* score, uint64_t hash = 0);
RankInterval zset_interval(CollectionView c, const ScoreRange& range);
// Assumes that all scores are equal. Otherwise the interval is unspecified.
RankInterval zset_interval(CollectionView c, const LexRange& range);
// Removes the members with these ranks. The cost per member falls as their number grows. Has yield points
// (base/threads/time_slice.h).
void zset_erase(Collection* c, RankInterval ranks);

// Not for a listpack. Runs one step of a scan and calls emit(Slice member, double score) for each member.
template <class F>
uint64_t zset_scan(CollectionView c, uint64_t cursor, F&& emit) {
  if (c.encoding == Encoding::kPackedSkiplist) return PackedZsetView(c.data).scan(cursor, emit);
  return static_cast<const BigZset*>(c.data)->dict.scan(
      cursor, [&](const ScoredMember* m) { emit(m->bytes(), m->score); });
}

// As CollectionOps::mix, but -0 counts as 0. Whether a server keeps that sign depends on its version and on
// the encoding.
void zset_mix_without_signed_zeros(CollectionView c, Sha1::Digest* digest);

extern const CollectionOps kZsetOps;

}  // namespace kvasir
