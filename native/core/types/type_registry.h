// The description of a data type, and the lookup from a Type to it.
//
// Each type defines its descriptor in datatypes/<type>/descriptor.h. datatypes/registry.cc lists them and
// defines the table that is declared here, so that the lower layers need not know any type.
#pragma once

#include <array>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "types/replica_features.h"
#include "types/type.h"

namespace kvasir {

struct Call;
class Database;
class Keyspace;
class ValueIndex;  // keyspace/value_index.h
struct TypeCodec;  // persist/type_codec.h

// Command handlers by symbol: "get", "client|list".
using HandlerMap = std::unordered_map<std::string, void (*)(Call&)>;
using RegisterCommands = void (*)(HandlerMap& map);

struct TypeDescriptor {
  static constexpr ReplicaFeatures kUndeclared = UINT16_MAX;

  Type id = Type::kString;
  const char* name = nullptr;  // as TYPE replies it; nullptr: no type has this id
  // `ops` and `codec` are nullptr for strings, whose Entry holds the value itself.
  const CollectionOps* ops = nullptr;
  const TypeCodec* codec = nullptr;
  std::span<const RegisterCommands> commands;
  // What a Valkey or Redis replica needs to hold such a value. The registry does not compile without it.
  ReplicaFeatures replica_needs = kUndeclared;
  // What it also needs to repeat a COPY. Most of Redis's modules cannot copy their values.
  ReplicaFeatures copy_needs = 0;
  // Optional: a value without elements, which the target key holds as a placeholder while COPY runs in
  // slices.
  Collection (*make_empty)() = nullptr;
  // Optional, for at most one type: creates the index that a database keeps of such values.
  std::unique_ptr<ValueIndex> (*make_index)() = nullptr;
  // Optional, for values that name each other: called when RENAME has moved one and closed both keys.
  void (*after_rename)(const Call& call, Slice from, Slice to) = nullptr;
  // Optional, if a command on such a value uses keys that it does not name, so that they must stay on one
  // node. Returns the other keys that these are linked to, directly or not. All exist, and none repeats.
  std::vector<std::string> (*find_linked)(const Keyspace& ks, Database& db,
                                          std::span<const std::string> keys) = nullptr;
};

// Indexed by Type.
extern const std::array<TypeDescriptor, kMaxTypes> kTypeRegistry;

inline const TypeDescriptor& descriptor_of(Type type) { return kTypeRegistry[static_cast<size_t>(type)]; }

}  // namespace kvasir
