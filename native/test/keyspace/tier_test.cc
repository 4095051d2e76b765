// The order of the tier's file, the sweep's choice, and frees on the background thread.
#include <map>

#include "base/threads/background.h"
#include "check.h"
#include "keyspace/key_helpers.h"
#include "keyspace/tier/cold_values.h"
#include "keyspace/tier/tier_sweep.h"

using namespace kvasir;

namespace {

struct TieredKeys {
  TieredKeys() { account->tier = file; }
  static std::string value_of(int key) { return std::to_string(key) + std::string(1000, 'v'); }
  void add(int db, int from, int to) {
    for (int i = from; i < to; i++) {
      const std::string key = std::to_string(i);
      put_key(ks, ks.db(db), ks.ref(db, key), Entry::make_string(key, value_of(i)));
    }
  }
  void run_lap() {
    sweep.sample();
    while (!sweep.step(SIZE_MAX).ends_lap) {
    }
  }

  std::shared_ptr<MemoryAccount> account = MemoryAccount::create();
  AccountScope scope{*account};
  std::shared_ptr<TierFile> file = TierFile::create("/var/tmp", 16 * TierFile::kRegionBytes);
  Signals signals;
  Keyspace ks{2, false, &signals};
  TierSweep sweep{&ks, file.get()};
};

TEST(a_block_of_the_file_serves_over_30_values_of_a_scan) {
  TieredKeys t;
  // The table doubles several times between the laps.
  t.add(0, 0, 3000);
  for (int keys = 3000; keys < 20000; keys += 1000) {
    t.add(0, keys, keys + 1000);
    t.run_lap();
  }
  // Room for about two blocks of each lap, and a seventh of all blocks.
  constexpr size_t kCachedBlocks = 36;
  std::map<uint64_t, size_t> last_use;
  size_t values = 0, reads = 0;
  scan_reading_ahead(t.ks.db(0).slot(0)->keys, [&](const Entry& e) {
    if (!e.is_cold()) return true;
    reads += last_use.insert_or_assign(e.cold_ref().offset() >> 16, ++values).second;
    if (last_use.size() > kCachedBlocks)
      last_use.erase(std::ranges::min_element(last_use, {}, [](const auto& use) { return use.second; }));
    return true;
  });
  CHECK(values > 15000 && values > 30 * reads);
}

TEST(the_idlest_strings_of_all_databases_move) {
  TieredKeys t;
  t.add(1, 0, 2000);
  t.ks.lru_clock += 10;
  t.add(0, 0, 2000);
  t.run_lap();
  CHECK(t.file->cold_keys() > 700 && t.file->cold_keys() < 1400);
  CHECK(scan_reading_ahead(t.ks.db(0).slot(0)->keys, [](const Entry& e) { return !e.is_cold(); }));
}

TEST(regions_are_reused_while_the_background_thread_frees_records) {
  TieredKeys t;
  t.sweep.is_forced = true;
  for (int round = 0; round < 20; round++) {
    t.add(0, 0, 4000);
    t.add(1, 50 * round, 50 * round + 50);
    t.run_lap();
    background_drain();
    t.ks.flush(0, true);
  }
  background_drain();
  CHECK(t.file->stats.written_bytes > 2 * t.file->capacity());
  CHECK_EQ(t.file->cold_keys(), size_t{1000});
  for (int i = 0; i < 1000; i++)
    CHECK(t.ks.db(1).find(t.ks.ref(1, std::to_string(i)))->string_value(nullptr) ==
          Slice(TieredKeys::value_of(i)));
  CHECK_EQ(t.file->cold_bytes(), size_t{0});
}

}  // namespace

TEST_MAIN()
