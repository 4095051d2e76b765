#include "keyspace/adaptive/reuse_model.h"

#include "base/check.h"

namespace kvasir {

namespace {

constexpr double kBinGrowth = 1.2599210499;  // the cube root of 2
// The first bins of the interval classes 1, 2 and 3: about a fifth of a turnover, four fifths, and two.
constexpr uint32_t kIntervalBins[] = {3, 9, 13};
// A prior weighs as much as this many observed reads.
constexpr double kPriorReads = 8;
constexpr double kPriorRate = 0.004;  // reads per tick of a recent key
constexpr double kTrainingReads = 50;
// What remains of the counts after learn().
constexpr double kCountDecay = 0.99;

}  // namespace

ReuseModel::ReuseModel() {
  double end = kRecentTicks;
  for (uint32_t age = 0, bin = 0; age <= kMaxAge; age++) {
    if (age + 0.5 >= end) {
      bin++;
      end *= kBinGrowth;
    }
    bins_[age] = static_cast<uint8_t>(bin);
    widths_[bin]++;
  }
  for (uint32_t key_class = 0; key_class < kClasses; key_class++) {
    const uint32_t reads = key_class / kIntervals;
    for (uint32_t bin = 0; bin < kBins; bin++) {
      const auto last = static_cast<uint32_t>(std::ranges::upper_bound(kIntervalBins, bin) - kIntervalBins);
      // The interval is a moving average, rounded up and down in turns.
      for (const uint32_t up : {0U, 1U}) {
        const uint32_t interval = reads == 0 ? last : (last + key_class % kIntervals + up) / 2;
        next_class_[up][key_class][bin] =
            static_cast<uint8_t>(std::min(reads + 1, kMaxReads) * kIntervals + interval);
      }
    }
  }
}

void ReuseModel::record_exposure(uint32_t key_class, uint32_t age, float key_ticks, bool resident) {
  Counts& counts = counts_[key_class][bin_of(age)];
  counts.exposure += key_ticks;
  if (resident) counts.resident_exposure += key_ticks;
}

void ReuseModel::forget() {
  counts_ = {};
  is_trained_ = false;
}

ReuseModel::Counts ReuseModel::sum(uint32_t first_class, uint32_t classes, uint32_t bin) const {
  Counts total;
  for (uint32_t key_class = first_class; key_class < first_class + classes; key_class++) {
    total.reads += counts_[key_class][bin].reads;
    total.exposure += counts_[key_class][bin].exposure;
  }
  // Exposure is sampled, and the sample can miss a few keys that were read.
  total.exposure = std::max(total.exposure, total.reads * widths_[bin] / 4);
  return total;
}

// Without evidence the rate is inversely proportional to the age, which gives the order of LRU.
ReuseModel::ByAge ReuseModel::overall_rates() const {
  ByAge rates{kPriorRate};
  for (uint32_t bin = 1; bin < kBins; bin++) {
    const Counts all = sum(0, kClasses, bin);
    rates[bin] = (all.reads + kPriorReads) / (all.exposure + kPriorReads * kBinGrowth / rates[bin - 1]);
  }
  return rates;
}

// Scales the prior by the ratio of observed to expected reads: first over all ages, then over a bin's
// neighbours, then in the bin itself. Each step counts as far as it has evidence.
ReuseModel::ByAge ReuseModel::refine_rates(const ByAge& prior, uint32_t first_class, uint32_t classes) const {
  const auto ratio = [](double observed, double expected, double assumed) {
    return (observed + kPriorReads) / (expected + kPriorReads / assumed);
  };
  ByAge observed{}, expected{}, rates{};
  double all_observed = 0, all_expected = 0;
  for (uint32_t bin = 1; bin + 1 < kBins; bin++) {
    const Counts counts = sum(first_class, classes, bin);
    all_observed += observed[bin] = counts.reads;
    all_expected += expected[bin] = counts.exposure * prior[bin];
  }
  const double overall = ratio(all_observed, all_expected, 1);
  for (uint32_t bin = 1; bin + 1 < kBins; bin++) {
    const double nearby =
        ratio(observed[bin - 1] + observed[bin + 1], expected[bin - 1] + expected[bin + 1], overall);
    rates[bin] = prior[bin] * ratio(observed[bin], expected[bin], nearby);
  }
  return rates;
}

// A key is worth the best ratio of reads to time that keeping it up to some later age gives.
void ReuseModel::compute_densities(uint32_t key_class, const ByAge& rates) {
  ByAge survival{}, stay{};  // of a key that enters the bin: the chance to pass it, and the mean time in it
  for (uint32_t bin = 1; bin + 1 < kBins; bin++) {
    const Counts& counts = counts_[key_class][bin];
    const double leaving =
        rates[bin] + counts.deletions / (counts.resident_exposure + kPriorReads * widths_[bin]);
    const double x = leaving * widths_[bin];
    survival[bin] = 1 / (1 + x + x * x / 2);  // about exp(-x)
    stay[bin] = widths_[bin] * (1 + x / 2) * survival[bin];
  }
  for (uint32_t bin = 1; bin + 1 < kBins; bin++) {
    double alive = 1, reads = 0, time = 0, best = 0;
    for (uint32_t until = bin; until + 1 < kBins; until++) {
      time += alive * stay[until];
      reads += alive * stay[until] * rates[until];
      alive *= survival[until];
      if (reads > best * time) best = reads / time;
    }
    CHECK(best >= 0 && alive <= 1);  // scores compare the bits of densities
    density_[key_class][bin] = static_cast<float>(best);
  }
}

void ReuseModel::learn() {
  double evidence = 0;
  for (auto& by_age : counts_) {
    for (uint32_t bin = 1; bin < kBins; bin++) {
      Counts& counts = by_age[bin];
      evidence += counts.reads;
      // Arithmetic on subnormal numbers is slow, so a count does not decay for ever.
      for (double* count : {&counts.reads, &counts.deletions, &counts.exposure, &counts.resident_exposure})
        *count = *count < 1e-3 ? 0 : *count * kCountDecay;
    }
  }
  is_trained_ = evidence >= kTrainingReads;
  if (!is_trained_) return;
  // Keys that reach a new number of reads are assumed to go on as they did before.
  ByAge by_reads = overall_rates();
  for (uint32_t first = 0; first < kClasses; first += kIntervals) {
    by_reads = refine_rates(by_reads, first, kIntervals);
    for (uint32_t key_class = first; key_class < first + kIntervals; key_class++)
      compute_densities(key_class, refine_rates(by_reads, key_class, 1));
  }
}

}  // namespace kvasir
