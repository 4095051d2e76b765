#include "engine/replication/replication_throttle.h"

#include <algorithm>
#include <utility>

#include "base/system/clock.h"
#include "replog/replication_log.h"
#include "state/core.h"

namespace kvasir {

uint64_t ReplicationThrottle::excessive_lag() const {
  const OutputLimit& limits = core_.settings.output_limits[static_cast<size_t>(ClientClass::kReplica)];
  uint64_t limit = limits.hard_bytes;
  if (limits.soft_bytes != 0 && (limit == 0 || limits.soft_bytes < limit)) limit = limits.soft_bytes;
  if (!enabled || core_.is_replica() || limit == 0) return 0;
  uint64_t lag = 0;
  for (const Client* client : core_.replication.replicas()) {
    const ReplicaLink& link = *client->replica;
    if (link.stage == ReplicaStage::kOnline && link.streams()) lag = std::max(lag, link.behind());
  }
  return lag > limit / 4 ? lag : 0;
}

bool ReplicationThrottle::adjust() {
  // Unused allowance is kept up to kMaxCredit. One large write delays the next by at most 100 ms.
  constexpr int64_t kMaxCredit = 1 << 20, kMaxDebt = kMinBytesPerSecond / 10;
  const uint64_t lag = excessive_lag();
  const bool was_active = std::exchange(active_, lag > 0);
  if (!active_) return std::exchange(waiting_, false);
  const uint64_t now = mono_us();
  const auto end = static_cast<int64_t>(parts_.stream.offset());
  const int64_t sent = end - static_cast<int64_t>(lag);
  if (was_active) {
    // Rounds each timestamp rather than their difference, so that short turns do not round to zero.
    const auto minimum = [](uint64_t us) {
      return static_cast<int64_t>(us / 1000 * kMinBytesPerSecond / 1000);
    };
    const int64_t earned = std::max<int64_t>(0, sent - sent_) * 3 / 4 + minimum(now) - minimum(updated_us_);
    allowed_ = std::min(std::max(allowed_, end - kMaxDebt) + earned, end + kMaxCredit);
  } else {
    activations++;
    allowed_ = end;
  }
  sent_ = sent;
  updated_us_ = now;
  return allowed_ > end && std::exchange(waiting_, false);
}

bool ReplicationThrottle::holds_write() {
  if (!active_ || static_cast<int64_t>(parts_.stream.offset()) < allowed_) return false;
  waiting_ = true;
  return true;
}

}  // namespace kvasir
