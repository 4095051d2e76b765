// Path hashes in RDB files and the AOF. See docs/internals/formats.md.
#include <algorithm>
#include <string>

#include "base/math/numbers.h"
#include "datatypes/path_hash/descriptor.h"
#include "persist/element_codec.h"
#include "persist/type_codec.h"

namespace kvasir {

namespace path_hash {

namespace {

void save(RdbWriter& out, CollectionView c) {
  out.length(PathHash::of(c).paths());
  for (PathHash::Place place = PathHash::of(c).first(); place; place.next())
    rdb_save_path(out, place.key()->bytes(), place.value());
}

bool load_path(RdbInput& in, const EncodingLimits& limits, PathHash& value) {
  Slice bytes;
  std::string scratch;
  if (!in.string(&bytes, &scratch)) return false;
  const std::string path = bytes.str();  // the next read may move the bytes
  Collection hash{};
  const RdbLoaded loaded = codec_of(Type::kHash)->rdb_load(in, RdbType::kHash, limits, &hash);
  if (loaded == RdbLoaded::kEmpty) return in.refuse("Path without fields in a path hash");
  if (loaded != RdbLoaded::kOk) return false;
  if (value.adopt(path, hash)) return true;
  kHashOps.destroy(hash);
  return in.refuse("Duplicate path in a path hash");
}

RdbLoaded load(RdbInput& in, RdbType /*type*/, const EncodingLimits& limits, Collection* c) {
  uint64_t paths = 0;
  if (!in.length(&paths)) return RdbLoaded::kCorrupt;
  if (paths == 0) return RdbLoaded::kEmpty;
  *c = PathHash::make();
  while (paths > 0 && load_path(in, limits, PathHash::of(*c))) paths--;
  if (paths == 0) return RdbLoaded::kOk;
  kPathHashOps.destroy(*c);
  return RdbLoaded::kCorrupt;
}

void write_aof_commands(AofCommands& out, Slice key, CollectionView c) {
  for (PathHash::Place place = PathHash::of(c).first(); place; place.next())
    aof_write_path(out, key, place.key()->bytes(), place.value());
}

uint64_t scan_fields(CollectionView c, const ElementSizeVisitor& visit) {
  for (PathHash::Place place = PathHash::of(c).first(); place; place.next()) {
    hash_for_each(place.value(), {},
                  [&](const Slice& field, const HashValue& value) { visit(field.size + value.size()); });
  }
  return PathHash::of(c).fields();
}

constexpr RdbType kLoadedTypes[] = {RdbType::kPathHash};

}  // namespace

}  // namespace path_hash

void rdb_save_path(RdbWriter& out, Slice path, CollectionView hash) {
  char digits[kInt64Chars + 1];
  out.string(path);
  out.length(hash_size(hash));
  hash_for_each(hash, {}, [&](const Slice& field, const HashValue& value) {
    out.string(field);
    value.buffer != nullptr ? out.string(value.buffer) : out.string(value.str(digits));
  });
}

void aof_write_path(AofCommands& out, Slice key, Slice path, CollectionView hash) {
  char digits[kInt64Chars + 1];
  size_t written = 0;
  hash_for_each(hash, {}, [&](const Slice& field, const HashValue& value) {
    if (written % AofCommands::kItemsPerCommand == 0) {
      const uint64_t count = std::min(hash_size(hash) - written, AofCommands::kItemsPerCommand);
      out.begin(5 + 2 * count);
      for (const Slice word : {Slice("PHSET"), key, path, Slice("FIELDS")}) out.arg(word);
      out.arg(count);
    }
    written++;
    out.arg(field);
    out.arg(value.str(digits), value.buffer);
  });
}

constinit const TypeCodec kPathHashCodec = {
    .rdb_types = path_hash::kLoadedTypes,
    .first_rdb_version = 81,
    .rdb_type = [](CollectionView /*c*/) { return RdbType::kPathHash; },
    .rdb_save = path_hash::save,
    .rdb_load = path_hash::load,
    .aof_write = path_hash::write_aof_commands,
    .scan_elements = path_hash::scan_fields,
};

}  // namespace kvasir
