// The marks of a dict, against a model, while the dict grows and shrinks.
#include <algorithm>
#include <cstdint>
#include <set>
#include <vector>

#include "base/hashing/hash.h"
#include "base/math/rng.h"
#include "check.h"
#include "dict/dict.h"

using namespace kvasir;

namespace {

struct NumberTraits {
  using Elem = uint32_t*;
  static constexpr bool kHasMarks = true;
  static Slice key(const uint32_t* number) { return {reinterpret_cast<const char*>(number), sizeof *number}; }
  static uint64_t hash(Slice key) { return hash_bytes(key); }
};

// A dict of numbers below a limit, and its model.
class Numbers {
 public:
  explicit Numbers(uint32_t limit) : storage_(limit) {
    for (uint32_t i = 0; i < limit; i++) storage_[i] = i;
  }

  void put(uint32_t number, bool is_marked) {
    const Slice key = NumberTraits::key(&storage_[number]);
    Dict<NumberTraits>::InsertPoint room;
    if (const auto slot = dict.find_or_prepare(key, hash_bytes(key), &room)) {
      CHECK_EQ(slot.is_marked(), marked.contains(number));
      dict.set_mark(slot, is_marked);
    } else {
      dict.insert_at(room, &storage_[number], is_marked);
    }
    marked.erase(number);
    if (is_marked) marked.insert(number);
  }
  void erase(uint32_t number) {
    const Slice key = NumberTraits::key(&storage_[number]);
    dict.erase(key, hash_bytes(key));
    marked.erase(number);
  }
  void check(Rng& rng) {
    CHECK_EQ(dict.marked(), marked.size());
    std::multiset<uint32_t> scanned;
    uint64_t cursor = 0;
    do {
      cursor = dict.scan_marked(cursor, [&](const uint32_t* number) { scanned.insert(*number); });
    } while (cursor != 0);
    CHECK(std::ranges::equal(scanned, marked));

    std::vector<const uint32_t*> sample(marked.size() + 1);
    sample.resize(dict.sample_marked(rng, sample.data(), sample.size()));
    std::ranges::sort(sample);
    CHECK(std::ranges::equal(sample, marked, {}, [](const uint32_t* number) { return *number; }));
  }

  Dict<NumberTraits> dict;
  std::set<uint32_t> marked;

 private:
  std::vector<uint32_t> storage_;
};

}  // namespace

TEST(scans_and_samples_have_exactly_the_marked_elements) {
  constexpr uint32_t kLimit = 20'000;
  for (const uint64_t one_in : {1U, 3U, 2000U}) {
    Rng rng(one_in);
    Numbers numbers(kLimit);
    size_t checks_while_rehashing = 0;
    for (uint32_t i = 0; i < 2 * kLimit; i++) {
      if (i < kLimit) {
        numbers.put(i, rng.below(one_in) == 0);
        numbers.put(static_cast<uint32_t>(rng.below(i + 1)), rng.below(one_in) == 0);
      } else {
        numbers.erase(i - kLimit);
      }
      if (rng.below(numbers.dict.size() / (numbers.dict.rehashing() ? 40 : 4) + 1) != 0) continue;
      numbers.check(rng);
      if (numbers.dict.rehashing()) checks_while_rehashing++;
    }
    CHECK(checks_while_rehashing > 5);
  }
}

TEST(a_scan_that_erases_misses_nothing_while_the_dict_shrinks) {
  Numbers numbers(30'000);
  for (uint32_t i = 0; i < 30'000; i++) numbers.put(i, i % 100 != 0);
  uint64_t cursor = 0;
  do {
    cursor = numbers.dict.scan_marked(cursor, [&](const uint32_t* number) { numbers.erase(*number); });
  } while (cursor != 0);
  CHECK_EQ(numbers.dict.size(), 300U);
  CHECK(numbers.dict.rehashing() || numbers.dict.buckets(0) < 4096);
}

TEST(a_scan_misses_nothing_while_the_dict_grows) {
  Numbers numbers(30'000);
  for (uint32_t i = 0; i < 1000; i++) numbers.put(i, true);
  std::set<uint32_t> seen;
  uint64_t cursor = 0;
  uint32_t next = 1000;
  do {
    cursor = numbers.dict.scan_marked(cursor, [&](const uint32_t* number) { seen.insert(*number); });
    for (int i = 0; i < 20 && next < 30'000; i++) numbers.put(next++, false);
  } while (cursor != 0);
  CHECK_EQ(seen.size(), 1000U);
}

TEST(every_marked_element_is_sampled_equally_often) {
  constexpr uint32_t kMarked = 50, kDraws = 1000;
  Numbers numbers(20'000);
  for (uint32_t i = 0; i < 20'000; i++) numbers.put(i, i < kMarked);
  Rng rng(1);
  std::vector<uint32_t> counts(kMarked);
  for (uint32_t i = 0; i < kMarked * kDraws; i++) {
    const uint32_t* number = nullptr;
    CHECK_EQ(numbers.dict.sample_marked(rng, &number, 1), 1U);
    counts.at(*number)++;
  }
  CHECK(std::ranges::min(counts) > kDraws * 8 / 10 && std::ranges::max(counts) < kDraws * 12 / 10);
}

TEST_MAIN()
