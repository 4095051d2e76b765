// The only list of data types.
#include <initializer_list>

#include "datatypes/bloom/descriptor.h"
#include "datatypes/hash/descriptor.h"
#include "datatypes/json/descriptor.h"
#include "datatypes/list/descriptor.h"
#include "datatypes/path_hash/descriptor.h"
#include "datatypes/set/descriptor.h"
#include "datatypes/sketch/descriptor.h"
#include "datatypes/stream/descriptor.h"
#include "datatypes/string/descriptor.h"
#include "datatypes/time_series/descriptor.h"
#include "datatypes/vector_set/descriptor.h"
#include "datatypes/zset/descriptor.h"

namespace kvasir {

namespace {

// Fails to compile for an id that is too large or used twice, and for an incomplete descriptor.
consteval std::array<TypeDescriptor, kMaxTypes> index_by_id(std::initializer_list<TypeDescriptor> types) {
  std::array<TypeDescriptor, kMaxTypes> table{};
  int indexed = 0;
  for (const TypeDescriptor& type : types) {
    TypeDescriptor& row = table.at(static_cast<size_t>(type.id));
    if (row.name != nullptr) throw "two types have the same id";
    if (type.replica_needs == TypeDescriptor::kUndeclared) throw "a type must declare replica_needs";
    if (type.make_index != nullptr) indexed++;
    row = type;
  }
  if (indexed > 1) throw "a database has only one ValueIndex";
  return table;
}

}  // namespace

constinit const std::array<TypeDescriptor, kMaxTypes> kTypeRegistry = index_by_id({
    kStringType,
    kListType,
    kSetType,
    kZsetType,
    kHashType,
    kStreamType,
    kJsonType,
    kValkeyBloomType,
    kRedisBloomType,
    kPathHashType,
    kVectorSetType,
    sketch::kCuckooType,
    sketch::kCountMinType,
    sketch::kTopKType,
    sketch::kTDigestType,
    ts::kSeriesType,
});

}  // namespace kvasir
