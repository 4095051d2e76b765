// Collections that are delivered in pieces: whatever is done to them between the slices of several walks,
// each walk delivers what there was when it began, and a write costs no more than what it writes.
#include "types/collection_walk.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/math/rng.h"
#include "base/threads/background.h"
#include "check.h"
#include "collection_images.h"
#include "command_bench.h"
#include "commands/handlers.h"
#include "keyspace/dict_upkeep.h"
#include "keyspace/expire_cycle.h"
#include "persist/aof/aof_save.h"
#include "rdb_fixture.h"

namespace kvasir {
namespace {

// A walk with what it shall deliver.
class Watched {
 public:
  virtual ~Watched() = default;
  // False: it is through, and everything was right.
  virtual bool step() = 0;
  void finish() {
    while (step()) {
    }
  }
};

// To one that gathers.
class Direct final : public Watched {
 public:
  explicit Direct(Keyspace& ks) : expected_(images_of(ks)), walk_(ks.start_walk(&target)) {
    CHECK(walk_ != nullptr);
  }
  bool step() override {
    if (walk_->step(0)) return true;
    CHECK_EQ(target.under_way, 0);
    CHECK_EQ(walk_->delivered(), expected_.size());
    compare(expected_, target.images);
    return false;
  }
  Gathered target;

 private:
  Images expected_;
  std::unique_ptr<SnapshotWalk> walk_;
};

// To an RDB file, which is then loaded.
class File final : public Watched {
 public:
  explicit File(Keyspace& ks)
      : path_(test::temporary_path()),
        writer_(open(path_.c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC), options_for(ks)),
        target_(&ks, &writer_, {}),
        expected_(images_of(ks)),
        walk_(ks.start_walk(&target_)) {
    CHECK(walk_ != nullptr);
  }
  ~File() override { unlink(path_.c_str()); }
  bool step() override {
    if (walk_->step(0)) return true;
    target_.end();
    writer_.wait();
    test::Data copy;
    const test::Loaded loaded = test::load_pushed(copy, test::contents(path_), 1 << 20);
    CHECK(loaded.result == RdbLoadResult::kOk);
    for (const std::string& line : loaded.lines) {
      if (loaded.result != RdbLoadResult::kOk) std::cerr << line << "\n";
    }
    compare(expected_, images_of(copy.ks));
    return false;
  }

 private:
  static FileWriter::Options options_for(Keyspace& ks) {
    FileWriter::Options options;
    options.memory = &ks.snapshot_memory();
    return options;
  }

  std::string path_;
  FileWriter writer_;
  RdbFileTarget target_;
  Images expected_;
  std::unique_ptr<SnapshotWalk> walk_;
};

struct Bench : CommandBench {
  explicit Bench(size_t open_from = 16)
      : cycle(&core.keyspace, [] { return uint64_t{0}; }), upkeep(&core.keyspace) {
    propagating = false;
    ks().snapshots().open_from = open_from;
    // Deadlines that are to come are still to come for who loads a file.
    ks().now_ms = wall_ms() + 1'000'000'000;
  }
  ~Bench() { background_drain(); }
  Keyspace& ks() { return core.keyspace; }
  void sweep() {
    while (ks().snapshots().maintain(~uint64_t{0})) {
    }
  }
  // `line` with $ replaced by each of first, first + 1, ..., some at a time: what comes after the first *.
  void run_many(const std::string& head, const std::string& item, size_t first, size_t n) {
    while (n > 0) {
      std::string line = head;
      for (size_t i = 0; i < 500 && n > 0; i++, n--, first++) {
        line += ' ';
        for (const char c : item) line += c == '$' ? std::to_string(first) : std::string(1, c);
      }
      run(line);
    }
  }
  ExpireCycle cycle;
  DictUpkeep upkeep;
};

// Commands of every kind that change data, on a few large collections.
class Writer {
 public:
  static constexpr size_t kElements = 4000;  // names are drawn from so many

