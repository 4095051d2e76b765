// Sorted sets: adding, removing and looking up members, counting.
#include <algorithm>
#include <array>
#include <cmath>
#include <vector>

#include "base/math/numbers.h"
#include "base/strings/glob.h"
#include "commands/scan_args.h"
#include "commands/slicing.h"
#include "datatypes/zset/descriptor.h"
#include "datatypes/zset/zset_args.h"

namespace kvasir {

namespace {

constexpr const char* kNotANumber = "ERR resulting score is not a number (NaN)";

// ------------------------------------------------------------------ adding

// Parses one option. Returns false if the word is not an option.
bool zadd_option(const Slice& word, ZaddOptions* options) {
  constexpr std::pair<const char*, unsigned> kFlags[] = {
      {"nx", kZaddNx}, {"xx", kZaddXx}, {"incr", kZaddIncrement}, {"gt", kZaddGt}, {"lt", kZaddLt}};
  if ((word.size != 2 && word.size != 4) || word[0] <= '9') return false;
  if (equals_nocase(word, "ch")) {
    options->changed = true;
    return true;
  }
  for (const auto& [name, flag] : kFlags) {
    if (!equals_nocase(word, name)) continue;
    options->flags |= flag;
    return true;
  }
  return false;
}

// A fixed-size array that is stored inline when small, and on the heap otherwise.
class ScoredArguments {
 public:
  explicit ScoredArguments(size_t n) : size_(n) {
    if (n > few_.size()) many_.resize(n);
  }
  ScoredArgument* data() { return size_ > few_.size() ? many_.data() : few_.data(); }
  std::span<const ScoredArgument> all() { return {data(), size_}; }

 private:
  size_t size_;
  std::array<ScoredArgument, 8> few_;
  std::vector<ScoredArgument> many_;
};

// `first`: the argument with the first score.
[[gnu::noinline]] void propagate_decimal_scores(const Call& call, int first,
                                                std::span<const ScoredArgument> members) {
  std::vector<Slice> argv(call.argv.begin(), call.argv.begin() + first);
  std::vector<std::array<char, kDoubleChars>> digits(members.size());
  for (size_t i = 0; i < members.size(); i++) {
    argv.emplace_back(digits[i].data(), format_double(digits[i].data(), members[i].score));
    argv.push_back(members[i].member);
  }
  call.propagation().rewrite(argv);
}

void zadd_generic(const Call& call, ZaddOptions options) {
  int first = 2;
  while (first < call.argc() && zadd_option(call.arg(first), &options)) first++;
  const int rest = call.argc() - first;
  if (rest == 0 || rest % 2 != 0) return call.syntax_error();
  const bool nx = options.flags & kZaddNx;
  const bool gt = options.flags & kZaddGt;
  const bool lt = options.flags & kZaddLt;
  if (nx && (options.flags & kZaddXx)) {
    return call.reply().error("ERR XX and NX options at the same time are not compatible");
  }
  if ((gt && nx) || (lt && nx) || (gt && lt)) {
    return call.reply().error("ERR GT, LT, and/or NX options at the same time are not compatible");
  }
  if ((options.flags & kZaddIncrement) && rest > 2) {
    return call.reply().error("ERR INCR option supports a single increment-element pair");
  }
  ScoredArguments members(static_cast<size_t>(rest / 2));
  bool is_portable = true;
  for (int i = 0; i < rest / 2; i++) {
    ScoredArgument& m = members.data()[i];
    if (!parse_double(call.arg(first + 2 * i), &m.score)) [[unlikely]] {
      if (!parse_float(call, first + 2 * i, &m.score)) return;
      is_portable = false;
    }
    m.member = call.arg(first + 2 * i + 1);
    m.hash = call.known_hash(first + 2 * i + 1);
  }
  if (add_members(call, options, members.all()) && !is_portable && call.propagating())
    propagate_decimal_scores(call, first, members.all());
}

void zadd_command(Call& call) { zadd_generic(call, {}); }
void zincrby_command(Call& call) { zadd_generic(call, {kZaddIncrement, false}); }

}  // namespace

bool add_members(const Call& call, const ZaddOptions& options, std::span<const ScoredArgument> members) {
  const EncodingLimits& limits = call.core.settings.encodings;
  const bool increment = options.flags & kZaddIncrement;
  Reply& reply = call.reply();

  KeyWriter key = write_key(call, 1, Lookup::kUpsert);
  if (!check_type(call, key, Type::kZset)) return false;
  if (!key.exists() && (options.flags & kZaddXx)) {
    increment ? reply.null() : reply.integer(0);
    return false;
  }
  size_t longest = 0;
  for (const ScoredArgument& m : members) longest = std::max(longest, m.member.size);
  if (key.exists()) {
    zset_expect(&key.edit(), limits, members.size(), longest);
  } else {
    key.create(Type::kZset, zset_make(limits, members.size(), longest));
  }
  Collection& c = key.edit();

  int64_t added = 0, updated = 0;
  double score = 0;
  ZaddResult result = ZaddResult::kSkipped;
  const auto add = [&](const ScoredArgument& m, uint64_t hash) __attribute__((always_inline)) {
    score = m.score;
    result = zset_add(&c, limits, m.member, options.flags, &score, hash);
    if (result == ZaddResult::kAdded) added++;
    if (result == ZaddResult::kUpdated) updated++;
  };
  if (members.size() == 1) {
    add(members[0], members[0].hash);
  } else {
    // Only an increment, which has one member, can give NaN.
    Lookahead ahead(members.size(), 1, [members](size_t i) { return members[i].member; });
    for (size_t i = 0; i < members.size(); i++) add(members[i], ahead.hash(zset_dict(c), i, members[i].hash));
  }
  key.changed(kNotifyZset, increment ? "zincr" : "zadd", static_cast<uint64_t>(added + updated));
  if (result == ZaddResult::kNan) {
    reply.error(kNotANumber);
  } else if (!increment) {
    reply.integer(options.changed ? added + updated : added);
  } else {
    result == ZaddResult::kSkipped ? reply.null() : reply.real(score);
  }
  return added + updated > 0;
}

namespace {

// ------------------------------------------------------------------ removing

void zrem_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, Type::kZset)) return;
  if (!key.exists()) return call.reply().integer(0);
  Collection& c = key.edit();
  int64_t removed = 0;
  const auto remove = [&](int i, uint64_t known) { removed += zset_remove(&c, call.arg(i), known) ? 1 : 0; };
  for_each_element(call, 2, 1, [&c] { return zset_dict(c); }, remove);
  key.changed(kNotifyZset, "zrem", static_cast<uint64_t>(removed));
  call.reply().integer(removed);
}

