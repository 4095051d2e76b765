#include "keyspace/keyspace.h"

#include <set>
#include <string>

#include "base/memory/alloc.h"
#include "base/threads/background.h"
#include "check.h"
#include "keyspace/dict_upkeep.h"
#include "keyspace/digest.h"
#include "keyspace/key_helpers.h"
#include "keyspace/lazyfree.h"
#include "keyspace/value.h"

using namespace kvasir;

namespace {

struct Listener final : Signals {
  void propagate_delete(Database&, Slice, bool) override { deletes++; }
  int deletes = 0;
};

struct Fixture {
  explicit Fixture(bool clustered = false) : ks(4, clustered, &signals) { ks.now_ms = 1000; }
  void add(const std::string& key, int64_t deadline = kNoExpiry) {
    put_key(ks, db, ks.ref(db, key), Entry::make_string(key, "v", deadline));
  }
  bool reads(const std::string& key) { return ks.lookup_read(db, ks.ref(db, key)) != nullptr; }
  bool writes(const std::string& key) { return KeyWriter(ks, db, ks.ref(db, key)).exists(); }
  Listener signals;
  Keyspace ks;
  Database& db = ks.db(0);
};

std::set<std::string> scan_all(Database& db, int first, int last, size_t* steps = nullptr) {
  std::set<std::string> found;
  uint64_t cursor = 0;
  do {
    cursor = db.scan(cursor, first, last, [&](const Entry* e) { found.insert(e->key().str()); });
    if (steps != nullptr) ++*steps;
  } while (cursor != 0);
  return found;
}

}  // namespace

TEST(who_deletes_a_due_key) {
  {
    Fixture f;
    f.add("k", 999);
    CHECK(!f.reads("k"));
    CHECK_EQ(f.db.size(), 0U);
    CHECK_EQ(f.signals.deletes, 1);
    CHECK_EQ(f.ks.stats.misses, 1U);
  }
  {
    Fixture f;
    f.add("k", 1000);  // this very millisecond is still valid
    CHECK(f.reads("k"));
  }
  {
    Fixture f;
    f.ks.mode.replica = true;
    f.add("k", 999);
    CHECK(!f.reads("k"));
    CHECK(!f.writes("k"));
    CHECK_EQ(f.db.size(), 1U);
    f.ks.replica_read_only = false;
    CHECK(!f.writes("k"));
    CHECK_EQ(f.db.size(), 0U);
  }
  {
    Fixture f;
    f.ks.import_mode = true;
    f.add("k", 999);
    CHECK(!f.reads("k"));
    CHECK_EQ(f.db.size(), 1U);
    f.ks.ignore_expiry = true;  // the import source
    CHECK(f.reads("k"));
    CHECK(f.writes("k"));
    f.ks.ignore_expiry = false;
    CHECK(!f.writes("k"));
    CHECK_EQ(f.db.size(), 0U);
  }
  {
    Fixture f;
    f.ks.expire_paused = true;
    f.add("k", 999);
    CHECK(!f.reads("k"));
    CHECK(f.ks.expire_if_due(f.db, f.ks.ref(f.db, "k"), *f.db.find(f.ks.ref(f.db, "k"))) == Expiry::kHidden);
    CHECK_EQ(f.db.size(), 1U);
    f.ks.expire_paused = false;
    CHECK(f.ks.lookup_read(f.db, f.ks.ref(f.db, "k"), Keyspace::kNoExpire) == nullptr);
    CHECK_EQ(f.db.size(), 1U);
  }
  {
    Fixture f;
    f.ks.mode.load = ServerMode::Load::kBlocking;
    f.add("k", 999);
    CHECK(f.reads("k"));
    CHECK(!f.ks.deadline_passed(1));
  }
}

TEST(random_entry_gives_up_where_nothing_may_be_deleted) {
  Fixture f;
  Rng rng(1);
  CHECK(f.ks.random_entry(f.db, rng) == nullptr);
  f.ks.mode.replica = true;
  f.add("a", 5);
  CHECK(f.ks.random_entry(f.db, rng) != nullptr);
  f.ks.mode.replica = false;
  CHECK(f.ks.random_entry(f.db, rng) == nullptr);
  CHECK_EQ(f.db.size(), 0U);
}

