#include "types/sketch/top_k.h"

#include "base/math/rng.h"

namespace kvasir::sketch {

namespace {

uint32_t fingerprint_of(Slice item) { return murmur2(item, 1919); }

// decay^count by multiplications, which round alike on every machine. 0 if it is too small ever to be drawn.
double decay_chance(double decay, uint32_t count) {
  double chance = 1;
  for (; count != 0; count >>= 1, decay *= decay) {
    if (decay < 0x1p-53) return 0;
    if ((count & 1) != 0) chance *= decay;
  }
  return chance;
}

// Lets occurrences of another item wear the count down. If it reaches 0, returns the occurrences that are
// left, including the one that emptied it.
uint32_t wear_down(uint32_t* count, uint32_t occurrences, double decay, Rng& rng) {
  for (double chance = decay_chance(decay, *count); occurrences > 0 && chance > 0; occurrences--) {
    if (rng.unit() >= chance) continue;
    if (--*count == 0) return occurrences;
    if (occurrences > 1) chance = decay_chance(decay, *count);
  }
  return 0;
}

}  // namespace

std::unique_ptr<TopK> TopK::make(const Shape& shape) {
  CHECK(shape.is_valid());
  auto top = std::make_unique<TopK>();
  top->shape_ = shape;
  if (!top->buckets_.try_grow(shape.grid.cells()) || !top->heap_.try_grow(shape.k)) return nullptr;
  return top;
}

void TopK::restore(uint32_t additions, Slice buckets) {
  CHECK(buckets.size == buckets_.bytes().size);
  additions_ = additions;
  memcpy(buckets_.begin(), buckets.data, buckets.size);
}

TopK::Leader TopK::set_leader(size_t place, Bucket counted, Slice item) {
  name_bytes_ = name_bytes_ - heap_[place].name.size() + item.size;
  return std::exchange(
      heap_[place], Leader{counted.fingerprint, counted.count, Array<char>(std::span(item.data, item.size))});
}

// Frequent items are near the end.
std::optional<size_t> TopK::place_of(Slice item, uint32_t fingerprint) const {
  for (size_t place = heap_.size(); place-- > 0;) {
    if (heap_[place].fingerprint == fingerprint && heap_[place].item() == item) return place;
  }
  return std::nullopt;
}

// Only the first step passes an equal count. That gives Redis's order among ties.
void TopK::sift_down(size_t place) {
  for (bool first = true; 2 * place + 1 < heap_.size(); first = false) {
    size_t child = 2 * place + 1;
    if (child + 1 < heap_.size() && heap_[child + 1].count < heap_[child].count) child++;
    if (first ? heap_[child].count > heap_[place].count : heap_[child].count >= heap_[place].count) return;
    std::swap(heap_[place], heap_[child]);
    place = child;
  }
}

TopK::Leader TopK::add(Slice item, uint32_t increment) {
  // The branches on each bucket are unpredictable, so its cache miss would not overlap with the next.
  __builtin_prefetch(heap_.begin());
  for (uint64_t row = 0; row < shape_.grid.depth; row++)
    __builtin_prefetch(&buckets_[shape_.grid.cell(item, row)]);
  const uint32_t fingerprint = fingerprint_of(item);
  Rng rng(uint64_t{additions_++} << 32 | fingerprint);
  uint32_t count = 0;
  for (uint64_t row = 0; row < shape_.grid.depth; row++) {
    Bucket& bucket = buckets_[shape_.grid.cell(item, row)];
    uint32_t gained = increment;
    if (bucket.count != 0 && bucket.fingerprint != fingerprint) {
      gained = wear_down(&bucket.count, increment, shape_.decay, rng);
      if (gained == 0) continue;
    }
    bucket = {fingerprint, saturated_sum(bucket.count, gained)};
    count = std::max(count, bucket.count);
  }
  if (count < heap_[0].count) return {};
  if (const std::optional<size_t> place = place_of(item, fingerprint)) {
    heap_[*place].count = count;
    sift_down(*place);
    return {};
  }
  Leader expelled = set_leader(0, {fingerprint, count}, item);
  sift_down(0);
  return expelled;
}

bool TopK::contains(Slice item) const { return place_of(item, fingerprint_of(item)).has_value(); }

uint32_t TopK::estimate(Slice item) const {
  const uint32_t fingerprint = fingerprint_of(item);
  uint32_t count = 0;
  for (uint64_t row = 0; row < shape_.grid.depth; row++) {
    const Bucket& bucket = buckets_[shape_.grid.cell(item, row)];
    if (bucket.fingerprint == fingerprint) count = std::max(count, bucket.count);
  }
  // Redis gives 0 for a leader whose buckets have all decayed below the root of the heap.
  return count < heap_[0].count && place_of(item, fingerprint) ? 0 : count;
}

std::vector<const TopK::Leader*> TopK::ranking() const {
  std::vector<const Leader*> leaders;
  for (const Leader& leader : heap_) {
    if (leader.count > 0) leaders.push_back(&leader);
  }
  std::sort(leaders.begin(), leaders.end(), [](const Leader* a, const Leader* b) {
    return a->count != b->count ? a->count > b->count : a < b;
  });
  return leaders;
}

size_t TopK::allocated() const {
  size_t total = buckets_.allocated() + heap_.allocated();
  for (const Leader& leader : heap_) total += leader.name.allocated();
  return total;
}

void TopK::defrag(size_t part, Relocator& relocator) {
  if (part == 0) {
    buckets_.defrag(relocator);
    heap_.defrag(relocator);
  }
  heap_[part].name.defrag(relocator);
}

// Leaves out additions_, which Redis does not keep.
void TopK::mix(Sha1::Digest* digest) const {
  mix_numbers(digest, shape_.grid.width, shape_.decay);
  digest_mix(digest, buckets());
  for (const Leader& leader : heap_) {
    mix_numbers(digest, leader.count);
    digest_mix(digest, leader.item());
  }
}

}  // namespace kvasir::sketch
