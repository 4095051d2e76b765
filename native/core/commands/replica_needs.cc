#include "commands/replica_needs.h"

#include "types/bloom/chain.h"
#include "types/json/document.h"
#include "types/path_hash/path_hash.h"
#include "types/type_registry.h"
#include "types/vector/vector_set.h"

namespace kvasir {

ReplicaFeatures needs_of_type(Type type) {
  if (type == kJson) return kFeatureJson;
  if (type == kValkeyBloom) return kFeatureBloom | kFeatureValkey;
  if (type == kRedisBloom) return kFeatureBloom | kFeatureRedis;
  if (type == kPathHash) return kFeatureValkey92;
  return type == kVectorSet ? kFeatureVectorSets : 0;
}

ReplicaFeatures needs_of_data(Keyspace& keyspace) {
  ReplicaFeatures needs = 0;
  for (int db = 0; db < keyspace.databases(); db++) {
    for (const TypeDescriptor& type : kTypeRegistry) {
      if (keyspace.db(db).collections(type.id) > 0) needs |= needs_of_type(type.id);
    }
  }
  return needs;
}

}  // namespace kvasir
