#include "state/stats/top_keys.h"

#include <map>
#include <string>
#include <utility>

#include "base/math/rng.h"
#include "check.h"

using namespace kvasir;

TEST(top_keys_bound_the_true_counts_and_miss_no_frequent_key) {
  Rng rng(1);
  for (const size_t capacity : {1U, 2U, 7U, 64U}) {
    TopKeys top(capacity);
    std::map<std::pair<int, std::string>, uint64_t> counts;
    for (int i = 0; i < 5000; i++) {
      const int db = static_cast<int>(rng.below(2));
      const std::string key = std::to_string(rng.below(1 + rng.below(1 + rng.below(200))));
      top.add(db, key);
      counts[{db, key}]++;
    }
    CHECK_EQ(top.counters().size(), capacity);
    uint64_t sum = 0;
    for (const TopKeys::Counter* counter : top.counters()) {
      const uint64_t count = counts.extract({counter->db, counter->name}).mapped();
      CHECK(counter->count - counter->inherited <= count && count <= counter->count);
      CHECK(counter->count >= top.counters().front()->count);
      sum += counter->count;
    }
    CHECK_EQ(sum, top.total());
    for (const auto& [key, count] : counts) CHECK(count <= top.total() / capacity);
  }
}

TEST(top_keys_replace_the_lowest_counter_after_a_removal) {
  TopKeys top(3);
  for (const char* key : {"a", "b", "b", "c", "c", "c"}) top.add(0, std::string(key));
  top.remove_if([](const TopKeys::Counter& counter) { return counter.name == "a"; });
  for (const char* key : {"d", "d", "d", "d", "e"}) top.add(0, std::string(key));
  std::map<std::string, uint64_t> counts;
  for (const TopKeys::Counter* counter : top.counters()) counts[counter->name] = counter->count;
  CHECK((counts == std::map<std::string, uint64_t>{{"c", 3}, {"d", 4}, {"e", 3}}));
}

TEST_MAIN()
