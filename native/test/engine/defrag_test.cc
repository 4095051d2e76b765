#include "engine/memory/defrag.h"

#include <string>

#include "base/system/clock.h"
#include "base/threads/background.h"
#include "check.h"
#include "command_bench.h"
#include "keyspace/digest.h"
#include "keyspace/key_helpers.h"
#include "keyspace/value.h"
#include "types/stream/stream.h"

using namespace kvasir;

namespace {

struct Store : CommandBench {
  Store() {
    core.settings.encodings.list_max_listpack_size = 4;
    core.settings.encodings.list_compress_depth = 1;
    core.settings.encodings.list_packed_threshold = 1000;
    core.settings.encodings.stream_node_max_entries = 2;
    defrag.settings.enabled = true;
  }
  ~Store() { background_drain(); }
  std::string call(const std::string& line) {
    std::string reply = run(line);
    arena.reset();
    return reply;
  }
  void finish_pass() {
    while (defrag.running()) defrag.run_slice();
  }
  void forced_pass() {
    defrag.scan.relocator.force = true;
    defrag.request_pass();
    finish_pass();
  }

  const HeapScope heap;
  Defragmenter defrag{&core.keyspace};
};

// Replaces # by the number, @ by the key's suffix, and $ by a value whose size depends on the number.
std::string expand(std::string_view pattern, uint64_t n, const std::string& suffix = "") {
  std::string line;
  for (const char c : pattern) {
    line += c == '#'   ? std::to_string(n)
            : c == '@' ? suffix
            : c == '$' ? std::string(n % 31 == 0 ? 1100 : 40, 'v') + std::to_string(n)
                       : std::string(1, c);
  }
  return line;
}

constexpr const char* kAdditions[] = {
    "set string@:# $ px 1#",
    "hset hash@ f# $",
    "hsetex expiring@ px 1# fields 1 f# $",
    "hsetex session@:# px 1# fields 2 a 1 b 2",
    "sadd set@ m#",
    "sadd integers@ #",
    "zadd zset@ 0 m#",
    "rpush list@ $",
    "xadd stream@ 1-# f $",
    "xgroup create stream@ g 0",
    "xgroup create stream@ g# 0",
    "xreadgroup group g c# count 1 streams stream@ >",
    "xreadgroup group g1 busy count 1 streams stream@ >",
};
constexpr const char* kChanges[] = {
    "del string@:#",
    "persist string@:#",
    "del session@:#",
    "hdel hash@ f#",
    "hdel expiring@ f#",
    "srem set@ m#",
    "srem integers@ #",
    "zrem zset@ m#",
    "zincrby zset@ # m#",
    "zrank zset@ m#",
    "lpop list@ 2",
    "lset list@ # $",
    "xdel stream@ 1-#",
    "xack stream@ g 1-#",
    "xack stream@ g1 1-#",
    "xreadgroup group g c# count 1 claim 0 streams stream@ >",
    "xgroup destroy stream@ g#",
    "xgroup delconsumer stream@ g c#",
};

void fill(Store& store, uint64_t elements, const std::string& suffix = "") {
  for (uint64_t n = 1; n <= elements; n++) {
    for (const char* pattern : kAdditions) {
      const std::string reply = store.call(expand(pattern, n, suffix));
      CHECK(reply[0] != '-' || reply.starts_with("-BUSYGROUP"));
    }
  }
}

void check_equal(Store& a, Store& b) {
  CHECK(digest_dataset(a.core.keyspace) == digest_dataset(b.core.keyspace));
  for (const char* read : {"xinfo stream stream full count 0", "xrevrange stream + -", "zrevrange zset 0 -1",
                           "lpos list none rank -1"}) {
    CHECK(a.call(read) == b.call(read));
  }
}

}  // namespace

TEST(moves_between_random_commands_change_no_reply) {
  Store moved, still;
  for (Store* store : {&moved, &still}) {
    fill(*store, 2500);
    fill(*store, 3, "small");
  }
  moved.forced_pass();
  CHECK_EQ(moved.defrag.scan.key_hits, moved.core.keyspace.db(0).size());
  check_equal(moved, still);

  moved.defrag.settings.cycle_us = 0;  // one step per slice
  Rng rng(1);
  for (int i = 0; i < 30000; i++) {
    const char* pattern =
        i % 3 == 0 ? kAdditions[rng.below(std::size(kAdditions))] : kChanges[rng.below(std::size(kChanges))];
    const std::string line = expand(pattern, 1 + rng.below(2600));
    CHECK_EQ(moved.call(line), still.call(line));
    for (int steps = 0; steps < 3; steps++) {
      moved.defrag.request_pass();
      moved.defrag.run_slice();
    }
  }
  check_equal(moved, still);

  CHECK(Stream::of(moved.entry("stream")->collection()).group("g")->has_delivery_order());

  // The expiry indexes still lead to every key and field.
  for (Store* store : {&moved, &still}) {
    Keyspace& ks = store->core.keyspace;
    size_t expiring = 0;
    uint64_t cursor = 0;
    do {
      cursor = ks.db(0).scan_expiring(
          cursor, [&](const Entry* e) { expiring += e->expire_ms() != kNoExpiry ? 1 : 0; });
    } while (cursor != 0);
    CHECK_EQ(expiring, ks.db(0).expires_size());
    ks.now_ms += 1'000'000;
    for (bool looked = true; looked;) ks.expire_fields(ks.db(0), 100, &looked);
    CHECK_EQ(ks.db(0).dated_hashes(), 0U);
  }
  check_equal(moved, still);
}

