// Helpers shared by the sorted set and geo commands: reading their arguments, finding their keys, storing
// results.
#pragma once

#include <cstdint>

#include "commands/float_args.h"
#include "commands/found_value.h"
#include "commands/key_batch.h"
#include "resp/reply_batch.h"
#include "types/zset/zset.h"

namespace kvasir {

// The parsers return false after replying with an error.
bool parse_float(const Call& call, int arg, double* out,
                 const char* error = "ERR value is not a valid float");
bool parse_integer(const Call& call, int arg, int64_t* out, const char* error = nullptr);
// An integer that is at least `least`.
bool parse_integer_from(const Call& call, int arg, int64_t least, int64_t* out, const char* error);
bool parse_score_range(const Call& call, int min, int max, ScoreRange* out);
// As is_portable_float(), for a bound of a score range.
bool is_portable_bound(Slice bound);
bool parse_lex_range(const Call& call, int min, int max, LexRange* out);

// Converts inclusive ranks, negative from the end, to an interval, which may be empty.
RankInterval rank_interval(int64_t start, int64_t end, size_t size);

using FoundZset = FoundValue;
inline FoundZset read_zset(const Call& call, int key_arg) {
  return expect_type(call, call.ks().lookup_read(call.db(), call.key(key_arg)), Type::kZset);
}

// Replaces the key's value with the sorted set, or deletes the key if the set is empty. Takes ownership of
// `c`. Counts `dirty` changes, or one for a deletion.
void store_zset(const Call& call, int key_arg, Collection c, const char* event, uint64_t dirty);
// Propagates the members instead of the command. Call before store_zset().
void propagate_zset(const Call& call, int key_arg, CollectionView c);
// Whether all members have the same score. Otherwise the result of a lexicographic range depends on the
// version and the encoding.
bool scores_are_equal(CollectionView c);
struct LexWalk {
  bool reverse = false;
  size_t skip = 0, limit = SIZE_MAX;
};
// A lexicographic range over unequal scores, as Valkey 9.2 finds it: from the first member that reaches the
// near bound, until the first that passes the far one. Takes linear time.
RankInterval walk_lex_range(CollectionView c, const LexRange& range, const LexWalk& walk = {});
inline RankInterval ranks_in(CollectionView c, const ScoreRange& range) { return zset_interval(c, range); }
inline RankInterval ranks_in(CollectionView c, const LexRange& range) {
  return scores_are_equal(c) ? zset_interval(c, range) : walk_lex_range(c, range);
}
// Removes the members of these ranks, if any, and reports the change with `event`.
void remove_ranks(KeyWriter& key, RankInterval ranks, const char* event);

// Writes an array of members. With scores, the array is flat in RESP2 and holds pairs in RESP3. It is
// complete when the writer is destroyed.
class MemberReply {
 public:
  MemberReply(Reply& reply, bool scores) : reply_(reply), scores_(scores) {}
  void begin(size_t members) {
    reply_.array(static_cast<int64_t>(scores_ && reply_.resp() == 2 ? members * 2 : members));
  }
  void emit(Slice member, double score) {
    if (scores_ && reply_.resp() > 2) reply_.array(2);
    reply_.bulk(member);
    if (scores_) reply_.real(score);
  }

 private:
  ReplyBatch reply_;
  bool scores_;
};

// The options and arguments of add_members(), which ZADD and GEOADD share. The caller handles propagation.
struct ZaddOptions {
  unsigned flags = 0;
  bool changed = false;  // CH: counts updates, too
};
// Replies with an array for the members from argument 2 on: reply_one(const double* score), with null for a
// missing member.
template <class F>
void reply_for_members(const Call& call, const F& reply_one) {
  const FoundZset found = read_zset(call, 1);
  if (found.wrong) return;
  const CollectionView c = found ? found.collection() : CollectionView{};
  call.reply().array(call.argc() - 2);
  const auto look_up = [&](int i, uint64_t known) __attribute__((always_inline)) {
    double score = 0;
    reply_one(found && zset_score(c, call.arg(i), &score, known) ? &score : nullptr);
  };
  for_each_element(call, 2, 1, [c] { return zset_dict(c); }, look_up);
}

struct ScoredArgument {
  double score;
  Slice member;
  uint64_t hash = 0;  // of the member; 0: not known
};
// Replies, and returns whether the sorted set changed.
bool add_members(const Call& call, const ZaddOptions& options, std::span<const ScoredArgument> members);

}  // namespace kvasir
