// Which packed hashes share their field names, and when the names are freed.
#include "types/hash/shared_names.h"

#include <string>
#include <thread>
#include <vector>

#include "base/memory/memory_account.h"
#include "check.h"
#include "command_bench.h"
#include "types/hash/hash.h"

using namespace kvasir;

namespace {

// Runs the commands for each of 30 keys, with the key in place of every #. The last key is k29.
void run_for_keys(CommandBench& b, const std::vector<std::string>& commands) {
  for (int i = 0; i < 30; i++) {
    for (std::string line : commands) {
      for (size_t at; (at = line.find('#')) != std::string::npos;)
        line.replace(at, 1, "k" + std::to_string(i));
      CHECK(b.run(line)[0] != '-');
    }
  }
}

bool shares(CommandBench& b, const char* key) {
  return PackedHashView(b.entry(key)->collection().data).shares_names();
}

SharedNames* offer_until_accepted(Slice names) {
  SharedNames* list = nullptr;
  while (list == nullptr) list = SharedNames::offer(names, 1);
  return list;
}

}  // namespace

TEST(sharing_follows_added_and_removed_fields) {
  CommandBench b;
  run_for_keys(b, {"HSET # firstname # lastname b 1234 c"});
  CHECK(!shares(b, "k0") && shares(b, "k29"));
  for (const char* change :
       {"HINCRBY # visits 7", "HDEL # 1234", "HSETEX # FIELDS 1 token t", "HGETDEL # FIELDS 1 token"}) {
    run_for_keys(b, {change});
    CHECK(shares(b, "k29"));
  }
  b.run("HDEL k28 lastname");
  CHECK_EQ(b.run("HGETALL k28"), "*4 $9 firstname $3 k28 $6 visits $1 7");
  CHECK_EQ(b.run("HGETALL k29"), "*6 $9 firstname $3 k29 $8 lastname $1 b $6 visits $1 7");
}

TEST(expiry_of_fields_never_raises_memory) {
  for (const char* dating : {"HPEXPIRE # 10 FIELDS 1 a", "HSETEX # PX 10 FIELDS 1 a 2",
                             "HSETEX # PX 10 FIELDS 1 new 2", "HGETEX # PX 10 FIELDS 1 a"}) {
    CommandBench b;
    run_for_keys(b, {"HSET # a 1 " + std::string(60, 'n') + " 2"});
    CHECK(shares(b, "k29") && SharedNames::saved_bytes() > 1000);
    run_for_keys(b, {dating, "HSET # later 3"});
    CHECK(shares(b, "k29"));
    Keyspace& ks = b.core.keyspace;
    ks.now_ms += 11;
    const size_t before = mem_used();
    for (bool looked = true; looked;) ks.expire_fields(ks.db(0), 10, &looked);
    CHECK_EQ(ks.stats.expired_fields, uint64_t{30});
    CHECK(mem_used() <= before && shares(b, "k29"));
    CHECK_EQ(b.run("HMGET k29 new later"), "*2 $-1 $1 3");
  }
}

TEST(a_field_that_comes_and_goes_keeps_the_names_shared) {
  CommandBench b;
  run_for_keys(b, {"HSETEX # EX 100 FIELDS 3 firstname a lastname b address c"});
  const size_t saved = SharedNames::saved_bytes();
  for (const std::string name : {"firstname", "lastname", "address"}) {
    CHECK_EQ(b.run("HDEL k29 " + name), ":1");
    CHECK(b.run("HLEN k29") == ":2" && b.run("HEXISTS k29 " + name) == ":0");
    CHECK_EQ(SharedNames::saved_bytes(), saved);
    CHECK_EQ(b.run("HSET k29 " + name + " d"), ":1");
    CHECK_EQ(SharedNames::saved_bytes(), saved);
  }
  b.run("HDEL k29 firstname address");
  b.run("HSET k29 other e");
  CHECK_EQ(b.run("HGETALL k29"), "*4 $8 lastname $1 d $5 other $1 e");
}

TEST(a_load_shares_names_that_arrive_far_apart) {
  constexpr size_t kShapes = 30000;
  std::vector<SharedNames*> references;
  for (int round = 0; round < 3; round++) {
    for (size_t i = 0; i < kShapes; i++) {
      const std::string names = std::to_string(i) + std::string(200, 'n');
      if (SharedNames* list = SharedNames::offer(names, 1, NameOrigin::kLoad)) references.push_back(list);
    }
  }
  CHECK(references.size() > 2 * kShapes * 99 / 100 && references.size() < 2 * kShapes * 101 / 100);
  for (SharedNames* list : references) list->release();
  SharedNames::end_idle_load(1);
  CHECK(MemoryAccount::current().name_census != nullptr);
  SharedNames::end_idle_load(100'000'000);
  CHECK(MemoryAccount::current().name_census == nullptr);
}

TEST(hashes_built_field_by_field_share) {
  CommandBench b;
  run_for_keys(b, {"HSET # street a", "HSETNX # postcode b", "HSET # country c", "HINCRBYFLOAT # floor 1.5"});
  CHECK(shares(b, "k29"));
  CHECK_EQ(b.run("HMGET k29 floor none street"), "*3 $3 1.5 $-1 $1 a");
}

TEST(names_that_do_not_repeat_are_not_shared) {
  CommandBench b;
  run_for_keys(b, {"HSET # identifier 1 name-of-# 2 modified 3"});
  for (int i = 0; i < 30; i++) {
    CHECK(!shares(b, ("k" + std::to_string(i)).c_str()));
    b.run("DEL one");
    b.run("HSET one only-in-this-key 1 rewritten-often 2");
    CHECK(!shares(b, "one"));
  }
}

TEST(a_list_belongs_to_one_account_and_ends_with_its_last_reference) {
  const auto first = MemoryAccount::create(), second = MemoryAccount::create();
  const AccountScope scope(*first);
  const size_t used = mem_used();
  SharedNames* const list = offer_until_accepted("some names");
  CHECK(mem_used() > used);
  {
    const AccountScope other(*second);
    CHECK(SharedNames::find("some names") == nullptr);
  }
  list->release();
  CHECK(SharedNames::find("some names") == nullptr);
  CHECK_EQ(mem_used(), used);
}

// Lazy freeing drops the last reference while the event loop looks the list up.
TEST(lists_are_released_on_any_thread) {
  const auto churn = [] {
    for (int i = 0; i < 20000; i++) {
      SharedNames* const list = offer_until_accepted("contended");
      CHECK(memcmp(list->data(), "contended", list->bytes()) == 0);
      list->release();
    }
  };
  std::thread other(churn);
  churn();
  other.join();
  CHECK(SharedNames::find("contended") == nullptr);
}

TEST_MAIN()
