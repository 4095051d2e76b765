#include "script_memory.h"

#include <uv.h>

#include <algorithm>
#include <utility>

namespace kvasir {

namespace {

// A run that uses less is not stopped when something else has filled the heap or the system's memory.
constexpr int64_t kSmallRun = 16 << 20;
// The least allocation between two forced collections. Without it, a run near its limit would spend most of
// its time collecting.
constexpr int64_t kCollectionStep = 24 << 20;
// The first collection may only finish an incremental one, which keeps what has died since it began.
constexpr int kCollectionsBeforeRefusal = 2;
// This much scratch is not charged, because other threads, such as V8's compilers, also grow the process.
constexpr int64_t kUnchargedScratch = 32 << 20;
constexpr const char* kNewLargeObjects = "new_large_object_space";

// 0 while no file descriptor is free.
int64_t process_resident_bytes() {
  size_t bytes = 0;
  return uv_resident_set_memory(&bytes) == 0 ? static_cast<int64_t>(bytes) : 0;
}

}  // namespace

ScriptMemory::ScriptMemory(size_t heap_size_limit)
    : reads_heap_(isolate_.heap_statistics().heap_size_limit == heap_size_limit) {}

ScriptMemory::~ScriptMemory() {
  if (recording_) isolate_.remove_collection_observer(on_collection, this);
}

ScriptMemory::Usage ScriptMemory::usage() const {
  if (!reads_heap_) return {0, process_resident_bytes()};
  const V8Isolate::HeapStatistics heap = isolate_.heap_statistics();
  return {static_cast<int64_t>(heap.used_heap_size),
          static_cast<int64_t>(heap.used_heap_size + heap.external_memory)};
}

std::optional<int64_t> ScriptMemory::read_baseline() const {
  const int64_t total = usage().total;
  return total == 0 ? std::nullopt : std::optional(total);
}

void ScriptMemory::update_scratch(Scratch* scratch) const {
  const int64_t resident = process_resident_bytes();
  if (!reads_heap_ || resident == 0) return;
  const V8Isolate::HeapStatistics heap = isolate_.heap_statistics();
  scratch->peak_heap =
      std::max(scratch->peak_heap, static_cast<int64_t>(heap.total_physical_size + heap.external_memory));
  const int64_t reading = resident - scratch->peak_heap;
  scratch->bytes += reading - scratch->last_reading.value_or(reading);
  scratch->last_reading = reading;
}

const char* ScriptMemory::refusal(Run* run, const Limits& limits, Request request) {
  const char* reason = measure(run, limits, request);
  const auto in_use = [&] {
    return usage().total + std::max<int64_t>(run->scratch.bytes - kUnchargedScratch, 0);
  };
  if (reason == nullptr || in_use() + request.bytes + request.outside < run->collect_above) return nullptr;
  for (int i = 0; i < kCollectionsBeforeRefusal && reason != nullptr; i++) {
    isolate_.collect_garbage();
    reason = measure(run, limits, request);
  }
  run->collect_above = reason == nullptr ? in_use() + kCollectionStep : 0;
  return reason;
}

const char* ScriptMemory::measure(Run* run, const Limits& limits, Request request) {
  const Usage used = usage();
  if (used.total == 0) return nullptr;
  run->baseline = std::min(run->baseline, used.total);
  run->growth = used.total - run->baseline;
  const int64_t needed = run->growth + request.bytes;
  // Scratch is only an estimate, so the checks that also stop a script that has written leave it out.
  if (std::max(needed, run->scratch.bytes - kUnchargedScratch) - run->arguments > limits.growth)
    return "not enough memory: the script exceeds script-memory-limit";
  if (needed + request.outside < kSmallRun) return nullptr;
  if (needed >= kSmallRun && used.heap + request.bytes > limits.heap)
    return "not enough memory: the JavaScript heap is full";
  if (request.bytes + request.outside > system_room(limits, used.total))
    return "not enough memory: the system has no free memory";
  return nullptr;
}

int64_t ScriptMemory::system_room(const Limits& limits, int64_t in_use) {
  // uv_get_available_memory() would count a cgroup's page cache as used.
  if (const int64_t resident = process_resident_bytes(); resident != 0) {
    room_without_heap_ =
        std::min(static_cast<int64_t>(uv_get_free_memory()), limits.system - resident) + in_use;
  }
  const int64_t reserve = std::clamp<int64_t>(limits.system / 32, 64 << 20, 512 << 20);
  return std::min(room_without_heap_, limits.system) - in_use - (limits.uses_reserve ? reserve / 8 : reserve);
}

// V8 does not report the sizes of objects, so this looks for a jump in the space for new large objects. A
// collection empties that space, so it is also read before and after each one.
void ScriptMemory::record_allocations() {
  if (!reads_heap_) return;
  if (!std::exchange(recording_, true)) isolate_.add_collection_observer(on_collection, this);
  const size_t before = std::exchange(new_large_objects_, isolate_.space_used(kNewLargeObjects));
  if (new_large_objects_ > before)
    largest_allocation_ = std::max(largest_allocation_, new_large_objects_ - before);
}

void ScriptMemory::on_collection(void* /*isolate*/, int /*type*/, int /*flags*/, void* self) {
  static_cast<ScriptMemory*>(self)->record_allocations();
}

size_t ScriptMemory::take_largest_allocation() {
  record_allocations();
  return std::exchange(largest_allocation_, 0);
}

bool ScriptMemory::holds_new_object(size_t bytes) {
  record_allocations();
  if (largest_allocation_ < bytes) return false;
  for (int i = 0; i < kCollectionsBeforeRefusal; i++) isolate_.collect_garbage();
  if (isolate_.space_used(kNewLargeObjects) + isolate_.space_used("large_object_space") >= bytes) return true;
  largest_allocation_ = 0;
  return false;
}

}  // namespace kvasir