TEST(scan_keeps_its_promise_through_growth_and_shrinking) {
  for (const bool clustered : {false, true}) {
    Fixture f(clustered);
    const int last = clustered ? Database::kSlots - 1 : 0;
    for (int i = 0; i < 500; i++) f.add("stays" + std::to_string(i));
    std::set<std::string> found;
    uint64_t cursor = 0;
    int n = 0;
    do {
      cursor = f.db.scan(cursor, 0, last, [&](const Entry* e) { found.insert(e->key().str()); });
      // Grows for a while, then shrinks.
      for (int i = 0; i < 40; i++, n++) {
        const std::string key = "temp" + std::to_string(n < 4000 ? n : n - 4000);
        if (n < 4000) {
          f.add(key);
        } else if (n < 8000) {
          remove_key(f.ks, f.db, f.ks.ref(f.db, key));
        }
      }
    } while (cursor != 0);
    for (int i = 0; i < 500; i++) CHECK(found.contains("stays" + std::to_string(i)));
  }
}

TEST(scan_of_slots) {
  Fixture f(true);
  for (int i = 0; i < 300; i++) f.add("k" + std::to_string(i) + "{tag" + std::to_string(i % 3) + "}");
  size_t steps = 0;
  CHECK_EQ(scan_all(f.db, 0, Database::kSlots - 1, &steps).size(), 300U);
  // Empty slots cost no steps (nor does the first, unless it has keys).
  CHECK(steps < 100);
  const int slot = static_cast<int>(hash_slot("{tag1}"));
  CHECK_EQ(scan_all(f.db, slot, slot).size(), 100U);
  // A cursor beyond the range is at its end.
  CHECK_EQ(f.db.scan(static_cast<uint64_t>(slot) + 1, slot, slot, [](const Entry*) {}), 0U);
  for (int i = 0; i < 300; i++) {
    remove_key(f.ks, f.db, f.ks.ref(f.db, "k" + std::to_string(i) + "{tag" + std::to_string(i % 3) + "}"));
  }
  CHECK_EQ(f.db.next_slot(KeyIndex::kAll, 0), -1);
}

TEST(take_and_swap_and_flush) {
  Fixture f;
  f.add("a", 5000);
  f.add("b");
  const KeyRef a = f.ks.ref(0, "a");
  Entry* e = take_key(f.ks, f.db, a);
  CHECK_EQ(f.db.expires_size(), 0U);
  put_key(f.ks, f.ks.db(1), a, e);
  CHECK_EQ(f.ks.db(1).expires_size(), 1U);
  f.ks.swap(0, 1);
  CHECK_EQ(f.db.expires_size(), 1U);
  CHECK(f.ks.db(1).find(f.ks.ref(1, "b")));
  const LazyfreeStats before = lazyfree_stats();
  CHECK_EQ(f.ks.flush(-1, true), 2U);
  background_drain();
  CHECK_EQ(lazyfree_stats().pending, 0U);
  CHECK_EQ(lazyfree_stats().freed, before.freed + 2);
  CHECK_EQ(f.db.size() + f.ks.db(1).size(), 0U);
}

TEST(duplicates_are_independent) {
  Fixture f;
  const std::string big(5000, 'x');
  Entry* const long_one = Entry::make_string("k", big);
  Entry* const copy = value_duplicate(*long_one, "other", 77);
  CHECK_EQ(copy->expire_ms(), 77);
  CHECK(copy->key() == Slice("other"));
  CHECK(copy->buffer()->unique());
  value_destroy(long_one);
  char tmp[24];
  CHECK(copy->string_value(tmp) == Slice(big));
  CHECK(value_bytes(*copy, 5) > 5000);
  value_destroy(copy);
  Entry* const number = Entry::make_int("n", 42);
  Entry* const number_copy = value_duplicate(*number, "m", kNoExpiry);
  CHECK_EQ(number_copy->int_value(), 42);
  value_destroy(number);
  value_destroy(number_copy);
}