// Returns false if the command was queued to run later, and has changed nothing.
bool remove_interval(const Call& call, KeyWriter& key, RankInterval ranks, const char* event) {
  const size_t size = zset_size(key.view());
  const bool partial = ranks.size() < size && key.view().encoding == Encoding::kSkiplist;
  const Slicing how = partial ? plan_work(call, *key.entry(), ranks.size(), size) : Slicing::kWhole;
  if (how == Slicing::kWhole) {
    remove_ranks(key, ranks, event);
    call.reply().integer(static_cast<int64_t>(ranks.size()));
  } else if (how == Slicing::kSliced) {
    edit_in_slices(call, key, [ranks](Collection& c, Reply& reply) {
      zset_erase(&c, ranks);
      reply.integer(static_cast<int64_t>(ranks.size()));
    });
    key.changed(kNotifyZset, event, ranks.size());
  }
  return how != Slicing::kQueued;
}

void zremrangebyrank_command(Call& call) {
  int64_t start, end;
  if (!parse_integer(call, 2, &start) || !parse_integer(call, 3, &end)) return;
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, Type::kZset)) return;
  if (!key.exists()) return call.reply().integer(0);
  remove_interval(call, key, rank_interval(start, end, zset_size(key.view())), "zremrangebyrank");
}

// ZREMRANGEBYSCORE and ZREMRANGEBYLEX.
template <class Range>
void remove_range(Call& call, bool (*parse)(const Call&, int, int, Range*), const char* event) {
  Range range;
  if (!parse(call, 2, 3, &range)) return;
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, Type::kZset)) return;
  if (!key.exists()) return call.reply().integer(0);
  const RankInterval ranks = ranks_in(key.view(), range);
  // Ranks are propagated if another server could refuse the range, or find other members in it.
  const bool by_rank =
      call.propagating() && ranks.size() > 0 &&
      (std::is_same_v<Range, LexRange> ? !scores_are_equal(key.view())
                                       : !is_portable_bound(call.arg(2)) || !is_portable_bound(call.arg(3)));
  if (remove_interval(call, key, ranks, event) && by_rank) {
    call.propagation().rewrite(
        {"ZREMRANGEBYRANK", key.name(), std::to_string(ranks.first), std::to_string(ranks.end - 1)});
  }
}

void zremrangebyscore_command(Call& call) {
  remove_range<ScoreRange>(call, parse_score_range, "zremrangebyscore");
}
void zremrangebylex_command(Call& call) { remove_range<LexRange>(call, parse_lex_range, "zremrangebylex"); }

// ------------------------------------------------------------------ reading

void zcard_command(Call& call) {
  const FoundZset found = read_zset(call, 1);
  if (found.wrong) return;
  call.reply().integer(found ? static_cast<int64_t>(zset_size(found.collection())) : 0);
}

void zscore_command(Call& call) {
  const FoundZset found = read_zset(call, 1);
  if (found.wrong) return;
  double score = 0;
  const bool exists = found && zset_score(found.collection(), call.arg(2), &score, call.known_hash(2));
  exists ? call.reply().real(score) : call.reply().null();
}

