// For writes whose arguments or values need more of a replica than the command table says.
#pragma once

#include "state/core.h"

namespace kvasir {

// Declares that only a replica with these features can repeat the running write. A replica records this too,
// because it may be promoted.
inline void note_needs(const Call& call, ReplicaFeatures features) {
  if ((call.execution.targets & kToReplicas) != 0) call.core.replication.note_needs(features);
}

// Declares that a replica of this kind would refuse the running write, or would give it another effect.
inline void note_inapplicable(const Call& call, ReplicaKind kind) {
  note_needs(call, kind == ReplicaKind::kRedis ? kFeatureValkey : kFeatureRedis);
}

// What a replica needs to hold all types in the data set.
ReplicaFeatures needs_of_data(Keyspace& keyspace);

}  // namespace kvasir