  Writer(Bench* bench, uint64_t seed) : b_(*bench), rng_(seed) {}

  void once() {
    b_.client->db = rng_.below(8) == 0 ? 1 : 0;
    static const char* const kForms[] = {
        "HSET h# f% v%",
        "HSET h# f% L",
        "HSET h# f% a f% b f% c f% d n% e",
        "HDEL h# f% f% f% n%",
        "HINCRBY h# c% 3",
        "HPEXPIRE h# % FIELDS 2 f% f%",
        "HPEXPIRE h# 100000 FIELDS 2 f% f%",
        "HPERSIST h# FIELDS 2 f% f%",
        "HGETEX h# PX % FIELDS 1 f%",
        "HGETDEL h# FIELDS 2 f% f%",
        "HSETEX h# PX % FIELDS 1 f% y",
        "SADD e# m% m% n%",
        "SREM e# m% m% m% n%",
        "SPOP e#",
        "SPOP e# 20",
        "SPOP e# 400",
        "SMOVE e# e# m%",
        "ZADD z# % m% 1.5 n% -3 o%",
        "ZADD z# XX % m% % m%",
        "ZADD z# GT 4000 m%",
        "ZINCRBY z# 700 m%",
        "ZINCRBY z# -700 m%",
        "ZREM z# m% m% n%",
        "ZPOPMIN z# 5",
        "ZPOPMAX z# 5",
        "ZREMRANGEBYRANK z# 100 140",
        "ZREMRANGEBYRANK z# -40 -1",
        "ZREMRANGEBYSCORE z# 900 920",
        "GEOADD z# 13.3 38.1 m%",
        "LPUSH l# v% L v%",
        "RPUSH l# v% v% L L v%",
        "LPOP l# 7",
        "RPOP l# 30",
        "LSET l# % w%",
        "LSET l# % P",
        "LREM l# 0 v%",
        "LREM l# -1 v%",
        "LTRIM l# 3 -8",
        "LINSERT l# BEFORE v% x%",
        "LINSERT l# AFTER v% P",
        "LMOVE l# l# LEFT RIGHT",
        "RPUSH l# P",
        "XADD x# ! f v% g w",
        "XADD x# ! f L",
        "XADD x# MAXLEN ~ 1000 ! f v%",
        "XDEL x# %-1 %-1 %-1 %-1 %-1 %-1",
        "XTRIM x# MINID %",
        "XGROUP CREATE x# g~ 0",
        "XREADGROUP GROUP g~ c~ COUNT 40 STREAMS x# >",
        "XREADGROUP GROUP g~ c~ COUNT 10 STREAMS x# 0",
        "XCLAIM x# g~ c~ 0 %-1 %-1 %-1 FORCE",
        "XAUTOCLAIM x# g~ c~ 0 % COUNT 30 JUSTID",
        "XACK x# g~ %-1 %-1 %-1 %-1 %-1",
        "XGROUP CREATECONSUMER x# g~ c~",
        "EXPIRE h# 100000",
        "PERSIST h#",
    };
    // What ends a collection, and what is as much work as it has elements.
    static const char* const kRare[] = {
        "DEL h#",
        "UNLINK e# z#",
        "DEL l#",
        "UNLINK x#",
        "PEXPIRE e# 1",
        "RENAME h# h#",
        "RENAME z# h#",
        "RENAME l# l#",
        "RENAME e# x#",
        "MOVE h# 1",
        "MOVE x# 1",
        "COPY h# h# REPLACE",
        "COPY l# l# REPLACE",
        "COPY x# x# DB 1 REPLACE",
        "SUNIONSTORE e# e# e#",
        "SDIFFSTORE e# e# e#",
        "ZUNIONSTORE z# 2 z# z#",
        "ZRANGESTORE z# z# 0 900",
        "SORT l# ALPHA STORE l#",
        "SET h# string",
        "SPOP e# 3000",
        "LTRIM l# 1 20",
        "LTRIM l# -3 -1",
        "ZREMRANGEBYRANK z# 10 -10",
        "XTRIM x# MAXLEN 15",
        "XGROUP DELCONSUMER x# g~ c~",
        "XGROUP DESTROY x# g~",
        "XGROUP SETID x# g~ 0",
        "XREADGROUP GROUP g~ c~ COUNT 3000 STREAMS x# >",
        "XSETID x# !",
    };
    run(rng_.below(30) == 0 ? kRare[rng_.below(std::size(kRare))] : kForms[rng_.below(std::size(kForms))]);
    if (rng_.below(16) == 0) b_.ks().now_ms += static_cast<int64_t>(rng_.below(100));
    if (rng_.below(16) == 0) b_.cycle.begin(10);
    if (rng_.below(20) == 0) b_.upkeep.run(true, 10);
    if (rng_.below(400) == 0) b_.ks().swap(0, 1);
    if (rng_.below(2000) == 0) b_.ks().flush(static_cast<int>(rng_.below(3)) - 1, rng_.below(2) == 0);
    if (rng_.below(100) == 0) resize();
    if (rng_.below(100) == 0)
      b_.core.settings.encodings.list_compress_depth = static_cast<int64_t>(rng_.below(3));
  }
  // Many elements more or less: tables change their size, and collections are made anew.
  void resize() {
    const bool more = rng_.below(5) > 1;
    const size_t n = rng_.below(more ? kElements : kElements * 3 / 4);
    const std::string k = std::to_string(rng_.below(3));
    const size_t first = rng_.below(kElements - n + 1);
    switch (rng_.below(5)) {
      case 0:
        b_.run_many((more ? "HSET h" : "HDEL h") + k, more ? "f$ v$" : "f$", first, n);
        break;
      case 1:
        b_.run_many((more ? "SADD e" : "SREM e") + k, "m$", first, n);
        break;
      case 2:
        b_.run_many((more ? "ZADD z" : "ZREM z") + k, more ? "$ m$" : "m$", first, n);
        break;
      case 3:
        more ? b_.run_many("RPUSH l" + k, "v$", first, n)
             : static_cast<void>(b_.run("LPOP l" + k + " " + std::to_string(n)));
        break;
      default:
        for (size_t i = 0; i < n && more; i++) run("XADD x# ! f v%");
        if (!more) run("XTRIM x# MAXLEN 300");
    }
  }

