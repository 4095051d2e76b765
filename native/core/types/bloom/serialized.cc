#include "types/bloom/serialized.h"

#include <algorithm>
#include <cstring>
#include <vector>

namespace kvasir::bloom {

namespace {

static_assert(std::endian::native == std::endian::little, "fields are copied as they lie in memory");

constexpr uint8_t kFormatVersion = 1;
constexpr uint64_t kBitmapHeaderBytes = 45;
// Written in the header field that holds Redis's options, so that Redis refuses a header of Valkey's scheme.
constexpr uint32_t kValkeySchemeMark = uint32_t{1} << 31;

template <class... Fields>
void put(std::string* out, const Fields&... fields) {
  (out->append(reinterpret_cast<const char*>(&fields), sizeof fields), ...);
}

// The next two functions remove the bytes that they read from *in, and return false if it is too short.
bool take_bytes(Slice* in, uint64_t size, Slice* out) {
  if (size > in->size) return false;
  *out = {in->data, size};
  *in = {in->data + size, in->size - size};
  return true;
}

template <class... Fields>
bool take(Slice* in, Fields*... fields) {
  Slice bytes;
  return ((take_bytes(in, sizeof *fields, &bytes) && memcpy(fields, bytes.data, bytes.size) != nullptr) &&
          ...);
}

void put_bitmap_header(std::string* out, const Chain& chain, const Filter& filter) {
  put(out, kFormatVersion, filter.shape.bytes, filter.shape.hashes, chain.recipe().seed);
}

void put_rates(std::string* out, const Recipe& recipe) {
  put(out, recipe.error, recipe.ratio, static_cast<uint8_t>(recipe.random_seed));
}

bool take_rates(Slice* in, Recipe* recipe) {
  uint8_t random = 0;
  if (!take(in, &recipe->error, &recipe->ratio, &random)) return false;
  recipe->random_seed = random == 1;
  return random <= 1;
}

}  // namespace

StrRef encode_bitmap(const Chain& chain, const Filter& filter) {
  std::string header;
  put_bitmap_header(&header, chain, filter);
  StrRef out(StrBuf::create(header.size() + filter.bitmap().size));
  std::ranges::copy(filter.bitmap().view(), std::ranges::copy(header, out->data()).out);
  return out;
}

Status decode_bitmap(Slice bitmap, uint64_t capacity, uint64_t items, Recipe recipe, uint64_t max_bytes,
                     std::unique_ptr<Chain>* chain) {
  uint8_t version = 0;
  Shape shape{.capacity = capacity};
  if (!take(&bitmap, &version, &shape.bytes, &shape.hashes, &recipe.seed)) return Status::kCorrupt;
  if (version != kFormatVersion || shape.bytes != bitmap.size) return Status::kCorrupt;
  if (*chain == nullptr) *chain = std::make_unique<Chain>(recipe);
  if ((*chain)->recipe().seed != recipe.seed) return Status::kCorrupt;
  return (*chain)->append(shape, items, bitmap.data, max_bytes);
}

std::string encode_blob(const Chain& chain) {
  CHECK(chain.recipe().scheme == Scheme::kValkey);
  std::string out;
  put(&out, kFormatVersion, chain.recipe().expansion);
  put_rates(&out, chain.recipe());
  put(&out, uint64_t{chain.filters().size()});
  for (const Filter& filter : chain.filters()) {
    put(&out, kBitmapHeaderBytes + filter.shape.bytes);
    put_bitmap_header(&out, chain, filter);
    out.append(filter.bitmap().view());
    put(&out, filter.items, filter.shape.capacity);
  }
  return out;
}

Status decode_blob(Slice blob, uint64_t max_bytes, std::unique_ptr<Chain>* chain) {
  CHECK(*chain == nullptr);
  uint8_t version = 0;
  uint64_t count = 0;
  Recipe recipe;
  if (!take(&blob, &version, &recipe.expansion) || !take_rates(&blob, &recipe) || !take(&blob, &count))
    return Status::kCorrupt;
  if (version != kFormatVersion || count == 0) return Status::kCorrupt;
  for (; count > 0; count--) {
    uint64_t size = 0, items = 0, capacity = 0;
    Slice bitmap;
    if (!take(&blob, &size) || !take_bytes(&blob, size, &bitmap) || !take(&blob, &items, &capacity))
      return Status::kCorrupt;
    const Status status = decode_bitmap(bitmap, capacity, items, recipe, max_bytes, chain);
    if (status != Status::kOk) return status;
  }
  return blob.empty() ? Status::kOk : Status::kCorrupt;
}

std::string encode_header(const Chain& chain) {
  const Recipe& recipe = chain.recipe();
  const bool valkey = recipe.scheme == Scheme::kValkey;
  std::string out;
  put(&out, chain.items(), static_cast<uint32_t>(chain.filters().size()),
      valkey ? kValkeySchemeMark : recipe.options, recipe.expansion);
  if (valkey) {
    put_rates(&out, recipe);
    put(&out, recipe.seed);
  }
  for (const Filter& filter : chain.filters()) {
    const Shape& shape = filter.shape;
    put(&out, shape.bytes, shape.bytes * 8, filter.items);
    if (!valkey) put(&out, shape.error, shape.bits_per_item);
    put(&out, shape.hashes, shape.capacity, shape.exponent);
  }
  return out;
}

Status decode_header(Slice header, uint64_t max_bytes, std::unique_ptr<Chain>* chain) {
  uint64_t total = 0;
  uint32_t count = 0;
  Recipe recipe{.scheme = Scheme::kRedis};
  if (!take(&header, &total, &count, &recipe.options, &recipe.expansion) || count == 0)
    return Status::kCorrupt;
  const bool valkey = recipe.options == kValkeySchemeMark;
  if (valkey) {
    recipe.scheme = Scheme::kValkey;
    recipe.options = 0;
    if (!take_rates(&header, &recipe) || !take(&header, &recipe.seed)) return Status::kCorrupt;
  }
  // A short header can declare huge filters, so all of it is parsed before any bitmap is allocated.
  std::vector<Filter> filters;
  Extent extent;
  for (; count > 0; count--) {
    Filter& filter = filters.emplace_back();
    Shape& shape = filter.shape;
    uint64_t bits = 0;
    if (!take(&header, &shape.bytes, &bits, &filter.items) ||
        (!valkey && !take(&header, &shape.error, &shape.bits_per_item)) ||
        !take(&header, &shape.hashes, &shape.capacity, &shape.exponent) || !recipe.allows(shape) ||
        bits != shape.bytes * 8)
      return Status::kCorrupt;
    if (filters.size() > kMaxFilters) return Status::kTooManyFilters;
    if (!extent.add(shape, max_bytes)) return Status::kTooLarge;
    total -= filter.items;
  }
  if (!header.empty() || total != 0) return Status::kCorrupt;
  *chain = std::make_unique<Chain>(recipe);
  for (const Filter& filter : filters) {
    const Status status = (*chain)->append(filter.shape, filter.items, nullptr, max_bytes);
    if (status != Status::kOk) return status;
  }
  return Status::kOk;
}

}  // namespace kvasir::bloom