TEST(a_key_may_be_replaced_while_it_is_unfinished) {
  Store store;
  fill(store, 600);
  const std::string keys[] = {"expiring", "set", "zset", "list", "stream", "string:1"};
  for (const std::string& key : keys) CHECK_EQ(store.call("move " + key + " 1"), ":1");
  Keyspace& ks = store.core.keyspace;
  DefragScan& scan = store.defrag.scan;
  scan.relocator.force = true;
  store.client->db = 1;
  for (const std::string& first : keys) {
    for (const std::string& second : keys) {
      for (const int steps : {3, 30, 129}) {
        ks.flush(0, false);
        CHECK_EQ(store.call("copy " + first + " k db 0"), ":1");
        scan.restart();
        const uint64_t finished = scan.key_hits;
        for (int i = 0; i < steps && scan.key_hits == finished; i++) scan.step(0);
        CHECK_EQ(store.call("copy " + second + " k db 0 replace"), ":1");
        while (scan.key_hits == finished) CHECK(scan.step(0));
        Sha1::Digest copy{}, original{};
        value_mix(*store.entry("k"), &copy);
        value_mix(*ks.db(1).find(ks.ref(1, second)), &original);
        CHECK(copy == original);
      }
    }
  }
}

TEST(a_step_visits_a_bounded_number_of_allocations) {
  Store store;
  fill(store, 2000);
  DefragScan& scan = store.defrag.scan;
  scan.max_fields = 10;
  for (uint64_t before = 0; scan.step(UINT64_MAX); before = scan.relocator.visited()) {
    CHECK(scan.relocator.visited() - before < 400);
  }
  CHECK(scan.relocator.visited() > 20000);
}

TEST(shared_buffers_and_open_collections_stay) {
  Store store;
  fill(store, 200);
  Keyspace& ks = store.core.keyspace;
  ConstStrRef reply(store.entry("string:31")->buffer()->retain());
  auto walk = value_open_walk(*raw_entry(ks, ks.db(0), ks.ref(0, "set")), 1);
  const StrBuf* const buffer = reply.get();
  const void* const set = store.entry("set")->pointer<void>();
  store.forced_pass();
  CHECK(store.entry("string:31")->buffer() == buffer);
  CHECK(store.entry("set")->pointer<void>() == set);
  reply = {};
  walk.reset();
  store.forced_pass();
  CHECK(store.entry("string:31")->buffer() != buffer);
  CHECK(store.entry("set")->pointer<void>() != set);
}

#ifdef KVASIR_SLABS
TEST(one_pass_empties_the_sparse_slabs) {
  Store store;
  store.defrag.settings.ignore_bytes = 3 << 20;
  // Interleaves two data sets, and deletes the larger.
  for (uint64_t n = 1; n <= 2000; n++) {
    for (int copy = 0; copy < 10; copy++) {
      store.client->db = copy == 0 ? 0 : 1;
      for (const char* pattern : kAdditions) store.call(expand(pattern, n, std::to_string(copy)));
    }
  }
  store.core.keyspace.flush(1, true);
  background_drain();
  const Sha1::Digest digest = digest_dataset(store.core.keyspace);
  CHECK(mem_stats().active > 5 * mem_stats().used);
  store.defrag.cron(mono_us());
  CHECK_EQ(store.defrag.cpu_percent(), 25U);
  store.finish_pass();
  CHECK(mem_stats().active - mem_stats().used < store.defrag.settings.ignore_bytes);
  CHECK(digest_dataset(store.core.keyspace) == digest);
  store.defrag.cron(mono_us());
  CHECK(!store.defrag.running());
}

TEST(unrecoverable_waste_does_not_keep_it_running) {
  Store store;
  std::vector<StrRef> buffers(8000);
  for (StrRef& buffer : buffers) buffer = StrRef(StrBuf::create(2000));
  for (size_t i = 0; i < buffers.size(); i++) {
    if (i % 10 != 0) buffers[i] = {};
  }
  mem_purge();
  const uint64_t now = mono_us();
  store.defrag.cron(now);
  CHECK(store.defrag.running());
  store.finish_pass();
  store.defrag.cron(now);
  CHECK(!store.defrag.running());
  store.defrag.cron(now + 3'600'000'000);
  CHECK(store.defrag.running());
}
#endif

TEST_MAIN()
