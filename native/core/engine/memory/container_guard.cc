#include "engine/memory/container_guard.h"

#include <algorithm>

#include "commands/memory_room.h"
#include "state/core.h"

namespace kvasir {

namespace {
constexpr uint64_t kGuardMeasurementLastsUs = 100'000;
constexpr size_t kLimitPerSaveReserve = 10;
// The spare memory is also that of the machine, which may be busy however large the container is.
constexpr size_t kMaxSaveReserve = size_t{512} << 20;
constexpr uint64_t kFullWarningPeriodUs = 60'000'000;

// The servers of a thread share a container, and so one warning.
void warn_of_full_container(Core& core) {
  thread_local uint64_t due_us = 0;
  if (core.mono_us < due_us) return;
  due_us = core.mono_us + kFullWarningPeriodUs;
  core.log(LogLevel::kWarning,
           "WARNING: Refusing writes that need memory, because the container or cgroup is near its limit of "
           "%d MB. Delete keys, raise the limit, or set maxmemory and an eviction policy.",
           static_cast<int>(core.settings.system_memory >> 20));
}
}  // namespace

bool ContainerGuard::is_full() {
  if (!is_limited_by_container_alone(core_)) return false;
  const size_t used = used_memory();
  // In a small container, the margin for the program's code leaves nothing to spare from the start.
  if (used < kMinWorkingMemory) return false;
  if (used >= max_used_ || core_.mono_us >= valid_until_us_) measure(used);
  if (used < max_used_) return false;
  warn_of_full_container(core_);
  return true;
}

void ContainerGuard::measure(size_t used) {
  const auto limit = static_cast<size_t>(core_.settings.system_memory);
  const size_t reserve = std::clamp(limit / kLimitPerSaveReserve, kMinWorkingMemory, kMaxSaveReserve);
  // The copies of a running save are what the reserve is for.
  const size_t spare = spare_memory(core_) + core_.keyspace.snapshot_memory().copies();
  valid_until_us_ = core_.mono_us + kGuardMeasurementLastsUs;
  if (spare > reserve) {
    used_when_full_ = 0;
    // The process can grow by more than used_memory does.
    max_used_ = used + 1 + (spare - reserve) / 2;
    return;
  }
  if (used_when_full_ == 0) used_when_full_ = used;
  // Deletions leave gaps that stay resident. New data may fill them, unless that takes more of the reserve.
  max_used_ = spare > reserve / 2 ? std::min(used_when_full_, used + reserve / 8) : 0;
}

}  // namespace kvasir
