// Bloom filters in RDB files and the AOF. See docs/internals/formats.md.
#include "datatypes/bloom/descriptor.h"
#include "persist/type_codec.h"
#include "types/bloom/serialized.h"

namespace kvasir::bloom {

namespace {

constexpr unsigned kValkeyVersions[] = {1};
constexpr unsigned kExpansionVersion = 4;  // the first to store the expansion; before, it was always 2
constexpr unsigned kRedisVersions[] = {kExpansionVersion, 3, 2};

bool accept(ModuleReader& in, Status status) {
  if (status == Status::kOk) return true;
  return in.input().refuse(status == Status::kCorrupt ? "Invalid Bloom filter" : "Bloom filter too large");
}

bool require(ModuleReader& in, bool valid) { return valid || accept(in, Status::kCorrupt); }

template <class Integer>
bool read_narrow(ModuleReader& in, Integer* out) {
  uint64_t n = 0;
  if (!in.integer(&n)) return false;
  *out = static_cast<Integer>(n);
  return require(in, static_cast<uint64_t>(*out) == n);
}

// Copies the bytes, because more parts are read before the bits are used.
bool read_bytes(ModuleReader& in, std::string* out) {
  Slice bytes;
  if (!in.string(&bytes)) return false;
  *out = bytes.str();
  return true;
}

void save_valkey(ModuleWriter& out, CollectionView c) {
  const Chain& chain = Chain::of(c);
  out.integer(chain.filters().size());
  out.integer(chain.recipe().expansion);
  out.real(chain.recipe().error);
  out.real(chain.recipe().ratio);
  out.integer(chain.recipe().random_seed ? 1 : 0);
  for (const Filter& filter : chain.filters()) {
    out.integer(filter.shape.capacity);
    if (&filter == &chain.filters().back()) out.integer(filter.items);
    out.string(encode_bitmap(chain, filter).get());
  }
}

bool load_valkey(ModuleReader& in, Collection* c) {
  uint64_t count = 0;
  Recipe recipe;
  if (!in.integer(&count) || !read_narrow(in, &recipe.expansion) || !in.real(&recipe.error) ||
      !in.real(&recipe.ratio) || !read_narrow(in, &recipe.random_seed) || !require(in, count > 0))
    return false;
  std::unique_ptr<Chain> chain;
  for (; count > 0; count--) {
    RdbModulePart part{};
    if (!in.peek(&part)) return false;
    // Early builds of the module wrote the bitmap before the numbers.
    const bool bitmap_first = part == RdbModulePart::kString;
    std::string early;
    uint64_t capacity = 0;
    if ((bitmap_first && !read_bytes(in, &early)) || !in.integer(&capacity)) return false;
    uint64_t items = capacity;
    Slice bitmap = early;
    if ((count == 1 && !in.integer(&items)) || (!bitmap_first && !in.string(&bitmap))) return false;
    if (!accept(in, decode_bitmap(bitmap, capacity, items, recipe, kMaxBytes, &chain))) return false;
  }
  *c = to_collection(std::move(chain));
  return true;
}

void save_redis(ModuleWriter& out, CollectionView c) {
  const Chain& chain = Chain::of(c);
  out.integer(chain.items());
  out.integer(chain.filters().size());
  out.integer(chain.recipe().options);
  out.integer(chain.recipe().expansion);
  for (const Filter& filter : chain.filters()) {
    out.integer(filter.shape.capacity);
    out.real(filter.shape.error);
    out.integer(filter.shape.hashes);
    out.real(filter.shape.bits_per_item);
    out.integer(filter.shape.bytes * 8);
    out.integer(filter.shape.exponent);
    out.string(filter.bitmap());
    out.integer(filter.items);
  }
}

bool load_redis(ModuleReader& in, Collection* c) {
  uint64_t total = 0, count = 0;
  Recipe recipe{.scheme = Scheme::kRedis, .expansion = 2};
  if (!in.integer(&total) || !in.integer(&count) || !read_narrow(in, &recipe.options) ||
      (in.version() == kExpansionVersion && !read_narrow(in, &recipe.expansion)) || !require(in, count > 0))
    return false;
  auto chain = std::make_unique<Chain>(recipe);
  for (; count > 0; count--) {
    Shape shape;
    uint64_t bits = 0, items = 0;
    std::string bitmap;
    if (!in.integer(&shape.capacity) || !in.real(&shape.error) || !read_narrow(in, &shape.hashes) ||
        !in.real(&shape.bits_per_item) || !in.integer(&bits) || !read_narrow(in, &shape.exponent) ||
        !read_bytes(in, &bitmap) || !in.integer(&items))
      return false;
    shape.bytes = bitmap.size();
    if (!require(in, bits == shape.bytes * 8) ||
        !accept(in, chain->append(shape, items, bitmap.data(), kMaxBytes)))
      return false;
  }
  if (!require(in, total == chain->items())) return false;
  *c = to_collection(std::move(chain));
  return true;
}

void write_commands(AofCommands& out, Slice key, CollectionView c) {
  // Valkey can restore a filter only with BF.LOAD, and a slot migration accepts no argument above 512 MB.
  constexpr uint64_t kLargestBlob = uint64_t{511} << 20;
  const Chain& chain = Chain::of(c);
  if (chain.type() == kValkeyBloom && chain.extent().bytes <= kLargestBlob)
    return out.command({"BF.LOAD", key, encode_blob(chain)});
  out.command({"BF.LOADCHUNK", key, "1", encode_header(chain)});
  for (uint64_t offset = 0;;) {
    Slice piece = chain.bits_from(offset);
    if (piece.empty()) return;
    piece.size = std::min(piece.size, kChunkBytes);
    offset += piece.size;
    out.command({"BF.LOADCHUNK", key, std::to_string(offset + 1), piece});
  }
}

uint64_t scan_filters(CollectionView c, const ElementSizeVisitor& visit) {
  for (const Filter& filter : Chain::of(c).filters()) visit(filter.shape.bytes);
  return Chain::of(c).filters().size();
}

constexpr ModuleCodec kValkeyModule = {.versions = kValkeyVersions, .save = save_valkey, .load = load_valkey};
constexpr ModuleCodec kRedisModule = {.versions = kRedisVersions, .save = save_redis, .load = load_redis};

}  // namespace

}  // namespace kvasir::bloom

namespace kvasir {

constinit const TypeCodec kValkeyBloomCodec = {
    .module = &bloom::kValkeyModule,
    .aof_write = bloom::write_commands,
    .scan_elements = bloom::scan_filters,
};

constinit const TypeCodec kRedisBloomCodec = {
    .module = &bloom::kRedisModule,
    .aof_write = bloom::write_commands,
    .scan_elements = bloom::scan_filters,
};

}  // namespace kvasir
