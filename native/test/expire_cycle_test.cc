#include "keyspace/expire_cycle.h"

#include <string>

#include "check.h"
#include "keyspace/key_helpers.h"

using namespace kvasir;

namespace {

struct Listener final : Signals {
  void notify(uint32_t klass, const char* event, Slice, int) override {
    if (klass == kNotifyExpired && std::string(event) == "expired") events++;
  }
  void propagate_delete(Database&, Slice, bool) override { deletes++; }
  int events = 0, deletes = 0;
};

// A clock that a reading advances: work costs time, and always the same.
uint64_t g_now = 0;
uint64_t g_per_reading = 0;
uint64_t fake_clock() { return g_now += g_per_reading; }

struct Fixture {
  explicit Fixture(int databases = 16, bool clustered = false) : ks(databases, clustered, &signals) {
    ks.now_ms = 1000000;
    ks.interest_notify = kNotifyExpired;
    g_now = 1000000;
    g_per_reading = 0;
  }
  void add(int db, const std::string& key, int64_t ttl_ms) {
    put_key(ks, ks.db(db), ks.ref(db, key),
            Entry::make_string(key, "value", ttl_ms == 0 ? kNoExpiry : ks.now_ms + ttl_ms));
  }
  void fill(int db, int n, int64_t ttl_ms, const std::string& prefix = "k") {
    for (int i = 0; i < n; i++) add(db, prefix + std::to_string(i), ttl_ms);
  }
  Listener signals;
  Keyspace ks;
  ExpireCycle cycle{&ks, fake_clock};
};

}  // namespace

TEST(deletes_what_is_due_and_nothing_else) {
  Fixture f;
  f.fill(0, 500, 10, "due");
  f.fill(0, 300, 100000, "later");
  f.fill(0, 200, 0, "never");
  f.fill(3, 40, 10);
  f.ks.now_ms += 10;  // the deadline itself is still valid
  for (int i = 0; i < 200; i++) f.cycle.begin(10);
  CHECK_EQ(f.ks.db(0).size(), 1000U);
  f.ks.now_ms += 1;
  for (int i = 0; i < 400; i++) f.cycle.begin(10);
  CHECK_EQ(f.ks.db(0).size(), 500U);
  CHECK_EQ(f.ks.db(0).expires_size(), 300U);
  CHECK_EQ(f.ks.db(3).size(), 0U);
  CHECK_EQ(f.ks.stats.expired, 540U);
  CHECK_EQ(f.signals.events, 540);
  CHECK_EQ(f.signals.deletes, 540);
}

// Wherever in the table the last of them is found. The clock stands still during a cycle: one that looks for
// more never ends.
TEST(ends_when_nothing_is_left) {
  for (int round = 0; round < 300; round++) {
    Fixture f(1);
    const int n = 1 + round * 7 % 997;
    f.fill(0, n, 10, std::to_string(round) + "-");
    f.ks.now_ms += 11;
    for (int i = 0; i < 10; i++) {
      f.cycle.begin(10);
      g_now += 1000000;
    }
    CHECK_EQ(f.signals.events + static_cast<int>(f.ks.db(0).size()), n);
  }
}

TEST(stays_with_a_database_while_much_of_it_is_due) {
  Fixture f;
  f.fill(0, 10000, 1);
  f.ks.now_ms += 2;
  f.cycle.begin(10);
  CHECK_EQ(f.ks.db(0).size(), 0U);
  CHECK(!f.cycle.unfinished());
  CHECK(f.ks.stats.expired_stale_perc > 4.9);
}

