// Implements src/native/tier.ts.
#include "engine/tier/tier.h"

#include <system_error>

#include "base/strings/info_text.h"
#include "generated.h"

namespace kvasir::js {

std::string TierBinding::open(const std::string& directory, uint64_t size, bool forced) {
  if (const int error = engine.open_tier(directory, size, forced); error != 0) return strerror(error);
  try {
    reactor.start_cold_reads();
  } catch (const std::system_error& error) {
    return error.what();
  }
  return {};
}

bool TierBinding::can_probe_cache() { return core.tier->can_probe_cache(); }

std::string TierBinding::info() {
  constexpr const char* kStates[] = {"ok", "full", "exhausted", "write_error"};
  InfoText text;
  text.field("tier_enabled", core.tier == nullptr ? 0 : 1);
  if (core.tier == nullptr) return text.take();
  const TierFile& file = *core.tier;
  // Eviction keeps a full file just below its capacity.
  Tier::State state = engine.tier->state();
  if (state == Tier::State::kOk && file.room() < file.capacity() / 100) state = Tier::State::kFull;
  text.field("tier_status", kStates[static_cast<size_t>(state)]);
  text.field("tier_cold_keys", file.cold_keys());
  text.field("tier_cold_bytes", file.cold_bytes());
  text.field("tier_capacity_bytes", file.capacity());
  text.field("tier_reads", file.stats.reads);
  text.field("tier_read_bytes", file.stats.read_bytes);
  text.field("tier_written_bytes", file.stats.written_bytes);
  text.field("tier_wait_usec", file.stats.wait_us);
  return text.take();
}

}  // namespace kvasir::js