void zmscore_command(Call& call) {
  reply_for_members(
      call, [&](const double* score) { score == nullptr ? call.reply().null() : call.reply().real(*score); });
}

void zrank_generic(const Call& call, bool reverse) {
  Reply& reply = call.reply();
  if (call.argc() > 4) {
    return reply.errorf("ERR wrong number of arguments for '%s' command", call.command.fullname.c_str());
  }
  const bool with_score = call.argc() == 4;
  if (with_score && !equals_nocase(call.arg(3), "withscore")) return call.syntax_error();
  const FoundZset found = read_zset(call, 1);
  if (found.wrong) return;
  double score;
  std::optional<size_t> rank;
  if (found) rank = zset_rank(found.collection(), call.arg(2), &score, call.known_hash(2));
  if (!rank) {
    with_score ? reply.null_array() : reply.null();
    return;
  }
  if (reverse) rank = zset_size(found.collection()) - 1 - *rank;
  if (with_score) reply.array(2);
  reply.integer(static_cast<int64_t>(*rank));
  if (with_score) reply.real(score);
}

void zrank_command(Call& call) { zrank_generic(call, false); }
void zrevrank_command(Call& call) { zrank_generic(call, true); }

template <class Range>
void count_range(Call& call, bool (*parse)(const Call&, int, int, Range*)) {
  Range range;
  if (!parse(call, 2, 3, &range)) return;
  const FoundZset found = read_zset(call, 1);
  if (found.wrong) return;
  call.reply().integer(found ? static_cast<int64_t>(ranks_in(found.collection(), range).size()) : 0);
}

void zcount_command(Call& call) { count_range<ScoreRange>(call, parse_score_range); }
void zlexcount_command(Call& call) { count_range<LexRange>(call, parse_lex_range); }

void zscan_command(Call& call) {
  ScanOptions options;
  if (!parse_scan_cursor(call, 2, &options)) return;
  const FoundZset found = read_zset(call, 1);
  if (found.wrong) return;
  Reply& reply = call.reply();
  if (!found) {
    reply.array(2);
    reply.bulk("0");
    return reply.array(0);
  }
  if (!parse_scan_options(call, ScanOf::kZset, 3, &options)) return;

  // The cursor precedes the members in the reply, so collect them first. The slices stay valid: nothing
  // changes.
  const CollectionView c = found.collection();
  const bool big = c.encoding != Encoding::kListpack;
  std::vector<std::pair<Slice, double>> members;
  const auto visit = [&](const Slice& member, double score) {
    if (!options.filtered || glob_match(options.pattern, member)) members.emplace_back(member, score);
  };
  uint64_t cursor = 0;
  if (big) {
    cursor = options.cursor;
    uint64_t steps = static_cast<uint64_t>(options.count) * 10;
    int64_t sampled = 0;
    do {
      cursor = zset_scan(c, cursor, [&](const Slice& member, double score) {
        sampled++;
        visit(member, score);
      });
    } while (cursor != 0 && steps-- != 0 && sampled < options.count);
  }
  reply.array(2);
  char digits[24];
  reply.bulk({digits, format_u64(digits, cursor)});
  const Output::Mark mark = reply.begin_aggregate();
  ReplyBatch batch(reply);
  int64_t n = 0;
  for (const auto& [member, score] : members) {
    char text[kDoubleChars];
    batch.bulk(member);
    if (!options.names_only) batch.bulk({text, std::min(format_double_long(text, score), sizeof text)});
    n++;
  }
  if (!big) {
    const ListpackView listpack(c.data);
    char tmp[kInt64Chars + 1];
    Listpack::Pos at = listpack.first();
    for (size_t left = zset_size(c); left > 0; left--) {
      const Slice member = listpack.take(&at).str(tmp);
      const ListpackItem score = listpack.take(&at);
      if (options.filtered && !glob_match(options.pattern, member)) continue;
      batch.bulk(member);
      if (!options.names_only) batch.bulk(score.str(tmp));
      n++;
    }
  }
  batch.flush();
  reply.end_array(mark, options.names_only ? n : 2 * n);
}

}  // namespace

void register_zset_commands(HandlerMap& map) {
  map["zadd"] = zadd_command;
  map["zincrby"] = zincrby_command;
  map["zrem"] = zrem_command;
  map["zremrangebyrank"] = zremrangebyrank_command;
  map["zremrangebyscore"] = zremrangebyscore_command;
  map["zremrangebylex"] = zremrangebylex_command;
  map["zcard"] = zcard_command;
  map["zscore"] = zscore_command;
  map["zmscore"] = zmscore_command;
  map["zrank"] = zrank_command;
  map["zrevrank"] = zrevrank_command;
  map["zcount"] = zcount_command;
  map["zlexcount"] = zlexcount_command;
  map["zscan"] = zscan_command;
}

}  // namespace kvasir