TEST(a_cycle_is_cut_into_slices_and_ends_with_its_budget) {
  Fixture f;
  f.fill(0, 40000, 1);
  f.ks.now_ms += 2;
  g_per_reading = 400;
  f.cycle.begin(10);
  CHECK(f.cycle.unfinished());
  const size_t after_one = f.ks.db(0).size();
  CHECK(after_one < 40000U);
  CHECK(after_one > 35000U);
  int slices = 1;
  while (f.cycle.unfinished() && slices < 1000) {
    g_now += 2 * ExpireCycle::kSliceUs;
    // No slice takes more than its limit, give or take the readings around the check.
    CHECK(f.cycle.between_turns() <= ExpireCycle::kSliceUs + 4 * g_per_reading);
    slices++;
  }
  // 25 ms of slices of 1 ms and a bit.
  CHECK(slices > 10);
  CHECK(slices < 26);
  CHECK_EQ(f.ks.stats.expired_time_cap_reached, 1U);
  CHECK(f.ks.stats.expire_cycle_cpu_us >= 25000U);
  CHECK(f.ks.db(0).size() > 0U);
}

TEST(a_slice_lasts_as_long_as_the_turn_before_it) {
  Fixture f;
  f.fill(0, 40000, 1);
  f.ks.now_ms += 2;
  g_per_reading = 50;
  const uint64_t slack = 4 * g_per_reading;
  CHECK(f.cycle.begin(10) <= ExpireCycle::kMinSliceUs + slack);
  CHECK(f.cycle.between_turns() <= ExpireCycle::kMinSliceUs + slack);
  g_now += 600;
  const uint64_t spent = f.cycle.between_turns();
  CHECK(spent >= 600 && spent <= 600 + slack);
}

TEST(fast_cycles_follow_a_cycle_that_ran_out_of_time_with_pauses) {
  Fixture f;
  f.fill(0, 40000, 1);
  f.ks.now_ms += 2;
  CHECK(!f.cycle.wants_time());
  g_per_reading = 2000;
  f.cycle.begin(1000);  // a budget of 250 µs
  CHECK(!f.cycle.unfinished());
  CHECK(f.cycle.wants_time());
  g_per_reading = 100;
  const size_t before = f.ks.db(0).size();
  CHECK(f.cycle.between_turns() > 0U);
  const size_t after = f.ks.db(0).size();
  CHECK(after < before);
  f.cycle.between_turns();
  if (!f.cycle.unfinished()) {
    CHECK_EQ(f.cycle.between_turns(), 0U);  // not again within twice its duration
    CHECK_EQ(f.ks.db(0).size(), f.ks.db(0).expires_size());
  }
  g_now += 3000;
  g_per_reading = 0;
  CHECK_EQ(f.cycle.between_turns(), 0U);  // the clock stands still, the work is done
  CHECK(f.ks.db(0).size() < 1000U);
  CHECK(!f.cycle.wants_time());
}

TEST(more_effort_takes_more_time) {
  uint64_t spent[2];
  for (const int effort : {1, 10}) {
    Fixture f;
    f.fill(0, 40000, 1);
    f.ks.now_ms += 2;
    g_per_reading = 1000;
    f.cycle.effort = effort;
    f.cycle.begin(10);
    while (f.cycle.unfinished()) f.cycle.between_turns();
    spent[effort == 10] = f.ks.stats.expire_cycle_cpu_us;
  }
  CHECK(spent[0] >= 25000 && spent[0] < 30000);
  CHECK(spent[1] >= 43000 && spent[1] < 48000);
}

TEST(databases_take_turns) {
  Fixture f(40);
  for (int i = 0; i < 40; i++) f.fill(i, 10, 1);
  f.ks.now_ms += 2;
  f.cycle.begin(10);
  size_t left = 0;
  for (int i = 0; i < 40; i++) left += f.ks.db(i).size();
  CHECK_EQ(left, 240U);  // sixteen databases a cycle
  f.cycle.begin(10);
  f.cycle.begin(10);
  left = 0;
  for (int i = 0; i < 40; i++) left += f.ks.db(i).size();
  CHECK_EQ(left, 0U);
}

TEST(average_ttl) {
  Fixture f;
  f.fill(0, 100, 50000);
  f.cycle.begin(10);
  CHECK_EQ(f.ks.db(0).avg_ttl_ms, 50000);
  f.ks.now_ms += 10000;
  f.cycle.begin(10);
  // A step counts for a fiftieth.
  CHECK(f.ks.db(0).avg_ttl_ms < 50000 && f.ks.db(0).avg_ttl_ms >= 49000);
  f.ks.flush(0, false);
  CHECK_EQ(f.ks.db(0).avg_ttl_ms, 0);
}

