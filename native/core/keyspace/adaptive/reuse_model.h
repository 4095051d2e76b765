// Learns how many reads a key can still be expected to get per unit of time in the cache, by its class and
// its age. Every hit counts as a read. See docs/internals/eviction.md.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

namespace kvasir {

// A class is reads * kIntervals + interval: how often the key was read, and how far apart.
class ReuseModel {
 public:
  // In this many ticks, new data amounts to the size of the cache.
  static constexpr uint32_t kTicksPerTurnover = 128;
  // Younger keys are evicted last, so nothing is learnt about them.
  static constexpr uint32_t kRecentTicks = 16;
  // A read so soon after the last access leaves the class alone.
  static constexpr uint32_t kBurstTicks = 4;
  // From this age on a key is worth nothing.
  static constexpr uint32_t kMaxAge = 4096;
  static constexpr uint32_t kMaxReads = 7, kIntervals = 4, kClasses = (kMaxReads + 1) * kIntervals;

  ReuseModel();

  // Returns the key's next class.
  uint32_t record_read(uint32_t key_class, uint32_t age) {
    const uint32_t bin = bin_of(age);
    counts_[key_class][bin].reads++;
    return next_class_[++round_up_ & 1][key_class][bin];
  }
  // A key that is only replaced loses its class step by step.
  static uint32_t class_after_write(uint32_t key_class, uint32_t age) {
    if (age < kRecentTicks) return key_class;
    return key_class < 2 * kIntervals ? 0 : key_class - kIntervals;
  }
  void record_deletion(uint32_t key_class, uint32_t age) { counts_[key_class][bin_of(age)].deletions++; }
  // Keys have spent `key_ticks` in this class at this age, in the cache or among the evicted keys.
  void record_exposure(uint32_t key_class, uint32_t age, float key_ticks, bool resident);
  // Computes the densities, and lets the counts decay.
  void learn();
  void forget();

  [[nodiscard]] bool is_trained() const { return is_trained_; }
  // Expected reads per tick. Precondition: is_trained().
  [[nodiscard]] float density(uint32_t key_class, uint32_t age) const {
    return density_[key_class][std::max(bin_of(age), 1U)];
  }

 private:
  // Bin 0 has the recent ages, and the last one those from kMaxAge on. Between them, three double the age.
  static constexpr uint32_t kBins = 26;
  using ByAge = std::array<double, kBins>;
  struct Counts {
    double reads = 0, deletions = 0, exposure = 0, resident_exposure = 0;
  };

  [[nodiscard]] uint32_t bin_of(uint32_t age) const { return bins_[std::min(age, kMaxAge)]; }
  [[nodiscard]] Counts sum(uint32_t first_class, uint32_t classes, uint32_t bin) const;
  [[nodiscard]] ByAge overall_rates() const;
  [[nodiscard]] ByAge refine_rates(const ByAge& prior, uint32_t first_class, uint32_t classes) const;
  void compute_densities(uint32_t key_class, const ByAge& rates);

  std::array<uint8_t, kMaxAge + 1> bins_{};
  ByAge widths_{};  // in ticks
  uint8_t next_class_[2][kClasses][kBins] = {};
  uint32_t round_up_ = 0;
  std::array<std::array<Counts, kBins>, kClasses> counts_{};
  float density_[kClasses][kBins] = {};
  bool is_trained_ = false;
};

}  // namespace kvasir
