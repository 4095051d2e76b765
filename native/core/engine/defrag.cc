#include "engine/defrag.h"

#include <algorithm>

#include "base/background.h"
#include "base/clock.h"

namespace kvasir {

namespace {

// The pause after a pass that gained little, as a multiple of its work.
constexpr uint64_t kRetryFactor = 500;
constexpr uint64_t kMinRetryUs = 1'000'000, kMaxRetryUs = 600'000'000;
// Memory of large objects must stay free this long to be trimmed: trimming blocks malloc.
constexpr uint64_t kTrimDelayUs = 5'000'000;
// A slice that overran by more was preempted, which is no reason to pause longer.
constexpr uint64_t kMaxOverrunUs = 500;

// Free bytes in slabs that hold objects: allocator_frag_bytes.
size_t slab_waste() {
  const MemStats stats = mem_stats();
  return stats.active - std::min(stats.active, stats.used);
}

uint64_t percent_of_used(size_t bytes) { return bytes * 100 / std::max<size_t>(used_memory(), 1); }

}  // namespace

bool Defragmenter::exceeds_thresholds(size_t waste) const {
  return waste >= settings.ignore_bytes && percent_of_used(waste) >= settings.threshold_lower;
}

uint64_t Defragmenter::cpu_percent_for(size_t waste) const {
  const Settings& s = settings;
  const uint64_t percent = percent_of_used(waste);
  if (percent >= s.threshold_upper || s.cycle_min >= s.cycle_max) return s.cycle_max;
  if (percent <= s.threshold_lower) return s.cycle_min;
  return s.cycle_min + (s.cycle_max - s.cycle_min) * (percent - s.threshold_lower) /
                           (s.threshold_upper - s.threshold_lower);
}

void Defragmenter::cron(uint64_t now_us) {
  trim_malloc(now_us);
  if (!settings.enabled) return;
  if (scan.relocator.force) return request_pass();
  const size_t waste = slab_waste();
  if (running() || (exceeds_thresholds(waste) && (now_us >= retry_us_ || waste >= retry_waste_))) {
    run_at(cpu_percent_for(waste));
  }
}

void Defragmenter::request_pass() {
  if (settings.enabled) run_at(settings.cycle_max);
}

// The share does not fall with the waste, or a pass would slow down as it succeeds.
void Defragmenter::run_at(uint64_t cpu_percent) {
  cpu_percent_ = std::min(std::max(cpu_percent_, cpu_percent), settings.cycle_max);
  // Half of the threshold, so that a pass ends well below it.
  scan.relocator.tolerance = static_cast<unsigned>(settings.threshold_lower / 2);
  if (running()) return;
  due_us_ = mono_us();
  pass_ = {.started_us = due_us_, .waste_before = slab_waste()};
  scan.restart();
}

void Defragmenter::stop() {
  finished_us_ += current_us();
  due_us_ = cpu_percent_ = retry_us_ = 0;
}

uint64_t Defragmenter::run_slice() {
  const uint64_t began = mono_us(), until = began + settings.cycle_us;
  const Relocator before = scan.relocator;
  uint64_t now;
  do {
    if (!step(until)) pass_.stage = static_cast<Stage>(static_cast<uint8_t>(pass_.stage) + 1);
    now = mono_us();
  } while (pass_.stage != Stage::kDone && now < until);
  const uint64_t work = std::min(now - began, settings.cycle_us + kMaxOverrunUs);
  pass_.work_us += work;
  pass_.hits += scan.relocator.hits - before.hits;
  pass_.visited += scan.relocator.visited() - before.visited();
  due_us_ = began + work * 100 / cpu_percent_;
  if (pass_.stage == Stage::kDone) finish();
  return now - began;
}

bool Defragmenter::step(uint64_t until_us) {
  if (pass_.stage == Stage::kScan) return scan.step(until_us);
  return pass_.stage == Stage::kRelease ? mem_release_step() : mem_flush_step();
}

// Some waste cannot be recovered, such as that around shared buffers. It must not keep the scan running.
void Defragmenter::finish() {
  stop();
  const size_t waste = slab_waste();
  if (waste < pass_.waste_before / 8 * 7 || pass_.hits > pass_.visited / 100) return;
  // A snapshot may have had the fragmented collections open.
  const uint64_t pause = scan.skipped_open_collection() ? 0 : pass_.work_us * kRetryFactor;
  retry_us_ = mono_us() + std::clamp(pause, kMinRetryUs, kMaxRetryUs);
  retry_waste_ = waste + waste / 8;
}

// Large objects are not moved. They span pages, so malloc can return most of the holes between them.
void Defragmenter::trim_malloc(uint64_t now_us) {
  const size_t large = mem_stats().large;
  large_peak_ = std::max(large_peak_, large);
  if (!exceeds_thresholds(large_peak_ - large)) {
    large_peak_us_ = now_us;
  } else if (settings.enabled && now_us >= large_peak_us_ + kTrimDelayUs) {
    large_peak_ = large;
    large_peak_us_ = now_us;
    run_in_background(mem_return_large);
  }
}

uint64_t Defragmenter::current_us() const { return running() ? mono_us() - pass_.started_us : 0; }

void Defragmenter::reset_stats() {
  scan.relocator.hits = scan.relocator.misses = scan.key_hits = scan.key_misses = finished_us_ = 0;
  pass_.started_us = mono_us();
}

}  // namespace kvasir
