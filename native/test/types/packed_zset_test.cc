// Packed sorted sets against the tree, which clients must not be able to tell from them.
#include "types/zset/packed_zset.h"

#include <cmath>
#include <set>
#include <string>

#include "base/math/rng.h"
#include "check.h"
#include "command_bench.h"
#include "engine/memory/defrag.h"
#include "keyspace/value.h"
#include "persist/rdb/rdb_object.h"
#include "types/zset/zset.h"

using namespace kvasir;

namespace {

// Mostly near a power of two, where the width of a stored score changes.
double edge_score(Rng& rng) {
  constexpr double kOthers[] = {0.0, -0.0, 0.5, 1e300, HUGE_VAL, -HUGE_VAL, 5e-324};
  if (rng.below(4) == 0) return kOthers[rng.below(std::size(kOthers))];
  const double v = std::ldexp(1, static_cast<int>(rng.below(66))) + static_cast<double>(rng.below(3)) - 1;
  return rng.below(2) == 0 ? v : -v;
}

std::string score_text(Rng& rng, bool equal) {
  char text[kDoubleChars];
  const double score = equal               ? 1
                       : rng.below(2) == 0 ? edge_score(rng)
                                           : static_cast<double>(100 + rng.below(300));
  return {text, format_double(text, score)};
}

std::string random_command(Rng& rng, bool equal) {
  const uint64_t n = rng.below(260);
  const std::string member = n == 0 ? "''" : (n % 3 == 0 ? "" : std::string(n % 90, 'm')) + std::to_string(n);
  const std::string score = score_text(rng, equal), rank = std::to_string(rng.below(200));
  switch (rng.below(24)) {
    case 0:
      return "ZREM z " + member + " 3";
    case 1:
      return "ZREMRANGEBYRANK z " + rank + " " +
             std::to_string(std::stoul(rank) + rng.below(rng.below(9) == 0 ? 99 : 3));
    case 2:
      return rng.below(2) == 0 ? "ZPOPMIN z" : "ZPOPMAX z 2";
    case 3:
      return "ZRANK z " + member + " WITHSCORE";
    case 4:
      return "ZMSCORE z 6 " + member;
    case 5:
      return "ZRANGE z (" + score + " " + score_text(rng, equal) + " BYSCORE WITHSCORES";
    case 6:
      return "ZREVRANGEBYLEX z [" + member + " (3";
    case 7:
      return "ZRANGE z " + rank + " -1 REV WITHSCORES";
    case 8:
      return "ZADD z XX GT CH " + score + " " + member;
    case 9:
      return equal ? "ZCARD z" : "ZINCRBY z " + std::to_string(rng.below(9)) + " " + member;
    default:
      return "ZADD z CH " + score + " " + member;
  }
}

std::string saved(const Entry& entry) {
  std::string rdb(1, static_cast<char>(rdb_type_of(entry)));
  RdbWriter out(&rdb, true);
  rdb_save_value(out, entry);
  return rdb;
}

void add_numbered(CommandBench& b, size_t first, size_t end) {
  for (size_t i = first; i < end; i++) b.run("ZADD z " + std::to_string(i) + " m" + std::to_string(i));
}

}  // namespace

TEST(commands_and_files_equal_those_of_the_tree) {
  const HeapScope heap;
  for (uint64_t seed = 1; seed <= 4; seed++) {
    Rng rng(seed);
    CommandBench packed, tree;
    tree.core.settings.encodings.zset_max_listpack_entries = 0;
    packed.core.settings.encodings.zset_max_listpack_value = 0;
    Defragmenter defrag(&packed.core.keyspace);
    defrag.settings.enabled = defrag.scan.relocator.force = true;
    const auto run = [&](const std::string& line) {
      CHECK_EQ(packed.run(line), tree.run(line));
      packed.arena.reset();
      tree.arena.reset();
    };
    for (int step = 0; step < 2500; step++) {
      if (packed.entry("z") == nullptr) run("ZADD z 1 first");
      const Entry& entry = *packed.entry("z");
      CHECK(entry.encoding() == Encoding::kPackedSkiplist &&
            PackedZsetView(entry.collection().data).is_consistent());
      if (step % 100 == 99) {
        CHECK(saved(entry) == saved(*tree.entry("z")));
        for (const char* line :
             {"OBJECT ENCODING z", "COPY z copy", "RENAME copy z", "ZRANDMEMBER z 300 WITHSCORES"})
          run(line);
        for (defrag.request_pass(); defrag.running();) defrag.run_slice();
      }
      run(random_command(rng, seed == 4));
    }
  }
}

TEST(a_set_is_converted_once_at_each_limit) {
  CommandBench b;
  const auto encoding = [&] { return b.entry("z")->encoding(); };
  add_numbered(b, 0, 128);
  CHECK(encoding() == Encoding::kListpack);
  add_numbered(b, 128, 129);
  b.run("ZPOPMAX z 100");
  CHECK(encoding() == Encoding::kPackedSkiplist && b.encoding("z") == "skiplist");
  add_numbered(b, 0, PackedZset::kMaxMembers);
  CHECK(encoding() == Encoding::kPackedSkiplist);
  b.run("ZADD z 0 one-more");
  b.run("ZPOPMAX z 100");
  CHECK(encoding() == Encoding::kSkiplist);
  for (const char* store : {"ZRANGESTORE z z 0 -1", "ZUNIONSTORE z 1 z"}) {
    b.run(store);
    CHECK(encoding() == Encoding::kPackedSkiplist);
  }
  b.run("ZADD z 0 " + std::string(PackedZset::kMaxRecordBytes, 'm'));
  CHECK(encoding() == Encoding::kSkiplist && b.run("ZCARD z") == ":174");
}

TEST(a_lower_limit_applies_to_the_next_new_member) {
  CommandBench b;
  add_numbered(b, 0, 200);
  b.core.settings.encodings.zset_max_listpack_entries = 16;
  b.run("ZINCRBY z 1 m0");
  CHECK(b.entry("z")->encoding() == Encoding::kPackedSkiplist);
  add_numbered(b, 200, 201);
  CHECK(b.entry("z")->encoding() == Encoding::kSkiplist && b.run("ZCARD z") == ":201");
}

TEST(a_scan_takes_steps_and_survives_the_conversion) {
  const EncodingLimits limits;
  for (size_t steps_before = 0; steps_before < 32; steps_before += 5) {
    Collection c = zset_make(limits, 200, 0);
    const auto add = [&](const std::string& prefix) {
      for (int i = 0; i < 200; i++) {
        double score = i;
        zset_add(&c, limits, prefix + std::to_string(i), 0, &score);
      }
    };
    add("old");
    std::set<std::string> seen;
    uint64_t cursor = 0;
    size_t steps = 0;
    do {
      if (steps++ == steps_before) add("new");
      cursor = zset_scan(c, cursor, [&](Slice member, double /*score*/) {
        if (member[0] == 'o') seen.insert(member.str());
      });
    } while (cursor != 0);
    CHECK(c.encoding == Encoding::kSkiplist && seen.size() == 200);
    zset_destroy(c);
  }
}

TEST_MAIN()