 private:
  // # is a number of a key, % one of an element, ~ one of a group or a consumer, ! the next id of a stream, L
  // a long string, P a very long one.
  void run(const std::string& form) {
    std::string line;
    for (const char c : form) {
      const bool word = !line.empty() && line.back() == ' ';
      if (c == '#') {
        line += std::to_string(rng_.below(3));
      } else if (c == '%') {
        line += std::to_string(rng_.below(kElements));
      } else if (c == '~') {
        line += std::to_string(rng_.below(3));
      } else if (c == '!') {
        line += std::to_string(++last_id_) + "-1";
      } else if (c == 'L' && word) {
        line += std::string(rng_.below(1300), 'x') + "y";
      } else if (c == 'P' && word) {
        line += std::string(9000 + rng_.below(12000), 'p');
      } else {
        line += c;
      }
    }
    b_.run(line);
  }
  Bench& b_;
  Rng rng_;
  uint64_t last_id_ = 0;
};

TEST(random_writes_between_random_slices) {
  const char* const from = getenv("KVASIR_SEED");
  const uint64_t first = from == nullptr ? 1 : strtoull(from, nullptr, 10);
  const char* const seeds = getenv("KVASIR_SEEDS");
  const uint64_t n = seeds == nullptr ? 12 : strtoull(seeds, nullptr, 10);
  for (uint64_t seed = first; seed < first + n; seed++) {
    Bench b(1 + seed % 64);
    b.core.settings.encodings.list_max_listpack_size = 6;
    b.core.settings.encodings.stream_node_max_entries = 7;
    if (seed % 2 == 0) {
      // Everything is spilled, and collections are completed out of turn.
      b.ks().snapshot_memory().set_limit(1);
      b.ks().snapshot_memory().set_directory("/tmp");
    }
    Rng rng(seed);
    Writer writer(&b, seed * 1000);
    for (int i = 0; i < 15; i++) writer.resize();
    std::vector<std::unique_ptr<Watched>> walks;
    for (int i = 0; i < 4000; i++) {
      if (walks.size() < Snapshots::kMost && rng.below(80) == 0) {
        walks.push_back(rng.below(3) == 0 ? std::unique_ptr<Watched>(std::make_unique<File>(b.ks()))
                                          : std::make_unique<Direct>(b.ks()));
      }
      if (!walks.empty() && rng.below(2) == 0) {
        const size_t at = rng.below(walks.size());
        // Now and then one is given up.
        if (!walks[at]->step() || rng.below(800) == 0) {
          walks.erase(walks.begin() + static_cast<std::ptrdiff_t>(at));
          b.sweep();
        }
      }
      if (rng.below(3) == 0) b.ks().snapshots().maintain(0);
      writer.once();
    }
    for (auto& w : walks) w->finish();
    walks.clear();
    b.sweep();
    CHECK(!b.ks().snapshots().active());
    background_drain();
    CHECK_EQ(b.ks().snapshot_memory().used() + b.ks().snapshot_memory().exempt(), size_t{0});
    if (test::failures() != 0) {
      std::cerr << "seed " << seed << "\n";
      return;
    }
  }
}

// What one command makes a walk deliver that has not come to the collection, or is in the middle of it.
size_t cost(Bench& b, Direct& w, const std::string& command) {
  const size_t before = w.target.pieces;
  b.run(command);
  return w.target.pieces - before;
}

TEST(a_write_costs_what_it_writes) {
  Bench b;
  b.core.settings.encodings.list_max_listpack_size = 10;
  b.core.settings.encodings.stream_node_max_entries = 10;
  b.run_many("HSET h", "f$ v", 0, 20000);
  b.run_many("SADD e", "m$", 0, 20000);
  b.run_many("ZADD z", "$ m$", 0, 20000);
  b.run_many("RPUSH l", "v$", 0, 20000);
  for (int i = 1; i <= 3000; i++) b.run("XADD x " + std::to_string(i) + "-1 f v");
  Direct w(b.ks());
  CHECK_EQ(cost(b, w, "HSET h f1 x f2 y new z"), size_t{2});
  CHECK_EQ(cost(b, w, "HSET h f1 x f2 y new a"), size_t{0});
  CHECK_EQ(cost(b, w, "HDEL h f1 f3 new"), size_t{1});
  CHECK_EQ(cost(b, w, "HSET h f3 z"), size_t{0});
  CHECK_EQ(cost(b, w, "HPEXPIRE h 5 FIELDS 2 f4 f5"), size_t{2});
  CHECK_EQ(cost(b, w, "SREM e m1 m2 none"), size_t{2});
  CHECK_EQ(cost(b, w, "SADD e m1 m3 m4"), size_t{0});
  CHECK_EQ(cost(b, w, "SPOP e 10"), size_t{10});
  CHECK_EQ(cost(b, w, "ZINCRBY z -7000 m15000"), size_t{1});
  CHECK_EQ(cost(b, w, "ZADD z 3 m15000"), size_t{0});
  CHECK_EQ(cost(b, w, "ZREMRANGEBYRANK z 100 149"), size_t{50});
  CHECK_EQ(cost(b, w, "ZPOPMAX z 3"), size_t{3});
  CHECK_EQ(cost(b, w, "LPUSH l x"), size_t{0});  // which is kept until it is its turn
  CHECK_EQ(cost(b, w, "EXPIRE x 100000"), size_t{0});
  CHECK_EQ(cost(b, w, "RENAME h other"), size_t{0});
  CHECK_EQ(cost(b, w, "DEL other"), size_t{0});
  CHECK_EQ(cost(b, w, "DEL z"), size_t{0});
  w.finish();
}

TEST(a_first_write_opens_collections_that_the_scan_delivers_whole) {
  Bench b(Snapshots().open_from);
  b.run_many("HSET h", "f$ v", 0, 600);
  b.run_many("SADD e", "m$", 0, 200);
  b.run_many("ZADD z", "$ m$", 0, 300);
  b.run_many("RPUSH l", "v$", 0, 3000);
  for (int i = 1; i <= 500; i++) b.run("XADD x " + std::to_string(i) + "-1 f v");
  Direct w(b.ks());
  for (const char* write : {"HSET h f1 x", "SREM e m1", "ZINCRBY z 1 m1", "LPOP l", "XDEL x 1-1"}) {
    CHECK(cost(b, w, write) <= 1);
  }
  CHECK_EQ(w.target.under_way, 5);
  w.finish();
}

TEST(what_is_pending_in_a_stream) {
  Bench b;
  for (int i = 1; i <= 3000; i++) b.run("XADD x " + std::to_string(i) + "-1 f v");
  for (const char* g : {"a", "b"}) {
    b.run(std::string("XGROUP CREATE x ") + g + " 0");
    b.run(std::string("XREADGROUP GROUP ") + g + " c1 COUNT 1500 STREAMS x >");
    b.run(std::string("XREADGROUP GROUP ") + g + " c2 COUNT 1000 STREAMS x >");
  }
  Direct w(b.ks());
  w.step();
  b.run("XACK x a 1-1 2-1 2000-1");
  b.run("XCLAIM x a c3 0 3-1 4-1 2600-1 FORCE");
  b.run("XREADGROUP GROUP a c1 COUNT 10 STREAMS x 0");
  b.run("XGROUP DELCONSUMER x a c2");
  b.run("XGROUP DESTROY x b");
  b.run("XGROUP CREATE x b 0");
  b.run("XGROUP SETID x a 77-1");
  for (int i = 0; i < 30; i++) w.step();
  b.run("XGROUP DELCONSUMER x a c1");
  b.run("XGROUP DESTROY x a");
  w.finish();
}

TEST(a_slice_ends_within_a_collection) {
  Bench b;
  b.run_many("SADD e", "m$", 0, 20000);
  Direct w(b.ks());
  size_t slices = 0;
  for (; w.step(); slices++) CHECK(w.target.pieces <= (slices + 1) * 400);
  CHECK(slices > 50);
}

TEST(a_table_that_grows_and_shrinks) {
  for (const bool shrinks : {false, true}) {
    Bench b;
    b.run_many("SADD e", "m$", 0, 30000);
    Direct w(b.ks());
    for (int i = 0; i < 40; i++) w.step();
    CHECK(w.target.pieces > 1000 && w.target.pieces < 29000);
    shrinks ? b.run_many("SREM e", "m$", 0, 29900) : b.run_many("SADD e", "x$", 0, 200000);
    for (int i = 0; i < 5000; i++) b.upkeep.run(true, 10);
    if (shrinks) b.run_many("SADD e", "m$", 0, 100);
    w.finish();
  }
}

TEST(a_walk_that_is_given_up) {
  Bench b;
  b.run_many("HSET h", "f$ v", 0, 5000);
  b.run_many("SADD e", "m$", 0, 5000);
  {
    Direct w(b.ks());
    b.run("HSET h f1 x");
    b.run("SREM e m1");
    CHECK_EQ(w.target.under_way, 2);
    w.step();
    b.run("DEL h");
  }
  b.sweep();
  CHECK(!b.ks().snapshots().active());
  CHECK(!value_walked(*b.entry("e")));
  Direct w(b.ks());
  w.finish();
}

TEST(a_stream_whose_ids_go_back) {
  Bench b;
  b.core.settings.encodings.stream_node_max_entries = 10;
  for (int i = 1; i <= 300; i++) b.run("XADD x " + std::to_string(i) + "-1 f v");
  Direct w(b.ks());
  w.step();
  CHECK_EQ(b.run("XTRIM x MAXLEN 0"), ":300");
  CHECK_EQ(b.run("XSETID x 100-1"), "+OK");
  for (int i = 110; i <= 400; i += 3) b.run("XADD x " + std::to_string(i) + "-1 f w");
  CHECK_EQ(b.run("XDEL x 110-1 113-1"), ":2");
  w.finish();
}

// What an append-only file gets; that it makes the same data set, aof_loader_test shows of whole values.
TEST(pieces_as_commands) {
  const std::string path = test::temporary_path();
  Bench b;
  b.core.settings.encodings.list_max_listpack_size = 4;
  b.run_many("HSET h", "f$ v", 0, 130);
  b.run_many("HSET h", "f$ v", 130, 470);
  b.run("HPEXPIRE h 100000 FIELDS 1 f7");
  b.run_many("RPUSH l", "v$", 0, 200);
  b.run("RPUSH l " + std::string(9000, 'p'));
  b.run_many("ZADD z", "$.5 m$", 0, 300);
  b.run("EXPIRE z 100000");
  for (int i = 1; i <= 300; i++) b.run("XADD x " + std::to_string(i) + "-1 f v" + std::to_string(i));
  b.run("XGROUP CREATE x g 5-1");
  b.run("XGROUP CREATECONSUMER x g idle");
  b.run("XREADGROUP GROUP g c COUNT 200 STREAMS x >");
  const Images expected = images_of(b.ks());
  {
    FileWriter writer(open(path.c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC), {});
    AofFileTarget target(&writer, {}, {}, 0);
    auto walk = b.ks().start_walk(&target);
    b.run("HSET h f1 changed f7 changed");
    b.run("LSET l 150 changed");
    b.run("ZREMRANGEBYRANK z 3 10");
    b.run("XDEL x 7-1 150-1");
    b.run("XGROUP DESTROY x g");
    for (int i = 0; walk->step(0); i++) b.run("LPOP l");
    target.end();
    writer.wait();
  }
  // Runs them.
  Bench copy;
  copy.core.settings.encodings = b.core.settings.encodings;
  copy.ks().now_ms = b.ks().now_ms;
  const std::string text = test::contents(path);
  unlink(path.c_str());
  for (size_t at = 0; at < text.size();) {
    size_t argc = strtoull(text.c_str() + at + 1, nullptr, 10);
    std::vector<std::string> words;
    for (at = text.find('\n', at) + 1; argc > 0; argc--) {
      const size_t size = strtoull(text.c_str() + at + 1, nullptr, 10);
      at = text.find('\n', at) + 1;
      words.push_back(text.substr(at, size));
      at += size + 2;
    }
    CHECK(words.size() <= 2 + 2 * AofCommands::kItemsPerCommand);
    if (words[0] == "SELECT") continue;
    copy.run(words, std::vector<StrBuf*>(words.size(), nullptr));
  }
  Images got = images_of(copy.ks());
  // Nodes of streams may be cut elsewhere, and when a consumer was last seen is not told.
  Image& stream = got[{0, "x"}];
  const auto seen = [](const std::string& s) { return s.starts_with("g has "); };
  Images wanted = expected;
  std::erase_if(stream.groups, seen);
  std::erase_if(wanted[{0, "x"}].groups, seen);
  stream.elements = wanted[{0, "x"}].elements;
  compare(wanted, got);
  CHECK(copy.run("XINFO GROUPS x").find("consumers :2") != std::string::npos);
}

}  // namespace
}  // namespace kvasir

TEST_MAIN()
