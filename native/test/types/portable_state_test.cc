// Replicas repeat the writes to sketches and time series, so each processor and C library must reach the same
// state. The expected values were recorded on x86-64 with glibc.
#include <string>

#include "base/math/rng.h"
#include "check.h"
#include "types/sketch/count_min.h"
#include "types/sketch/cuckoo_filter.h"
#include "types/sketch/t_digest.h"
#include "types/sketch/top_k.h"
#include "types/time_series/series.h"

using namespace kvasir;

namespace {

uint32_t first_word(const Sha1::Digest& digest) {
  uint32_t word = 0;
  memcpy(&word, digest.data(), sizeof word);
  return word;
}

template <class Sketch>
uint32_t state_word(const Sketch& sketch) {
  Sha1::Digest digest{};
  sketch.mix(&digest);
  return first_word(digest);
}

// Some overflow when they are added or squared, and some are zeros of either sign.
double awkward_number(Rng& rng) {
  const double number = rng.unit() - 0.5;
  const uint64_t kind = rng.below(20);
  return kind == 0 ? number * 2 * DBL_MAX : kind == 1 ? number * 0 : number;
}

}  // namespace

TEST(counting_sketches_are_the_same_everywhere) {
  using namespace sketch;
  Rng rng(1);
  const auto filter =
      CuckooFilter::make({.buckets = 64, .bucket_size = 2, .max_iterations = 20, .expansion = 2});
  const auto counts = CountMin::make(CountMin::grid_for(0.003, 0.125).value_or(Grid()));
  const auto top = TopK::make({.k = 20, .grid = {30, 3}});
  for (int i = 0; i < 3000; i++) {
    // The last byte shows whether char is signed.
    const std::string item = std::to_string(rng.below(1 + rng.below(500))) + "\xe9";
    const auto probe = CuckooFilter::Probe::of(item);
    if (!filter->remove(probe)) {
      while (!filter->add(probe)) CHECK(filter->grow());
    }
    counts->add(item, 3);
    top->add(item, static_cast<uint32_t>(1 + rng.below(9)));
  }
  CHECK_EQ(state_word(*filter), 56428214U);
  CHECK_EQ(state_word(*counts), 3541696454U);
  CHECK_EQ(state_word(*top), 2201387989U);
}

TEST(t_digests_are_the_same_everywhere) {
  Rng rng(1);
  sketch::TDigest whole(100), part(30);
  for (int i = 0; i < 9000; i++) (i % 3 == 0 ? part : whole).add({awkward_number(rng), 1});
  whole.merge(part);
  CHECK_EQ(state_word(whole), 1372567172U);
}

TEST(compactions_are_the_same_everywhere) {
  using namespace ts;
  Rng rng(1);
  Series source, destination;
  for (Time time = 0; time < 3000; time += 3) source.put({time, awkward_number(rng)});
  Time next = 0;
  for (size_t kind = 1; kind <= std::size(kAggregatorNames); kind++) {
    for (Time from = 0; from < 3000; from += 50)
      destination.put({next++, source.aggregate(static_cast<Aggregator>(kind), {from, from + 49}).result()});
  }
  Sha1::Digest digest{};
  mix_contents(Collection{Encoding::kRaw, &destination}, &digest);
  CHECK_EQ(first_word(digest), 1613232299U);
}

TEST_MAIN()
