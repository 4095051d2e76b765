// A scalable Bloom filter as the value of a key: a chain of filters, of which the last takes new items.
// Collection::data is the Chain. The two hash schemes, valkey-bloom's and RedisBloom's, are separate value
// types, because RDB files store them under different module type names.
#pragma once

#include <memory>
#include <span>

#include "base/memory/alloc.h"
#include "types/bloom/recipe.h"
#include "types/type.h"

namespace kvasir {

inline constexpr Type kValkeyBloom = Type::kValkeyBloom, kRedisBloom = Type::kRedisBloom;

extern const CollectionOps kBloomOps;

namespace bloom {

struct Filter {
  Shape shape;
  uint64_t items = 0;
  char* bits = nullptr;  // bit i is in byte i / 8, lowest first

  [[nodiscard]] Slice bitmap() const { return {bits, shape.bytes}; }
};

// The totals of a chain, or of one that is only planned.
struct Extent {
  uint64_t capacity = 0;  // at most INT64_MAX
  uint64_t bytes = 0;     // with the bookkeeping

  // Adds a filter to the totals. Returns false, without a change, if the filter would exceed a limit.
  bool add(const Shape& shape, uint64_t max_bytes);
};

// The largest capacity that a chain can grow to, and the limit that stops further growth.
struct Reach {
  uint64_t capacity;
  Status obstacle;
};
Reach reach_of(const Recipe& recipe, Shape last, size_t count, Extent extent, uint64_t max_bytes);

// May be moved bytewise.
class Chain {
 public:
  static void* operator new(size_t size) { return mem_alloc(size); }
  static void operator delete(void* p) { mem_free(p); }
  static const Chain& of(CollectionView c) { return *static_cast<const Chain*>(c.data); }
  static Chain& of(const Collection& c) { return *static_cast<Chain*>(c.data); }

  // Creates a chain without filters. append() must add one before the chain is used.
  explicit Chain(const Recipe& recipe) : recipe_(recipe) {}
  Chain(const Chain& other);
  Chain& operator=(const Chain&) = delete;
  ~Chain();

  [[nodiscard]] const Recipe& recipe() const { return recipe_; }
  [[nodiscard]] Type type() const { return recipe_.scheme == Scheme::kValkey ? kValkeyBloom : kRedisBloom; }
  [[nodiscard]] std::span<const Filter> filters() const { return {filters_, count_}; }
  [[nodiscard]] const Extent& extent() const { return extent_; }
  [[nodiscard]] uint64_t items() const;

  // Adds a filter with a copy of `bits`, or with zeros for nullptr. Validates its arguments, since they may
  // come from untrusted input.
  Status append(const Shape& shape, uint64_t items, const char* bits, uint64_t max_bytes);

  [[nodiscard]] bool contains(Slice item) const { return contains(recipe_.probes(item)); }
  // *added is false for an item that seems present. Any status but kOk leaves the chain unchanged.
  Status add(Slice item, uint64_t max_bytes, bool* added);

  // Treats the bitmaps of all filters as one sequence, and returns the bytes from `offset` to the end of the
  // filter that holds it. Empty if `offset` is beyond the last filter.
  [[nodiscard]] Slice bits_from(uint64_t offset) const;
  // Precondition: `bits` fits into bits_from(offset).
  void overwrite_bits(uint64_t offset, Slice bits);

  // Relocates the allocations of the filter at `index`.
  void defrag(size_t index, Relocator& relocator);

 private:
  [[nodiscard]] bool contains(const Probes& probes) const;

  Recipe recipe_;
  Extent extent_;
  Filter* filters_ = nullptr;
  size_t count_ = 0;
};

inline Collection to_collection(std::unique_ptr<Chain> chain) {
  CHECK(!chain->filters().empty());
  return {Encoding::kRaw, chain.release()};
}

}  // namespace bloom
}  // namespace kvasir
