#include "types/sketch/count_min.h"

#include <cmath>
#include <numbers>

#include "base/math/portable_math.h"

namespace kvasir::sketch {

std::optional<Grid> CountMin::grid_for(double error, double probability) {
  const auto log10 = [](float x) { return static_cast<float>(portable_log(x) / std::numbers::ln10); };
  const double width = std::ceil(2 / error);
  const auto rounded = static_cast<float>(probability);
  if (width >= 0x1p63 || rounded == 0 || rounded == 1) return std::nullopt;
  return Grid{static_cast<uint64_t>(width), static_cast<uint64_t>(std::ceil(log10(rounded) / log10(0.5F)))};
}

std::unique_ptr<CountMin> CountMin::make(Grid grid) {
  CHECK(grid.cells() > 0 && bytes_for(grid) <= kMaxWholeBytes);
  auto sketch = std::make_unique<CountMin>();
  sketch->grid_ = grid;
  if (!sketch->counters_.try_grow(grid.cells())) return nullptr;
  return sketch;
}

void CountMin::restore(uint64_t total, Slice counters) {
  CHECK(counters.size == counters_.bytes().size);
  total_ = total;
  memcpy(counters_.begin(), counters.data, counters.size);
}

uint32_t CountMin::estimate(Slice item) const {
  uint32_t least = UINT32_MAX;
  for (uint64_t row = 0; row < grid_.depth; row++) least = std::min(least, counters_[grid_.cell(item, row)]);
  return least;
}

uint32_t CountMin::add(Slice item, uint64_t increment) {
  uint32_t least = UINT32_MAX;
  for (uint64_t row = 0; row < grid_.depth; row++) {
    uint32_t& counter = counters_[grid_.cell(item, row)];
    counter = saturated_sum(counter, increment);
    least = std::min(least, counter);
  }
  total_ += increment;
  return least;
}

bool CountMin::assign_sum(std::span<const Term> terms) {
  // Gives -1 after an overflow.
  const auto weighted_sum = [&](const auto& value_of) -> int64_t {
    int64_t sum = 0, product = 0;
    for (const Term& term : terms) {
      if (__builtin_mul_overflow(static_cast<int64_t>(value_of(*term.sketch)), term.weight, &product) ||
          __builtin_add_overflow(sum, product, &sum))
        return -1;
    }
    return sum;
  };
  const auto sum_at = [&](size_t i) {
    return weighted_sum([i](const CountMin& s) { return s.counters_[i]; });
  };
  const int64_t total = weighted_sum([](const CountMin& s) { return s.total_; });
  if (total < 0) return false;
  for (size_t i = 0; i < counters_.size(); i++) {
    if (!std::in_range<uint32_t>(sum_at(i))) return false;
  }
  for (size_t i = 0; i < counters_.size(); i++) counters_[i] = static_cast<uint32_t>(sum_at(i));
  total_ = static_cast<uint64_t>(total);
  return true;
}

void CountMin::mix(Sha1::Digest* digest) const {
  mix_numbers(digest, grid_.width, total_);
  digest_mix(digest, counters());
}

}  // namespace kvasir::sketch
