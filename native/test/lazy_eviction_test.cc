// Eviction while the background thread is held up, with a flushed database in its queue.
#include <algorithm>
#include <chrono>
#include <future>
#include <string>

#include "base/background.h"
#include "base/clock.h"
#include "check.h"
#include "engine_fixture.h"
#include "keyspace/memory.h"

using namespace kvasir;

namespace {

constexpr size_t kValueBytes = 100'000, kMb = size_t{1} << 20;

class FullCache : public test::EngineFixture {
 public:
  explicit FullCache(std::chrono::milliseconds delay = std::chrono::hours(1)) {
    write(40);
    const size_t limit = used_memory() + 50 * kValueBytes;
    run_in_background([resumed = resume_.get_future().share(), delay] { resumed.wait_for(delay); });
    engine.core.keyspace.flush(0, true);
    write(50);
    engine.core.settings.eviction.order = EvictionOrder::kLru;
    engine.core.settings.maxmemory = static_cast<int64_t>(std::max(limit, used_memory()));
  }

  void write(int keys) {
    const std::string value(kValueBytes, 'x');
    for (int i = 0; i < keys; i++) {
      client_->run({"set", std::to_string(written_++).c_str(), value.c_str()});
      CHECK_EQ(client_->replies(), "+OK\r\n");
    }
  }
  void finish_freeing() {
    resume_.set_value();
    background_drain();
  }

 private:
  std::unique_ptr<Peer> client_ = connect();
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
  FullCache cache(std::chrono::milliseconds(300));
  const size_t bound = static_cast<size_t>(cache.engine.core.settings.maxmemory) + kMb + 3 * kValueBytes;
  for (int i = 0; i < 200; i++) {
    cache.write(1);
    CHECK(used_memory() < bound);
    if (i < 25) CHECK_EQ(cache.engine.core.keyspace.stats.evicted, 0u);
  }
  CHECK(cache.engine.core.keyspace.db(0).size() >= 75);
  cache.finish_freeing();
}

TEST(the_next_command_has_the_time_after_the_wait) {
  const int64_t began_ms = wall_us() / 1000;
  FullCache cache(std::chrono::milliseconds(300));
  cache.write(3);
  cache.engine.core.settings.maxmemory_eviction_tenacity = 100;
  cache.engine.core.update_clock();
  CHECK(cache.engine.eviction.run() == EvictResult::kOk);
  CHECK(cache.engine.core.keyspace.now_ms >= began_ms + 250);
  cache.finish_freeing();
}

}  // namespace

TEST_MAIN()
