#include "datatypes/zset/zset_args.h"

#include <algorithm>
#include <string>

#include "base/math/numbers.h"
#include "commands/module_dialect.h"
#include "commands/propagation_batch.h"

namespace kvasir {

bool parse_float(const Call& call, int arg, double* out, const char* error) {
  const Slice text = call.arg(arg);
  if (parse_double(text, out) || parse_unportable_float(call, text, out)) return true;
  call.reply().error(error);
  return false;
}

bool parse_integer(const Call& call, int arg, int64_t* out, const char* error) {
  if (parse_i64(call.arg(arg), out)) return true;
  call.reply().error(error != nullptr ? error : "ERR value is not an integer or out of range");
  return false;
}

bool parse_integer_from(const Call& call, int arg, int64_t least, int64_t* out, const char* error) {
  int64_t v;
  if (!parse_integer(call, arg, &v, error)) return false;
  if (v < least) {
    call.reply().error(error);
    return false;
  }
  *out = v;
  return true;
}

namespace {

Slice without_parenthesis(Slice bound) { return bound.view().substr(bound.view().starts_with('(') ? 1 : 0); }

// Unlike a score, a bound may begin with spaces, may overflow or underflow, and ends at a NUL. Before
// Valkey 9.2 it could be empty, meaning 0.
bool parse_score_bound(const Call& call, Slice bound, double* out, bool* open) {
  const Slice number = without_parenthesis(bound);
  *open = number.size < bound.size;
  if (parse_double(number, out)) return true;
  if (number.empty() && !is_replayed(call)) return false;
  return parse_as_strtod(number.view().substr(0, number.view().find('\0')), out);
}

bool parse_lex_bound(const Slice& s, LexBound* out) {
  if (s.empty()) return false;
  switch (s[0]) {
    case '+':
    case '-':
      *out = {s[0] == '+' ? LexBound::kGreatest : LexBound::kLeast, true, {}};
      return s.size == 1 || s[1] == '\0';
    case '(':
    case '[':
      *out = {LexBound::kBytes, s[0] == '(', {s.data + 1, s.size - 1}};
      return true;
    default:
      return false;
  }
}

}  // namespace

bool parse_score_range(const Call& call, int min, int max, ScoreRange* out) {
  if (parse_score_bound(call, call.arg(min), &out->min, &out->min_open) &&
      parse_score_bound(call, call.arg(max), &out->max, &out->max_open)) {
    return true;
  }
  call.reply().error("ERR min or max is not a float");
  return false;
}

bool is_portable_bound(Slice bound) { return is_portable_float(without_parenthesis(bound)); }

bool parse_lex_range(const Call& call, int min, int max, LexRange* out) {
  if (parse_lex_bound(call.arg(min), &out->min) && parse_lex_bound(call.arg(max), &out->max)) return true;
  call.reply().error("ERR min or max not valid string range item");
  return false;
}

RankInterval rank_interval(int64_t start, int64_t end, size_t size) {
  const auto n = static_cast<int64_t>(size);
  if (start < 0) start = std::max<int64_t>(0, n + start);
  if (end < 0) end = n + end;
  if (start > end || start >= n) return {0, 0};
  return {static_cast<size_t>(start), static_cast<size_t>(std::min(end, n - 1)) + 1};
}

bool scores_are_equal(CollectionView c) {
  return ZsetCursor(c, 0).score() == ZsetCursor(c, zset_size(c) - 1).score();
}

RankInterval walk_lex_range(CollectionView c, const LexRange& range, const LexWalk& walk) {
  const size_t size = zset_size(c);
  char tmp[kInt64Chars + 1];
  const auto is_low = [&](const ZsetCursor& at) { return range.below(at.member(tmp)); };
  const auto is_high = [&](const ZsetCursor& at) { return !range.not_above(at.member(tmp)); };
  if (is_low(ZsetCursor(c, size - 1)) || is_high(ZsetCursor(c, 0))) return {0, 0};

  ZsetCursor at(c, walk.reverse ? size - 1 : 0);
  size_t steps = 0;
  const auto step = [&] {
    walk.reverse ? at.prev() : at.next();
    steps++;
  };
  const auto is_past = [&] { return steps == size || (walk.reverse ? is_low(at) : is_high(at)); };
  while (walk.reverse ? is_high(at) : is_low(at)) step();
  if (is_past() || walk.skip >= size - steps) return {0, 0};
  for (size_t i = 0; i < walk.skip; i++) step();
  const size_t first = steps;
  while (steps - first < walk.limit && !is_past()) step();
  return walk.reverse ? RankInterval{size - steps, size - first} : RankInterval{first, steps};
}

void propagate_zset(const Call& call, int key_arg, CollectionView c) {
  const KeyRef k = call.key(key_arg);
  if (call.db().find(k) != nullptr) propagate_overwrite(call, k.key);
  if (zset_size(c) == 0) return;
  PropagationBatch batch(call, "ZADD", k.key);
  char score[kDoubleChars], tmp[kInt64Chars + 1];
  for (ZsetCursor at(c, 0); at.valid(); at.next()) {
    batch.add({Slice(score, format_double(score, at.score())), at.member(tmp)});
  }
  batch.flush();
}

void store_zset(const Call& call, int key_arg, Collection c, const char* event, uint64_t dirty) {
  KeyWriter key = write_key(call, key_arg);
  if (zset_size(c) == 0) {
    zset_destroy(c);
    key.del(call.ks().lazyfree_server_del);
    return;
  }
  key.set(Entry::make_collection(key.name(), Type::kZset, c));
  key.changed(kNotifyZset, event, dirty);
}

void remove_ranks(KeyWriter& key, RankInterval ranks, const char* event) {
  if (ranks.size() == 0) return;
  if (ranks.size() == zset_size(key.view())) {
    key.remove_all_elements();
  } else {
    zset_erase(&key.edit(), ranks);
  }
  key.changed(kNotifyZset, event, ranks.size());
}

}  // namespace kvasir