// Values from valkey-server 9.1.2.
TEST(digest_is_valkeys) {
  const auto hex = [](const Sha1::Digest& d) {
    std::string s;
    char two[3];
    for (const uint8_t b : d) {
      snprintf(two, sizeof two, "%02x", b);
      s += two;
    }
    return s;
  };
  Fixture f;
  CHECK_EQ(hex(digest_dataset(f.ks)), std::string(40, '0'));
  f.add("a");
  put_key(f.ks, f.ks.db(1), f.ks.ref(1, "n"), Entry::make_int("n", 12345, 99999));
  CHECK_EQ(hex(digest_dataset(f.ks)), std::string("7bbbbac18ecab02935387339f887d21d86292faa"));
  Sha1::Digest one{};
  digest_entry(&one, *f.db.find(f.ks.ref(f.db, "a")));
  CHECK_EQ(hex(one), std::string("d79ee9fe5d5ad902d7f6620efc3b07b75ddd742f"));
}

TEST(upkeep_finishes_what_commands_leave) {
  Fixture f;
  for (int i = 0; i < 20000; i++) f.add("k" + std::to_string(i));
  while (f.db.slot(0)->keys.rehashing()) f.add("more" + std::to_string(f.db.size()));
  while (!f.db.slot(0)->keys.rehashing()) f.add("more" + std::to_string(f.db.size()));
  DictUpkeep upkeep(&f.ks);
  upkeep.run(false, 10);
  CHECK(f.db.slot(0)->keys.rehashing());
  for (int i = 0; i < 1000 && f.db.slot(0)->keys.rehashing(); i++) upkeep.run(true, 10);
  CHECK(!f.db.slot(0)->keys.rehashing());
}

#ifdef KVASIR_SLABS
void check_table_usage(const Database& db) {
  dict::Usage sum;
  size_t bytes = 0;
  for (int s = db.next_with_dict(0); s < Database::kSlots; s = db.next_with_dict(s + 1)) {
    const EntryDict& d = db.slot(s)->keys;
    bytes += d.mem_bytes();
    if (d.buckets(0) != 0) sum.dicts++;
    if (!d.rehashing()) continue;
    sum.rehashing++;
    sum.rehashing_bytes += dict::table_bytes(d.buckets(0));
  }
  const dict::Usage& usage = db.table_usage();
  CHECK_EQ(usage.array_bytes + usage.children * sizeof(dict::Bucket) + usage.mark_bytes, bytes);
  CHECK_EQ(usage.dicts, sum.dicts);
  CHECK_EQ(usage.rehashing, sum.rehashing);
  CHECK_EQ(usage.rehashing_bytes, sum.rehashing_bytes);
}

TEST(table_usage_equals_the_sum_over_the_dicts) {
  for (const bool clustered : {false, true}) {
    Fixture f(clustered);
    const auto key = [](int i) { return '{' + std::to_string(i % 5) + '}' + std::to_string(i); };
    for (int round = 0; round < 4; round++) {
      for (int i = 0; i < 7900; i++) {
        if (i < 4000) {
          f.add(key(i), i % 2 == 0 ? 5000 : kNoExpiry);
        } else {
          remove_key(f.ks, f.db, f.ks.ref(f.db, key(i - 4000)));
        }
        if (!clustered || i % 150 == 0) check_table_usage(f.db);
      }
      f.ks.swap(0, 1);
      f.ks.flush(0, round % 2 == 0);
      check_table_usage(f.db);
      check_table_usage(f.ks.db(1));
    }
  }
  background_drain();
}

TEST(what_a_growing_table_leaves_behind_holds_no_memory) {
  const HeapScope scope;
  const MemStats before = mem_stats();
  Fixture f;
  char key[17];
  constexpr size_t kKeys = 500000;
  for (size_t i = 0; i < kKeys; i++) {
    snprintf(key, sizeof key, "key:%012zu", i);
    put_key(f.ks, f.db, f.ks.ref(f.db, key), Entry::make_string(key, "a value of 16 by"));
  }
  CHECK(!f.db.slot(0)->keys.rehashing());
  const MemStats now = mem_stats();
  const size_t live = now.slab_live - before.slab_live;
  // 40 bytes a key, and the buckets that hang on full ones.
  CHECK(live >= 40 * kKeys && live < 42 * kKeys);
  CHECK(now.active - now.large - now.slab_live < size_t{1} << 20);
}
#endif

TEST_MAIN()
