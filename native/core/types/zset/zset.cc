#include "types/zset/zset.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <string>
#include <utility>

#include "base/math/numbers.h"
#include "base/memory/alloc.h"
#include "base/prefetch.h"
#include "base/threads/time_slice.h"
#include "types/defrag.h"
#include "types/zset/zset_builder.h"
#include "types/zset/zset_walk.h"

namespace kvasir {

namespace {

using Pos = Listpack::Pos;

bool is_big(CollectionView c) { return c.encoding == Encoding::kSkiplist; }
bool is_packed(CollectionView c) { return c.encoding == Encoding::kPackedSkiplist; }
bool is_listpack(CollectionView c) { return c.encoding == Encoding::kListpack; }
PackedZset packed_set(const Collection& c) { return PackedZset(c.data); }
PackedZsetView packed_set(CollectionView c) { return PackedZsetView(c.data); }
BigZset& big(const Collection& c) { return *static_cast<BigZset*>(c.data); }
const BigZset& big(CollectionView c) { return *static_cast<const BigZset*>(c.data); }
Listpack pack(const Collection& c) { return Listpack(c.data); }
ListpackView pack(CollectionView c) { return ListpackView(c.data); }

// Parses the numeric prefix of a score written by another implementation: "1e400" is infinite, "12ab" is 12,
// and text without a numeric prefix is 0.
[[gnu::noinline]] double lenient_score(const Slice& s) {
  std::string text = s.str();
  const size_t sign = !text.empty() && (text[0] == '-' || text[0] == '+') ? 1 : 0;
  const bool word = text.size() > sign && strchr("iInN", text[sign]) != nullptr && text[sign] != '\0';
  if (!word) text.resize(std::min(text.size(), text.find_first_not_of("0123456789+-.eE")));
  return strtod(text.c_str(), nullptr);
}

[[gnu::always_inline]] inline double score_at(const ListpackView& lp, Pos at) {
  const ListpackItem item = lp.get(at);
  if (item.is_int) return static_cast<double>(item.number);
  double v;
  return parse_double(item.text, &v) ? v : lenient_score(item.text);
}

// Integers up to 2^62 are stored as such.
bool integral(double v, int64_t* out) {
  constexpr double kSafe = 4611686018427387904.0;
  if (!(v >= -kSafe && v <= kSafe)) return false;
  *out = static_cast<int64_t>(v);
  return static_cast<double>(*out) == v;
}

int compare_at(const ListpackView& lp, Pos at, Slice text) {
  char tmp[kInt64Chars + 1];
  return compare(lp.get(at).str(tmp), text);
}

void pack_put(Listpack* lp, Pos before, Slice member, double score) {
  ListpackItem item;
  char text[kDoubleChars];
  item.is_int = integral(score, &item.number);
  if (!item.is_int) item.text = {text, format_double(text, score)};
  lp->insert_pair_before(before, member, item);
}

// A member of a listpack, or its end.
struct PackedPlace {
  Pos at = Listpack::kHeader;
  size_t rank = 0;
};

// The first member from `from` on for which passes(member pos, score pos) is false.
template <class Passes>
PackedPlace scan_members(const ListpackView& lp, PackedPlace from, const Passes& passes) {
  for (const Pos end = lp.end_pos(); from.at != end; from.rank++) {
    const Pos score = lp.skip(from.at, 1);
    if (!passes(from.at, score)) break;
    from.at = lp.skip(score, 1);
  }
  return from;
}

// The same for a test that follows the order of the members. It tests few of them, since parsing a score
// costs much more than stepping over it.
template <class Passes>
PackedPlace seek_member(const ListpackView& lp, PackedPlace from, const Passes& passes) {
  constexpr size_t kStride = 8;
  for (const size_t members = lp.size() / 2; from.rank + 2 * kStride <= members; from.rank += kStride) {
    const Pos last = lp.skip(from.at, 2 * (kStride - 1)), score = lp.skip(last, 1);
    if (!passes(last, score)) break;
    from.at = lp.skip(score, 1);
  }
  return scan_members(lp, from, passes);
}

void pack_insert(Collection* c, Slice member, double score) {
  Listpack lp = pack(*c);
  const auto precedes = [&](Pos at, Pos score_pos) {
    const double s = score_at(lp, score_pos);
    return s < score || (s == score && compare_at(lp, at, member) <= 0);
  };
  pack_put(&lp, seek_member(lp, {}, precedes).at, member, score);
  c->data = lp.data();
}

void big_insert(BigZset& z, Slice member, uint64_t hash, double score) {
  ScoredMember* m = ScoredMember::make(score, member);
  z.dict.insert_new(m, hash);
  z.order.insert(m);
}

void rescore(BigZset& z, ScoredMember* m, double score) {
  z.walks.before_change(m);
  z.order.rescore(m, score);
  z.walks.after_change(m);
}

// Calls visit(member, score) for each member, in the stored order.
template <class F>
void visit_members(CollectionView c, const F& visit) {
  if (zset_size(c) == 0) return;
  char tmp[kInt64Chars + 1];
  for (ZsetCursor at(c, 0); at.valid(); at.next()) visit(at.member(tmp), at.score());
}

void to_big(Collection* c, size_t members) {
  const Collection to = zset_make_big(members);
  visit_members(*c,
                [&](Slice member, double score) { big_insert(big(to), member, hash_bytes(member), score); });
  zset_destroy(std::exchange(*c, to));
}

// The limit follows zset-max-listpack-entries down, so 0 turns off both compact encodings.
bool may_pack(const EncodingLimits& limits, size_t members) {
  constexpr size_t kDefault = EncodingLimits{}.zset_max_listpack_entries;
  const size_t entries = std::min(static_cast<size_t>(limits.zset_max_listpack_entries), kDefault);
  return members <= entries * PackedZset::kMaxMembers / kDefault;
}

// Converts to a PackedZset if that could hold `members` members, which include the present ones.
bool try_to_pack(Collection* c, const EncodingLimits& limits, size_t members) {
  if (!may_pack(limits, members)) return false;
  size_t bytes = 0;
  visit_members(*c, [&](Slice member, double score) { bytes += PackedZset::record_size(member, score); });
  if (bytes > PackedZset::kMaxRecordBytes) return false;
  PackedZset to = PackedZset::make(zset_size(*c), bytes);
  visit_members(*c, [&](Slice member, double score) { to.insert(member, hash_bytes(member), score); });
  zset_destroy(std::exchange(*c, {Encoding::kPackedSkiplist, to.data()}));
  return true;
}

// Converts a listpack that is to have `members` members.
[[gnu::noinline]] void leave_listpack(Collection* c, const EncodingLimits& limits, size_t members) {
  if (!try_to_pack(c, limits, std::max(members, zset_size(*c)))) to_big(c, members);
}

bool try_to_listpack(Collection* c, const EncodingLimits& limits) {
  const BigZset& z = big(*c);
  if (z.order.size() > static_cast<size_t>(limits.zset_max_listpack_entries)) return false;
  size_t sum = 0;
  for (OrderedMembers::Place p = z.order.first(); p; p.next()) {
    const size_t n = p.member()->bytes().size;
    if (n > static_cast<size_t>(limits.zset_max_listpack_value)) return false;
    sum += n;
  }
  if (sum > Listpack::kMaxBytes) return false;
  Listpack lp = Listpack::make();
  for (OrderedMembers::Place p = z.order.first(); p; p.next()) {
    pack_put(&lp, lp.end_pos(), p.member()->bytes(), p.score());
  }
  zset_destroy(std::exchange(*c, {Encoding::kListpack, lp.data()}));
  return true;
}

bool allowed(unsigned flags, double now, double before) {
  return !((flags & kZaddLt) && now >= before) && !((flags & kZaddGt) && now <= before);
}

// Applies the ZADD flags to an existing member. On kUpdated, *score is the new score.
ZaddResult apply_zadd_flags(unsigned flags, double before, double* score) {
  if (flags & kZaddNx) return ZaddResult::kSkipped;
  double now = *score;
  if (flags & kZaddIncrement) {
    now += before;
    if (std::isnan(now)) return ZaddResult::kNan;
  }
  if (!allowed(flags, now, before)) return ZaddResult::kSkipped;
  *score = now;
  return now == before ? ZaddResult::kSame : ZaddResult::kUpdated;
}

// zset_add() for a PackedZset. Returns nullopt, and changes nothing, if the member is new and does not fit.
[[gnu::noinline]] std::optional<ZaddResult> add_packed(Collection* c, const EncodingLimits& limits,
                                                       Slice member, unsigned flags, double* score,
                                                       uint64_t hash) {
  PackedZset set = packed_set(*c);
  ZaddResult result = ZaddResult::kAdded;
  if (const std::optional<unsigned> rank = set.find(member, hash)) {
    result = apply_zadd_flags(flags, set.score(*rank), score);
    if (result == ZaddResult::kUpdated) set.rescore(*rank, member, *score);
  } else if (flags & kZaddXx) {
    return ZaddResult::kSkipped;
  } else if (may_pack(limits, set.size() + 1) && set.fits(member, *score)) {
    set.insert(member, hash, *score);
  } else {
    return std::nullopt;
  }
  c->data = set.data();
  return result;
}

}  // namespace

// ------------------------------------------------------------------ creation and conversion

Collection zset_make_big(size_t members) {
  auto* z = new (mem_alloc(sizeof(BigZset))) BigZset;
  z->dict.try_expand(members);
  return {Encoding::kSkiplist, z};
}

Collection zset_make(const EncodingLimits& limits, size_t members, size_t longest) {
  if (members <= static_cast<size_t>(limits.zset_max_listpack_entries) &&
      longest <= static_cast<size_t>(limits.zset_max_listpack_value)) {
    return {Encoding::kListpack, Listpack::make().data()};
  }
  if (members > 0 && may_pack(limits, members) && longest < PackedZset::kMaxRecordBytes) {
    return {Encoding::kPackedSkiplist, PackedZset::make(members, 0).data()};
  }
  return zset_make_big(members);
}

void zset_expect(Collection* c, const EncodingLimits& limits, size_t members, size_t longest) {
  if (is_listpack(*c) && (members > static_cast<size_t>(limits.zset_max_listpack_entries) ||
                          longest > static_cast<size_t>(limits.zset_max_listpack_value))) {
    leave_listpack(c, limits, members);
  }
}

void zset_make_skiplist(Collection* c, const EncodingLimits& limits) {
  if (is_listpack(*c)) leave_listpack(c, limits, zset_size(*c));
}

void zset_settle(Collection* c, const EncodingLimits& limits) {
  if (is_big(*c) && !try_to_listpack(c, limits)) try_to_pack(c, limits, zset_size(*c));
}

Collection zset_of(Listpack lp, const EncodingLimits& limits) {
  Collection c{Encoding::kListpack, lp.data()};
  const size_t members = lp.size() / 2;
  if (members > static_cast<size_t>(limits.zset_max_listpack_entries)) leave_listpack(&c, limits, members);
  return c;
}

bool zset_has_scores(const ListpackView& lp) {
  for (Pos at = lp.first(); at != Listpack::kNone; at = lp.next(at)) {
    at = lp.next(at);
    if (at == Listpack::kNone || std::isnan(score_at(lp, at))) return false;
  }
  return true;
}

void zset_destroy(const Collection& c) {
  if (is_listpack(c)) return pack(c).destroy();
  if (is_packed(c)) return packed_set(c).destroy();
  BigZset& z = big(c);
  z.dict.clear([](ScoredMember* m) { mem_free(m); });
  z.~BigZset();
  mem_free(&z);
}

size_t zset_size(CollectionView c) {
  return is_big(c) ? big(c).order.size() : is_packed(c) ? packed_set(c).size() : pack(c).size() / 2;
}

// ------------------------------------------------------------------ one member

bool zset_score(CollectionView c, Slice member, double* score, uint64_t hash) {
  if (is_big(c)) {
    const ScoredMember* m = big(c).dict.find(member, hash_bytes(member, hash));
    if (m == nullptr) return false;
    *score = m->score;
    return true;
  }
  if (is_packed(c)) return zset_rank(c, member, score, hash).has_value();
  const ListpackView lp = pack(c);
  const Pos at = lp.find(lp.first(), member, 1);
  if (at == Listpack::kNone) return false;
  *score = score_at(lp, lp.next(at));
  return true;
}

ZaddResult zset_add(Collection* c, const EncodingLimits& limits, Slice member, unsigned flags, double* score,
                    uint64_t hash) {
  if (is_listpack(*c)) {
    Listpack lp = pack(*c);
    const Pos at = lp.find(lp.first(), member, 1);
    if (at != Listpack::kNone) {
      const ZaddResult result = apply_zadd_flags(flags, score_at(lp, lp.next(at)), score);
      if (result == ZaddResult::kUpdated) {
        lp.erase(at, 2);
        c->data = lp.data();
        pack_insert(c, member, *score);
      }
      return result;
    }
    if (flags & kZaddXx) return ZaddResult::kSkipped;
    if (lp.size() / 2 + 1 <= static_cast<size_t>(limits.zset_max_listpack_entries) &&
        member.size <= static_cast<size_t>(limits.zset_max_listpack_value) && lp.fits(member.size)) {
      pack_insert(c, member, *score);
      return ZaddResult::kAdded;
    }
    leave_listpack(c, limits, lp.size() / 2 + 1);
  }
  hash = hash_bytes(member, hash);
  if (is_packed(*c)) {
    if (const auto result = add_packed(c, limits, member, flags, score, hash)) return *result;
    to_big(c, zset_size(*c) + 1);
  }
  BigZset& z = big(*c);
  if (flags & kZaddXx) {
    ScoredMember* m = z.dict.find(member, hash);
    if (m == nullptr) return ZaddResult::kSkipped;
    const ZaddResult result = apply_zadd_flags(flags, m->score, score);
    if (result == ZaddResult::kUpdated) rescore(z, m, *score);
    return result;
  }
  Dict<ScoredMemberTraits>::InsertPoint room;
  const auto slot = z.dict.find_or_prepare(member, hash, &room);
  if (slot) {
    ScoredMember* m = slot.get();
    const ZaddResult result = apply_zadd_flags(flags, m->score, score);
    if (result == ZaddResult::kUpdated) rescore(z, m, *score);
    return result;
  }
  ScoredMember* m = ScoredMember::make(*score, member);
  z.dict.insert_at(room, m);
  z.order.insert(m);
  z.walks.after_change(m);
  return ZaddResult::kAdded;
}

bool zset_remove(Collection* c, Slice member, uint64_t hash) {
  if (is_packed(*c)) {
    const std::optional<unsigned> rank = packed_set(*c).find(member, hash_bytes(member, hash));
    if (rank) zset_erase(c, {*rank, *rank + 1});
    return rank.has_value();
  }
  if (is_listpack(*c)) {
    Listpack lp = pack(*c);
    const Pos at = lp.find(lp.first(), member, 1);
    if (at == Listpack::kNone) return false;
    lp.erase(at, 2);
    c->data = lp.data();
    return true;
  }
  BigZset& z = big(*c);
  ScoredMember* m = z.dict.erase(member, hash_bytes(member, hash));
  if (m == nullptr) return false;
  z.walks.before_change(m);
  z.order.remove(m);
  mem_free(m);
  return true;
}

std::optional<size_t> zset_rank(CollectionView c, Slice member, double* score, uint64_t hash) {
  if (is_big(c)) {
    const ScoredMember* m = big(c).dict.find(member, hash_bytes(member, hash));
    if (m == nullptr) return std::nullopt;
    *score = m->score;
    return big(c).order.rank_of(m);
  }
  if (is_packed(c)) {
    const std::optional<unsigned> rank = packed_set(c).find(member, hash_bytes(member, hash));
    if (rank) *score = packed_set(c).score(*rank);
    return rank;
  }
  const ListpackView lp = pack(c);
  const ListpackNeedle needle(member);
  size_t rank = 0;
  for (Pos at = lp.first(); at != Listpack::kNone; rank++) {
    const Pos score_pos = lp.next(at);
    if (lp.equals(at, needle)) {
      *score = score_at(lp, score_pos);
      return rank;
    }
    at = lp.next(score_pos);
  }
  return std::nullopt;
}

// ------------------------------------------------------------------ ranges

RankInterval zset_interval(CollectionView c, const ScoreRange& range) {
  if (is_big(c)) {
    const OrderedMembers& order = big(c).order;
    return {order.count_below(range.min,
                              [&](double score, const ScoredMember* /*m*/) { return range.below(score); }),
            range.not_above(HUGE_VAL)
                ? order.size()
                : order.count_below(range.max, [&](double score, const ScoredMember* /*m*/) {
                    return range.not_above(score);
                  })};
  }
  if (is_packed(c)) {
    const PackedZsetView set = packed_set(c);
    return {first_not_below(0, set.size(), [&](unsigned i) { return range.below(set.score(i)); }),
            first_not_below(0, set.size(), [&](unsigned i) { return range.not_above(set.score(i)); })};
  }
  const ListpackView lp = pack(c);
  const PackedPlace first =
      seek_member(lp, {}, [&](Pos /*at*/, Pos score) { return range.below(score_at(lp, score)); });
  const PackedPlace end =
      seek_member(lp, first, [&](Pos /*at*/, Pos score) { return range.not_above(score_at(lp, score)); });
  return {first.rank, end.rank};
}

RankInterval zset_interval(CollectionView c, const LexRange& range) {
  if (is_big(c)) {
    const OrderedMembers& order = big(c).order;
    return {
        order.count_below([&](double /*score*/, const ScoredMember* m) { return range.below(m->bytes()); }),
        order.count_below(
            [&](double /*score*/, const ScoredMember* m) { return range.not_above(m->bytes()); })};
  }
  if (is_packed(c)) {
    const PackedZsetView set = packed_set(c);
    return {first_not_below(0, set.size(), [&](unsigned i) { return range.below(set.member(i)); }),
            first_not_below(0, set.size(), [&](unsigned i) { return range.not_above(set.member(i)); })};
  }
  const ListpackView lp = pack(c);
  char tmp[kInt64Chars + 1];
  const PackedPlace first =
      scan_members(lp, {}, [&](Pos at, Pos /*score*/) { return range.below(lp.get(at).str(tmp)); });
  const PackedPlace end =
      scan_members(lp, first, [&](Pos at, Pos /*score*/) { return range.not_above(lp.get(at).str(tmp)); });
  return {first.rank, end.rank};
}

void zset_erase(Collection* c, RankInterval ranks) {
  if (ranks.size() == 0) return;
  if (is_packed(*c)) {
    PackedZset set = packed_set(*c);
    set.erase(static_cast<unsigned>(ranks.first), static_cast<unsigned>(ranks.end));
    c->data = set.data();
    return;
  }
  if (is_listpack(*c)) {
    Listpack lp = pack(*c);
    lp.erase(lp.at(static_cast<int64_t>(2 * ranks.first)), 2 * ranks.size());
    c->data = lp.data();
    return;
  }
  BigZset& z = big(*c);
  // When most members are removed, shrink the table once, at the end.
  const bool most = ranks.size() > z.order.size() / 2;
  if (most) z.dict.pause_rehash();
  const auto free_members = [&](std::span<ScoredMember* const> gone) {
    std::array<uint64_t, OrderedMembers::kLeafMax> hashes;
    for (const ScoredMember* m : gone) prefetch(m);
    for (size_t i = 0; i < gone.size(); i++) {
      hashes[i] = hash_bytes(gone[i]->bytes());
      z.dict.prefetch_bucket(hashes[i]);
    }
    for (size_t i = 0; i < gone.size(); i++) {
      z.walks.before_change(gone[i]);
      z.dict.erase(gone[i]->bytes(), hashes[i]);
      mem_free(gone[i]);
    }
  };
  constexpr size_t kMembersPerStep = 124;
  const YieldPoints points;
  const size_t step = TimeSlice::current() != nullptr ? kMembersPerStep : ranks.size();
  for (size_t left = ranks.size(), n; (n = std::min(left, step)) > 0; left -= n) {
    z.order.remove_range(ranks.first, ranks.first + n, free_members);
    points.check();
  }
  if (most) z.dict.resume_rehash();
}

ZsetCursor::ZsetCursor(CollectionView c, size_t rank)
    : big_(is_big(c)), in_listpack_(is_listpack(c)), data_(c.data) {
  if (big_) {
    place_ = big(c).order.at(rank);
  } else if (!in_listpack_) {
    if (rank < packed_set().size()) at_ = static_cast<Pos>(rank + 1);
  } else {
    at_ = listpack().at(static_cast<int64_t>(2 * rank));
  }
}

double ZsetCursor::score() const {
  if (in_listpack_) return score_at(listpack(), listpack().skip(at_, 1));
  return big_ ? place_.score() : packed_set().score(at_ - 1);
}

void ZsetCursor::next() {
  if (in_listpack_) {
    at_ = listpack().next(listpack().skip(at_, 1));
  } else if (big_) {
    place_.next();
  } else {
    at_ = at_ < packed_set().size() ? at_ + 1 : Listpack::kNone;
  }
}

void ZsetCursor::prev() {
  static_assert(Listpack::kNone == 0);
  if (big_) {
    place_.prev();
  } else if (!in_listpack_) {
    at_--;
  } else {
    const Pos score = listpack().prev(at_);
    at_ = score == Listpack::kNone ? Listpack::kNone : listpack().prev(score);
  }
}

// ------------------------------------------------------------------ CollectionOps

namespace {

Collection duplicate(CollectionView c) {
  if (is_listpack(c)) return {c.encoding, Listpack::copy_of(pack(c).image()).data()};
  if (is_packed(c)) return {c.encoding, PackedZset::copy_of(packed_set(c)).data()};
  ZsetBuilder copy(big(c).order.size());
  YieldPoints points;
  for (OrderedMembers::Place p = big(c).order.first(); p; p.next()) {
    copy.add(ScoredMember::make(p.score(), p.member()->bytes()));
    points.pass();
  }
  return copy.finish_sorted();
}

size_t free_effort(CollectionView c) { return is_big(c) ? big(c).order.size() : 1; }

size_t bytes(CollectionView c, size_t samples) {
  if (is_listpack(c)) return pack(c).footprint();
  if (is_packed(c)) return mem_usable(c.data);
  const BigZset& z = big(c);
  size_t sum = mem_usable(c.data) + z.dict.mem_bytes() + z.order.bytes();
  size_t measured = 0, seen = 0;
  for (OrderedMembers::Place p = z.order.first(); p && seen < samples; p.next(), seen++) {
    measured += mem_usable(p.member());
  }
  if (seen > 0) {
    sum += static_cast<size_t>(static_cast<double>(measured) / static_cast<double>(seen) *
                               static_cast<double>(z.order.size()));
  }
  return sum;
}

size_t big_charge(const BigZset& z, size_t text_bytes) {
  constexpr size_t kMemberCharge = 48;  // with its score
  return sizeof z + z.dict.size() * kMemberCharge + text_bytes;
}
size_t charge(CollectionView c) {
  if (is_listpack(c)) return pack(c).bytes();
  return is_big(c) ? big_charge(big(c), big(c).dict.weight()) : packed_set(c).needed_bytes();
}
size_t recount(CollectionView c) {
  DCHECK(!is_packed(c) || packed_set(c).is_consistent());
  return is_big(c) ? big_charge(big(c), big(c).dict.recount_weight()) : charge(c);
}

void mix_members(CollectionView c, bool keeps_sign_of_zero, Sha1::Digest* digest) {
  char tmp[kInt64Chars + 1];
  char score[kDoubleChars];
  for (ZsetCursor at(c, 0); at.valid(); at.next()) {
    Sha1::Digest one{};
    digest_mix(&one, at.member(tmp));
    digest_mix(&one,
               {score, format_double_short(score, keeps_sign_of_zero || at.score() != 0 ? at.score() : 0)});
    digest_xor(digest, {reinterpret_cast<const char*>(one.data()), one.size()});
  }
}

void mix(CollectionView c, Sha1::Digest* digest) { mix_members(c, true, digest); }

void destroy(Collection c) { zset_destroy(c); }

size_t walk_effort(CollectionView c) { return is_big(c) ? big(c).order.size() : 0; }
std::unique_ptr<CollectionWalk> open_walk(const Collection& c) { return std::make_unique<ZsetWalk>(&big(c)); }
bool walked(CollectionView c) { return is_big(c) && big(c).walks; }

bool table_stats(CollectionView c, bool chains, std::string* out) {
  if (!is_big(c)) return false;
  big(c).dict.stats(out, chains);
  return true;
}

void prefetch_member(CollectionView c, uint64_t hash, unsigned step) {
  if (hash == 0 || !is_big(c)) return;
  step == 0 ? big(c).dict.prefetch_bucket(hash) : big(c).dict.prefetch_elem(hash);
}

}  // namespace

void zset_mix_without_signed_zeros(CollectionView c, Sha1::Digest* digest) { mix_members(c, false, digest); }

const CollectionOps kZsetOps = {zset_size, duplicate,   destroy,     free_effort,    bytes,
                                charge,    recount,     mix,         walk_effort,    open_walk,
                                walked,    zset_defrag, table_stats, prefetch_member};

}  // namespace kvasir
