#include "types/bloom/chain.h"

#include <algorithm>
#include <cstring>

#include "types/bloom/serialized.h"
#include "types/defrag.h"

namespace kvasir::bloom {

namespace {

uint64_t bit_count(const Shape& shape) {
  return shape.exponent != 0 ? uint64_t{1} << shape.exponent : shape.bytes * 8;
}

bool has_all_bits(const Filter& filter, const Probes& probes) {
  const uint64_t bits = bit_count(filter.shape);
  for (uint32_t i = 0; i < filter.shape.hashes; i++) {
    const uint64_t bit = probes[i] % bits;
    if ((static_cast<uint8_t>(filter.bits[bit / 8]) >> bit % 8 & 1) == 0) return false;
  }
  return true;
}

void set_bits(Filter& filter, const Probes& probes) {
  const uint64_t bits = bit_count(filter.shape);
  for (uint32_t i = 0; i < filter.shape.hashes; i++) {
    const uint64_t bit = probes[i] % bits;
    filter.bits[bit / 8] = static_cast<char>(filter.bits[bit / 8] | 1 << bit % 8);
  }
}

size_t memory_size(const Chain& chain) {
  size_t bytes = mem_usable(&chain) + mem_usable(chain.filters().data());
  for (const Filter& filter : chain.filters()) bytes += mem_usable(filter.bits);
  return bytes;
}

void mix_chain(CollectionView c, Sha1::Digest* digest) {
  digest_mix(digest, encode_header(Chain::of(c)));
  for (const Filter& filter : Chain::of(c).filters()) digest_mix(digest, filter.bitmap());
}

bool defrag_chain(const Collection& c, DefragCursor& cursor, Relocator& relocator) {
  Chain& chain = Chain::of(c);
  if (cursor.index < chain.filters().size()) chain.defrag(cursor.index++, relocator);
  return cursor.index < chain.filters().size();
}

}  // namespace

bool Extent::add(const Shape& shape, uint64_t max_bytes) {
  const uint64_t grown = std::max<uint64_t>(bytes, sizeof(Chain)) + sizeof(Filter) + shape.bytes;
  if (grown > std::min(max_bytes, kMaxBytes) || shape.capacity > INT64_MAX - capacity) return false;
  bytes = grown;
  capacity += shape.capacity;
  return true;
}

Reach reach_of(const Recipe& recipe, Shape last, size_t count, Extent extent, uint64_t max_bytes) {
  for (;; count++) {
    Shape next;
    const Status status = recipe.next_shape(last, count, &next);
    if (status != Status::kOk) return {extent.capacity, status};
    if (!extent.add(next, max_bytes)) return {extent.capacity, Status::kTooLarge};
    last = next;
  }
}

Chain::Chain(const Chain& other)
    : recipe_(other.recipe_),
      extent_(other.extent_),
      filters_(static_cast<Filter*>(mem_alloc(other.count_ * sizeof(Filter)))) {
  for (Filter filter : other.filters()) {
    filter.bits = static_cast<char*>(memcpy(mem_alloc(filter.shape.bytes), filter.bits, filter.shape.bytes));
    filters_[count_++] = filter;
  }
}

Chain::~Chain() {
  for (const Filter& filter : filters()) mem_free(filter.bits);
  if (filters_ != nullptr) mem_free(filters_);
}

uint64_t Chain::items() const {
  uint64_t total = 0;
  for (const Filter& filter : filters()) total += filter.items;
  return total;
}

Status Chain::append(const Shape& shape, uint64_t items, const char* bits, uint64_t max_bytes) {
  if (!recipe_.is_valid() || !recipe_.allows(shape) || items > shape.capacity) return Status::kCorrupt;
  if (count_ > 0 && filters().back().items != filters().back().shape.capacity) return Status::kCorrupt;
  if (count_ == kMaxFilters) return Status::kTooManyFilters;
  Extent grown = extent_;
  if (!grown.add(shape, max_bytes)) return Status::kTooLarge;
  auto* const own = static_cast<char*>(mem_try_alloc(shape.bytes));
  if (own == nullptr) return Status::kOutOfMemory;
  if (bits == nullptr) {
    memset(own, 0, shape.bytes);
  } else {
    memcpy(own, bits, shape.bytes);
  }
  const size_t table_bytes = (count_ + 1) * sizeof(Filter);
  filters_ = static_cast<Filter*>(count_ == 0 ? mem_alloc(table_bytes) : mem_realloc(filters_, table_bytes));
  filters_[count_++] = {shape, items, own};
  extent_ = grown;
  return Status::kOk;
}

bool Chain::contains(const Probes& probes) const {
  // Searches the newest filter first, because it has most of the items.
  for (size_t i = count_; i-- > 0;) {
    if (has_all_bits(filters_[i], probes)) return true;
  }
  return false;
}

Status Chain::add(Slice item, uint64_t max_bytes, bool* added) {
  *added = false;
  const Probes probes = recipe_.probes(item);
  if (contains(probes)) return Status::kOk;
  if (const Filter& last = filters().back(); last.items == last.shape.capacity) {
    Shape shape;
    Status status = recipe_.next_shape(last.shape, count_, &shape);
    if (status == Status::kOk) status = append(shape, 0, nullptr, max_bytes);
    if (status != Status::kOk) return status;
  }
  set_bits(filters_[count_ - 1], probes);
  filters_[count_ - 1].items++;
  *added = true;
  return Status::kOk;
}

Slice Chain::bits_from(uint64_t offset) const {
  for (const Filter& filter : filters()) {
    if (offset < filter.shape.bytes) return {filter.bits + offset, filter.shape.bytes - offset};
    offset -= filter.shape.bytes;
  }
  return "";
}

void Chain::overwrite_bits(uint64_t offset, Slice bits) {
  const Slice target = bits_from(offset);
  CHECK(bits.size <= target.size);
  if (!bits.empty()) memcpy(const_cast<char*>(target.data), bits.data, bits.size);
}

void Chain::defrag(size_t index, Relocator& relocator) {
  // Copying a larger bitmap would stall clients.
  constexpr uint64_t kLargestMoved = 1 << 20;
  if (index == 0) filters_ = relocator.relocate(filters_);
  Filter& filter = filters_[index];
  if (filter.shape.bytes <= kLargestMoved) filter.bits = relocator.relocate(filter.bits);
}

}  // namespace kvasir::bloom

namespace kvasir {

constinit const CollectionOps kBloomOps = {
    .size = nullptr,
    .duplicate =
        [](CollectionView c) {
          return bloom::to_collection(std::make_unique<bloom::Chain>(bloom::Chain::of(c)));
        },
    .destroy = [](Collection c) { delete &bloom::Chain::of(c); },
    .free_effort = [](CollectionView c) -> size_t {
      const bloom::Chain& chain = bloom::Chain::of(c);
      return chain.filters().size() + (chain.extent().bytes >> 16);
    },
    .bytes = [](CollectionView c, size_t) { return bloom::memory_size(bloom::Chain::of(c)); },
    .charge = [](CollectionView c) -> size_t { return bloom::Chain::of(c).extent().bytes; },
    .recount = nullptr,
    .mix = bloom::mix_chain,
    .walk_effort = [](CollectionView) { return size_t{0}; },
    .open_walk = nullptr,
    .walked = [](CollectionView) { return false; },
    .defrag = bloom::defrag_chain,
};

}  // namespace kvasir
