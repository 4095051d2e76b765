// Eviction while the background thread is held up, with a flushed database in its queue.
#include <algorithm>
#include <future>
#include <string>

#include "base/threads/background.h"
#include "check.h"
#include "engine_fixture.h"
#include "keyspace/memory.h"

using namespace kvasir;

namespace {

constexpr size_t kValueBytes = 100'000, kMb = size_t{1} << 20;

class FullCache : public test::EngineFixture {
 public:
  FullCache() {
    write(40);
    const size_t limit = used_memory() + 50 * kValueBytes;
    run_in_background([resumed = resume_.get_future().share()] { resumed.wait(); });
    engine.core.keyspace.flush(0, true);
    write(50);
    engine.core.settings.eviction.order = EvictionOrder::kLru;
    engine.core.settings.maxmemory = static_cast<int64_t>(std::max(limit, used_memory()));
  }

  // False: the write was postponed.
  bool try_write(size_t bytes = kValueBytes) {
    const std::string value(bytes, 'x');
    const auto client = connect();
    if (client->run({"set", std::to_string(written_++).c_str(), value.c_str()}) == Executed::kPostponed) {
      CHECK(client->delay.reason == Delay::kMemory);
      return false;
    }
    CHECK_EQ(client->replies(), "+OK\r\n");
    return true;
  }
  void write(int keys) {
    for (int i = 0; i < keys; i++) CHECK(try_write());
  }
  void resume_freeing() { resume_.set_value(); }
  void finish_freeing() {
    resume_freeing();
    background_drain();
  }

 private:
  std::promise<void> resume_;
  int written_ = 0;
};

TEST(commands_neither_wait_nor_evict_for_a_small_excess) {
  FullCache cache;
  // A command that waited for the background thread would take this budget of two minutes.
  cache.engine.core.settings.maxmemory_eviction_tenacity = 99;
  cache.write(3);
  for (int i = 0; i < 100; i++) CHECK(cache.engine.eviction.run() == EvictResult::kRunning);
  cache.finish_freeing();
  CHECK(cache.engine.eviction.run() == EvictResult::kOk);
  CHECK_EQ(cache.engine.core.keyspace.stats.evicted, 0u);
}

TEST(writes_beyond_the_margin_wait_instead_of_evicting) {
  FullCache cache;
  const size_t bound = static_cast<size_t>(cache.engine.core.settings.maxmemory) + 2 * kMb + 3 * kValueBytes;
  int written = 0;
  while (written < 200 && cache.try_write()) written++;
  CHECK(written >= 10 && used_memory() < bound);
  CHECK(cache.connect()->run({"get", "0"}) == Executed::kDone);
  CHECK(!cache.engine.eviction.released());
  cache.finish_freeing();
  CHECK(cache.engine.eviction.run_slice(0) == EvictResult::kOk);
  CHECK(cache.engine.eviction.released());
  CHECK(cache.try_write());
  CHECK_EQ(cache.engine.core.keyspace.stats.evicted, 0u);
}

TEST(at_full_tenacity_no_write_passes_the_limit) {
  FullCache cache;
  cache.write(3);
  cache.engine.core.settings.maxmemory_eviction_tenacity = 100;
  CHECK(!cache.try_write(1));
  cache.finish_freeing();
  CHECK(cache.try_write());
}

TEST(eviction_does_not_wait_for_later_frees) {
  FullCache cache;
  Core& core = cache.engine.core;
  const auto client = cache.connect();
  client->run({"select", "1"});
  client->run({"set", "other", "value"});
  core.settings.maxmemory -= static_cast<int64_t>(60 * kValueBytes);
  cache.engine.eviction.begin();
  CHECK(cache.engine.eviction.run_slice(0) == EvictResult::kRunning);
  std::promise<void> reached, resume;
  run_in_background([&reached, resumed = resume.get_future().share()] {
    reached.set_value();
    resumed.wait();
  });
  core.keyspace.flush(1, true);
  cache.resume_freeing();
  reached.get_future().wait();
  CHECK(cache.engine.eviction.run_slice(60'000'000) == EvictResult::kOk);
  CHECK(core.keyspace.stats.evicted > 10 && core.keyspace.stats.evicted < 25);
  resume.set_value();
  background_drain();
}

TEST(small_writes_pass_a_large_one_and_cannot_starve_it) {
  GrowthLimit limit;
  limit.observe(0, kMb);
  size_t excess = 40 * kMb, passed = 0;
  while (passed < 100'000 && !limit.allows(excess, 40 * kMb)) {
    for (; limit.allows(excess + 1000, 0) && excess > kMb; passed++) {
      limit.admit(excess, 0);
      limit.observe(excess += 1000, kMb);
    }
    limit.note_evicted(10'000);
    limit.observe(excess -= 10'000, kMb);
    CHECK(excess <= 41 * kMb);
  }
  CHECK(passed > 30'000 && passed < 50'000);
}

}  // namespace

TEST_MAIN()