TEST(cluster_mode_walks_the_slots) {
  Fixture f(1, true);
  f.fill(0, 3000, 1, "due");
  f.fill(0, 3000, 0, "never");
  CHECK(f.ks.db(0).next_slot(KeyIndex::kExpiring, 0) >= 0);
  f.ks.now_ms += 2;
  for (int i = 0; i < 20; i++) f.cycle.begin(10);
  CHECK_EQ(f.ks.db(0).size(), 3000U);
  CHECK_EQ(f.ks.db(0).expires_size(), 0U);
  CHECK_EQ(f.ks.db(0).next_slot(KeyIndex::kExpiring, 0), -1);
}

TEST(one_cycle_empties_a_slot_that_shrinks_meanwhile) {
  for (const int n : {100, 1000, 5000, 60000}) {
    Fixture f(16, true);
    f.fill(0, n, 10, "{a}");
    f.ks.now_ms += 11;
    f.cycle.begin(10);
    CHECK_EQ(f.ks.db(0).size(), 0U);
  }
}

TEST(the_cycles_keep_their_pace_when_a_mass_expiry_shrinks_the_table) {
  Fixture f(1);
  f.fill(0, 60'000, 10, "due");
  f.fill(0, 3000, 1'000'000, "later");
  f.ks.now_ms += 11;
  f.cycle.begin(10);
  CHECK_EQ(f.ks.db(0).size(), 3000U);
}

TEST(one_cycle_finds_a_few_due_keys_among_many_without_a_deadline) {
  for (const bool clustered : {false, true}) {
    Fixture f(1, clustered);
    f.fill(0, 100, 10, "due");
    f.fill(0, 100'000, 0);
    f.ks.now_ms += 11;
    f.cycle.begin(10);
    CHECK_EQ(f.ks.stats.expired, 100U);
    CHECK_EQ(f.ks.db(0).size(), 100'000U);
  }
}

TEST(keys_of_a_writable_replica) {
  Fixture f;
  f.ks.mode.replica = true;
  f.ks.replica_read_only = false;
  f.fill(0, 10, 1, "own");
  f.add(0, "own-later", 100000);
  f.ks.ignore_expiry = true;  // from the primary
  f.fill(0, 10, 1, "primary");
  f.ks.ignore_expiry = false;
  CHECK_EQ(f.ks.replica_keys.size(), 11U);
  f.ks.now_ms += 2;
  ReplicaKeyExpiry expiry(&f.ks);
  // A run that reaches its time limit has deleted at least one key.
  for (int i = 0; i < 10; i++) expiry.run();
  CHECK_EQ(f.ks.db(0).size(), 11U);
  CHECK_EQ(f.ks.replica_keys.size(), 1U);
  set_key_expire(f.ks, f.ks.db(0), f.ks.ref(0, "own-later"), kNoExpiry);
  expiry.run();
  CHECK_EQ(f.ks.replica_keys.size(), 0U);
}

TEST(few_keys_are_expired_under_a_steady_flow) {
  constexpr int kKeysPerCycle = 2000, kCyclesPerTtl = 100;
  constexpr size_t kLive = size_t{kKeysPerCycle} * kCyclesPerTtl;
  size_t expired = 0;
  Fixture f(1);
  for (int cycle = 0; cycle < 3 * kCyclesPerTtl; cycle++) {
    f.fill(0, kKeysPerCycle, int64_t{100} * kCyclesPerTtl - 1, std::to_string(cycle) + "-");
    f.cycle.begin(10);
    if (cycle >= 2 * kCyclesPerTtl) expired += f.ks.db(0).size() - kLive;
    f.ks.now_ms += 100;
  }
  CHECK(expired / kCyclesPerTtl < kLive / 20);
}

TEST_MAIN()
