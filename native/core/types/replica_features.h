// What a logged write needs of a replica. Valkey and Redis acknowledge a write even if it has failed there,
// so the primary must know which writes they can apply.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kvasir {

// The bits are those of REPLICA_FEATURE in src/commands/spec.ts.
enum ReplicaFeature : uint16_t {
  // A handshake does not reveal all of these, so replica-features can declare them.
  kFeatureJson = 1 << 0,
  kFeatureBloom = 1 << 1,
  kFeatureSearch = 1 << 2,
  kFeatureVectorSets = 1 << 3,
  kFeatureJavaScript = 1 << 4,
  kFeatureFieldExpiry = 1 << 5,
  kFeatureMsetex = 1 << 6,
  // The rules or formats of one product.
  kFeatureRedis = 1 << 7,
  kFeatureValkey = 1 << 8,
  kFeatureValkey9 = 1 << 9,
  kFeatureValkey92 = 1 << 10,
  // XNACK and idempotent producers. It can be declared too.
  kFeatureRedisStreams = 1 << 11,
  // RedisBloom's types other than Bloom filters. It can be declared too.
  kFeatureSketches = 1 << 12,
  kFeatureTimeSeries = 1 << 13,  // can be declared too
};
using ReplicaFeatures = uint16_t;

inline constexpr const char* kReplicaFeatureNames[] = {
    "json",  "bloom",  "search",   "vector-sets", "javascript",    "field-expiry", "msetex",
    "redis", "valkey", "valkey-9", "valkey-9.2",  "redis-streams", "sketches",     "time-series"};
inline constexpr size_t kReplicaFeatureCount = sizeof kReplicaFeatureNames / sizeof *kReplicaFeatureNames;
inline constexpr ReplicaFeatures kDeclarableFeatures =
    (kFeatureRedis - 1) | kFeatureRedisStreams | kFeatureSketches | kFeatureTimeSeries;

}  // namespace kvasir
