// Holds each sketch to its error bound, against exact counts.
#include <cmath>
#include <map>
#include <string>
#include <vector>

#include "base/math/rng.h"
#include "check.h"
#include "types/sketch/count_min.h"
#include "types/sketch/cuckoo_filter.h"
#include "types/sketch/t_digest.h"
#include "types/sketch/top_k.h"

using namespace kvasir;
using namespace kvasir::sketch;

namespace {

CuckooFilter::Probe cuckoo_probe(uint64_t n) { return CuckooFilter::Probe::of(std::to_string(n)); }

// Zipf's distribution over the numbers from 1 to 9999.
std::string zipf_item(Rng& rng) { return std::to_string(static_cast<int>(std::pow(10000, rng.unit()))); }

template <class S>
Sha1::Digest sketch_state(const S& sketch) {
  Sha1::Digest digest{};
  sketch.mix(&digest);
  return digest;
}

}  // namespace

TEST(cuckoo_filter_has_no_false_negatives_while_it_grows_and_shrinks) {
  for (uint16_t seed = 0; seed < 12; seed++) {
    Rng rng(seed);
    const auto filter = CuckooFilter::make({.buckets = 32,
                                            .bucket_size = static_cast<uint16_t>(1 + seed % 4),
                                            .max_iterations = 10,
                                            .expansion = static_cast<uint16_t>(1 << seed % 3)});
    std::vector<uint64_t> live;
    for (int step = 0; step < 800 || !live.empty(); step++) {
      if (step < 800 && (live.empty() || rng.below(4) != 0)) {
        live.push_back(rng.below(100000));
        while (!filter->add(cuckoo_probe(live.back()))) CHECK(filter->grow());
      } else {
        std::swap(live[rng.below(live.size())], live.back());
        CHECK(filter->remove(cuckoo_probe(live.back())));
        live.pop_back();
      }
      if (step == 800) CHECK(filter->header().tables > 1);
      CHECK(filter->header().items == live.size());
    }
    CHECK(filter->header().tables == 1);
  }
}

TEST(full_cuckoo_filter_keeps_its_error_rate_and_is_unchanged_by_a_refusal) {
  for (const uint16_t bucket_size : {uint16_t{2}, uint16_t{4}}) {
    const auto filter =
        CuckooFilter::make({.buckets = 1024, .bucket_size = bucket_size, .max_iterations = 100});
    uint64_t added = 0, wrong = 0;
    while (filter->add(cuckoo_probe(added))) added++;
    CHECK(added > uint64_t{700} * bucket_size);
    const Sha1::Digest before = sketch_state(*filter);
    CHECK(!filter->add(cuckoo_probe(added)) && sketch_state(*filter) == before);
    for (uint64_t n = 0; n < added; n++) CHECK(filter->contains(cuckoo_probe(n)));
    for (uint64_t n = 0; n < 51000; n++) wrong += filter->contains(cuckoo_probe(added + n)) ? 1 : 0;
    CHECK(wrong <= uint64_t{51000} * 2 * bucket_size / 255);
  }
}

TEST(count_min_is_never_low_and_seldom_beyond_its_error) {
  constexpr int kTotal = 20000;
  for (const double error : {0.01, 0.001}) {
    Rng rng(1);
    const Grid grid = CountMin::grid_for(error, 0.01).value_or(Grid());
    const auto whole = CountMin::make(grid), odd = CountMin::make(grid), even = CountMin::make(grid);
    std::map<std::string, uint32_t> exact;
    for (int i = 0; i < kTotal; i++) {
      const std::string item = zipf_item(rng);
      CHECK(whole->add(item, 1) >= ++exact[item]);
      (i % 2 == 0 ? even : odd)->add(item, 1);
    }
    size_t beyond = 0;
    for (const auto& [item, count] : exact) beyond += whole->estimate(item) - count > error * kTotal ? 1 : 0;
    CHECK(beyond <= exact.size() / 100);
    const CountMin::Term halves[] = {{odd.get(), 1}, {even.get(), 1}};
    CHECK(odd->assign_sum(halves) && sketch_state(*odd) == sketch_state(*whole));
  }
}

TEST(top_k_finds_the_frequent_items_and_never_counts_too_many) {
  for (uint64_t seed = 0; seed < 3; seed++) {
    Rng rng(seed);
    const auto top = TopK::make({.k = 20, .grid = {200, 5}});
    std::map<std::string, uint32_t> exact;
    for (int i = 0; i < 20000; i++) {
      const std::string item = zipf_item(rng);
      const auto increment = static_cast<uint32_t>(1 + rng.below(3));
      exact[item] += increment;
      top->add(item, increment);
    }
    for (const auto& [item, count] : exact) {
      CHECK(top->estimate(item) <= count);
      if (std::stoi(item) <= 10) CHECK(top->contains(item) && top->estimate(item) >= 0.95 * count);
    }
  }
}

TEST(top_k_draws_anew_after_an_addition_that_changed_no_count) {
  const auto top = TopK::make({.k = 1, .grid = {1, 1}});
  top->add("old", 30);
  int additions = 0;
  for (; additions < 1000 && !top->contains("new"); additions++) top->add("new", 1);
  CHECK(additions > 100 &&
        additions < 500);  // the sum of 0.9^-c up to 30 is 226, and 30 more pass the leader
}

TEST(t_digest_is_within_half_a_centroid_of_each_quantile) {
  constexpr int kCount = 20000;
  for (int shape = 0; shape < 3; shape++) {
    Rng rng(1);
    TDigest whole(100), merged(100);
    std::vector<TDigest> parts(4, whole);
    std::vector<double> values;
    for (int i = 0; i < kCount; i++) {
      values.push_back(shape == 0 ? i : shape == 1 ? rng.unit() : -std::log(1 - rng.unit()));
      whole.add({values.back(), 1});
      parts[rng.below(4)].add({values.back(), 1});
    }
    for (const TDigest& part : parts) merged.merge(part);
    std::sort(values.begin(), values.end());
    for (const Distribution d : {whole.distribution(), merged.distribution()}) {
      CHECK(d.value_at(0) == values.front() && d.value_at(kCount) == values.back());
      for (const double q : {0.001, 0.01, 0.1, 0.5, 0.9, 0.99, 0.999}) {
        const double rank = q * kCount, bound = M_PI * std::log(kCount) / 100 * q * (1 - q) * kCount;
        const auto found = std::lower_bound(values.begin(), values.end(), d.value_at(rank)) - values.begin();
        CHECK(std::abs(static_cast<double>(found) - rank) <= bound);
        CHECK(std::abs(d.rank_of(values[static_cast<size_t>(rank)]) - rank) <= bound);
      }
    }
  }
}

TEST(t_digest_is_unchanged_by_queries_and_reloads) {
  Rng rng(1);
  TDigest quiet(10), busy(10);
  for (int i = 0; i < 3000; i++) {
    const double value = (static_cast<double>(rng.below(7)) - 3) * (i % 5 == 0 ? 5e307 : 1);
    quiet.add({value, 1});
    busy.add({value, 1});
    const Distribution d = busy.distribution();
    CHECK(std::isfinite(d.value_at(rng.unit() * i)) && std::isfinite(d.trimmed_mean(0, 1)) &&
          d.rank_of(1e307) <= d.weight);
    if (i % 37 != 0) continue;
    TDigest loaded(10);
    CHECK(loaded.restore(busy.sorted(), busy.min(), busy.max(), busy.compressions()));
    busy = loaded;
  }
  CHECK(sketch_state(quiet) == sketch_state(busy));
}

TEST_MAIN()
