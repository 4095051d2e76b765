#include "engine/memory/defrag.h"

#include <algorithm>

#include "base/memory/reclaim.h"
#include "base/system/clock.h"
#include "search/index/catalog.h"

namespace kvasir {

namespace {

// The pause after a pass that gained little, as a multiple of the pass's working time.
constexpr uint64_t kRetryFactor = 500;
constexpr uint64_t kMinRetryUs = 1'000'000, kMaxRetryUs = 600'000'000;
// A slice that overran by more than this is assumed to have been preempted, so the excess does not lengthen
// the pause after it.
constexpr uint64_t kMaxOverrunUs = 500;

// Free bytes in slabs and pages that hold objects: allocator_frag_bytes.
size_t allocator_waste() {
  const MemStats stats = mem_stats();
  return stats.active - std::min(stats.active, stats.used);
}

uint64_t percent_of_used(size_t bytes) { return bytes * 100 / std::max<size_t>(used_memory(), 1); }

// A step that releases pages can take hundreds of microseconds, so it starts only in a slice's first half.
uint64_t release_deadline(uint64_t slice_end_us, const Defragmenter::Settings& settings) {
  return slice_end_us - settings.cycle_us / 2;
}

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
  if (due_us_ == 0 && mem_reclaim_due()) due_us_ = now_us;
  if (!settings.enabled) return;
  if (scan.relocator.force) return request_pass();
  const size_t waste = allocator_waste();
  if (running() || (exceeds_thresholds(waste) && (now_us >= retry_us_ || waste >= retry_waste_))) {
    run_at(cpu_percent_for(waste));
  }
}

void Defragmenter::request_pass() {
  if (settings.enabled) run_at(settings.cycle_max);
}

// The CPU share never drops during a pass, or the pass would slow down as it reduces fragmentation.
void Defragmenter::run_at(uint64_t cpu_percent) {
  const bool was_running = running();
  cpu_percent_ = std::min(std::max(cpu_percent_, cpu_percent), settings.cycle_max);
  // The tolerance is half of the threshold, so that a pass leaves fragmentation well below the threshold.
  scan.relocator.tolerance = static_cast<unsigned>(settings.threshold_lower / 2);
  if (was_running) return;
  due_us_ = mono_us();
  pass_ = {.started_us = due_us_, .waste_before = allocator_waste()};
  scan.restart();
}

void Defragmenter::stop() {
  finished_us_ += current_us();
  due_us_ = cpu_percent_ = retry_us_ = 0;
}

uint64_t Defragmenter::run_slice() {
  const uint64_t began = mono_us(), until = began + settings.cycle_us;
  while (mem_reclaim_step() && mono_us() < release_deadline(until, settings)) {
  }
  if (running()) continue_pass(until);
  const uint64_t now = mono_us(), work = std::min(now - began, settings.cycle_us + kMaxOverrunUs);
  // Postpones the collapsing of huge pages, which would block the next slice in the kernel.
  mem_note_work(now);
  if (running()) {
    pass_.work_us += work;
    if (pass_.stage == Stage::kDone) finish();
  }
  const uint64_t percent = mem_reclaim_due() ? settings.cycle_max : cpu_percent_;
  due_us_ = percent == 0 ? 0 : began + work * 100 / percent;
  return now - began;
}

void Defragmenter::continue_pass(uint64_t until_us) {
  const Relocator before = scan.relocator;
  do {
    if (!step(until_us)) pass_.stage = static_cast<Stage>(static_cast<uint8_t>(pass_.stage) + 1);
  } while (pass_.stage != Stage::kDone &&
           mono_us() < (pass_.stage == Stage::kRelease ? release_deadline(until_us, settings) : until_us));
  pass_.hits += scan.relocator.hits - before.hits;
  pass_.visited += scan.relocator.visited() - before.visited();
}

bool Defragmenter::step(uint64_t until_us) {
  if (pass_.stage == Stage::kScan) return scan.step(until_us);
  if (pass_.stage == Stage::kIndexes)
    return indexes_ != nullptr && indexes_->defrag(scan.relocator, until_us);
  return pass_.stage == Stage::kRelease ? mem_release_step() : mem_flush_step();
}

// Some waste cannot be recovered, such as that around shared buffers. So that such waste does not keep the
// scan running, a pass that gained little delays the next pass.
void Defragmenter::finish() {
  stop();
  const size_t waste = allocator_waste();
  if (waste < pass_.waste_before / 8 * 7 || pass_.hits > pass_.visited / 100) return;
  // Retries soon if the pass skipped collections that a snapshot had open, since those may hold the waste.
  const uint64_t pause = scan.skipped_open_collection() ? 0 : pass_.work_us * kRetryFactor;
  retry_us_ = mono_us() + std::clamp(pause, kMinRetryUs, kMaxRetryUs);
  retry_waste_ = waste + waste / 8;
}

uint64_t Defragmenter::current_us() const { return running() ? mono_us() - pass_.started_us : 0; }

void Defragmenter::reset_stats() {
  scan.relocator.hits = scan.relocator.misses = scan.key_hits = scan.key_misses = finished_us_ = 0;
  pass_.started_us = mono_us();
}

}  // namespace kvasir
