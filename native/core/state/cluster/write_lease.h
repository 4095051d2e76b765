// The time for which a cluster primary may accept writes without hearing from the other primaries. Gossip
// renews it (src/cluster/gossip/failover/write-lease.ts). The core checks it against the clock itself,
// because after the process was frozen, clients may be served before the bus runs.
#pragma once

#include <cstdint>
#include <limits>

namespace kvasir {

// Both times are on the monotonic clock.
struct WriteLease {
  static constexpr int64_t kUnlimited = std::numeric_limits<int64_t>::max();

  int64_t writes_until_ms = kUnlimited;   // after this time, writes are paused
  int64_t replies_until_ms = kUnlimited;  // after this time, writes already executed get no reply
};

}  // namespace kvasir
