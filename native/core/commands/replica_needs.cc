#include "commands/replica_needs.h"

#include "types/type_registry.h"

namespace kvasir {

ReplicaFeatures needs_of_data(Keyspace& keyspace) {
  ReplicaFeatures needs = 0;
  for (int db = 0; db < keyspace.databases(); db++) {
    for (const TypeDescriptor& type : kTypeRegistry) {
      if (type.ops != nullptr && keyspace.db(db).collections(type.id) > 0) needs |= type.replica_needs;
    }
  }
  return needs;
}

}  // namespace kvasir
