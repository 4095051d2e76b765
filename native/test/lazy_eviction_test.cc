// Eviction while the background thread is held up, with a flushed database in its queue.
#include <future>
#include <string>

#include "base/background.h"
#include "check.h"
#include "engine_fixture.h"
#include "keyspace/memory.h"

using namespace kvasir;

namespace {

constexpr size_t kValueBytes = 100'000, kMb = size_t{1} << 20;

class FullCache : public test::EngineFixture {
 public:
  FullCache() {
    write(5);
    run_in_background([resumed = resume_.get_future().share()] { resumed.wait(); });
    engine.core.keyspace.flush(0, true);
    write(50);
    engine.core.settings.eviction.order = EvictionOrder::kLru;
    engine.core.settings.maxmemory = static_cast<int64_t>(used_memory());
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

TEST(writes_do_not_outrun_eviction) {
  FullCache cache;
  const size_t bound = used_memory() + kMb + 3 * kValueBytes;
  for (int i = 0; i < 200; i++) {
    cache.write(1);
    CHECK(used_memory() < bound);
  }
  CHECK(cache.engine.core.keyspace.db(0).size() >= 48);
  cache.finish_freeing();
}

}  // namespace

TEST_MAIN()
