#include "engine/tier/tier_planner.h"

#include <algorithm>

#include "base/check.h"
#include "engine/memory/client_limits.h"
#include "engine/memory/growth_limit.h"

namespace kvasir {

namespace {

// The percentages are of maxmemory.

// Above this excess, requests search for strings to move, and do not leave that to the slices.
constexpr size_t kUrgentPercent = 12;
// With fewer resident strings, the sweep would move the hot ones again and again.
constexpr size_t kScarcePercent = 10;
// Strings stop being scarce only above this, so that the state does not change with every lap.
constexpr size_t kPlentifulPercent = 2 * kScarcePercent;
// Evicting less immovable data would gain too little to be worth the loss.
constexpr size_t kCrowdingPercent = 10;
// Eviction spares cold keys, and the tags that may name them, while they take no more than this.
constexpr size_t kColdEntriesPercent = 25, kSparedTagsPercent = 20;
// One reply can exceed the bound on copies in unsent replies.
constexpr size_t kReplyHeadroomPercent = 8;
constexpr size_t kExemptBuffersPercent = kReplyCopiesPercent + kReplyHeadroomPercent;
// The counts of displaced and loaded bytes are halved whenever this much has been displaced.
constexpr size_t kRecentPercent = 12;
// Moved strings count as in use if a byte comes back for so many that leave.
constexpr size_t kDisplacedPerLoaded = 8;
// A request may visit one key for every 2 bytes that were added. That keeps up with the writers: no key takes
// under 32 bytes, so if the urgent excess is strings, each visit finds at least four bytes of them. Half of
// the visits can then go to looking for idle ones.
constexpr size_t kAddedBytesPerVisit = 2;
constexpr size_t kVisitsPerSlice = 2048;

size_t percent_of_limit(const TierPlanner::Reading& now, size_t percent) { return now.limit / 100 * percent; }

// Evicting frees little here, so a passing peak of buffers would cost much of the data.
size_t exempt_buffers(const TierPlanner::Reading& now) {
  return std::min(now.client_buffers, percent_of_limit(now, kExemptBuffersPercent));
}

}  // namespace

void TierPlanner::check_invariants(const Reading& now) const {
  CHECK(immovable_excess_ <= now.over);
  CHECK(lap_excess_ == 0 || now.over > 0);
  CHECK(supply_ != Supply::kBlocked || !now.has_free_region);
}

void TierPlanner::observe(const Reading& now) {
  immovable_excess_ = std::min(immovable_excess_, now.over);
  if (now.over == 0) lap_excess_ = 0;
  if (supply_ == Supply::kBlocked ? now.has_free_region : now.unused > percent_of_limit(now, kScarcePercent))
    supply_ = Supply::kPlentiful;
  check_invariants(now);
}

void TierPlanner::begin_lap(const Reading& now) {
  observe(now);
  lap_excess_ = now.over;
}

void TierPlanner::end_lap(const Reading& now, const SweepLap& lap) {
  CHECK(lap.moved_bytes <= lap.met_bytes && lap.moved_bytes <= lap.written_bytes);
  observe(now);
  // The lap has met all strings that were there when it began, and those that it did not move are still
  // there.
  const size_t at_least = lap_excess_ - std::min(lap_excess_, lap.met_bytes);
  const size_t at_most = now.over - std::min(now.over, lap.met_bytes - lap.moved_bytes);
  immovable_excess_ = std::min(std::max(immovable_excess_, at_least), at_most);
  const size_t few = percent_of_limit(now, kScarcePercent);
  const size_t plenty = percent_of_limit(now, kPlentifulPercent);
  // The lap may have begun long ago, on other data, so the sample has to agree.
  const bool is_scarce = lap.met_bytes <= (are_strings_scarce() ? plenty : few) && shares_.movable <= plenty;
  if (!now.has_free_region && lap.written_bytes == 0) {
    supply_ = Supply::kBlocked;
  } else {
    supply_ = is_scarce ? Supply::kScarce : Supply::kPlentiful;
  }
  check_invariants(now);
}

void TierPlanner::note_sample(const Reading& now, const MemoryShares& shares) {
  // One large tag in a sample stands for many, and must not cost the others their protection.
  constexpr size_t kSamplesOfTags = 4;
  const size_t tags = ((kSamplesOfTags - 1) * shares_.tags + shares.tags) / kSamplesOfTags;
  shares_ = shares;
  shares_.tags = tags;
  if (are_strings_scarce() && shares.movable > percent_of_limit(now, kPlentifulPercent))
    supply_ = Supply::kPlentiful;
  observe(now);
}

void TierPlanner::note_displaced(const Reading& now, size_t bytes) {
  recently_displaced_ += bytes;
  for (; recently_displaced_ > percent_of_limit(now, kRecentPercent); recently_displaced_ /= 2)
    recently_loaded_ /= 2;
}

// A cache leaves some memory to strings. Writes are refused only if moving all strings would not do.
bool TierPlanner::is_exhausted(const Reading& now) const {
  return (now.evicts && are_strings_scarce()) || std::min(immovable_excess_, now.over) > exempt_buffers(now);
}

TierPlanner::State TierPlanner::state(const Reading& now) const {
  if (now.has_write_error) return State::kWriteError;
  if (now.file_room <= now.over || supply_ == Supply::kBlocked) return State::kFull;
  return is_exhausted(now) ? State::kExhausted : State::kOk;
}

size_t TierPlanner::bytes_to_move(const Reading& now) const {
  if (now.has_write_error || now.file_room == 0 || supply_ == Supply::kBlocked) return 0;
  // The few strings of an exhausted tier are not worth a lap.
  const size_t kept = immovable_excess_ + (is_exhausted(now) ? growth_margin(now.limit) : 0);
  return now.over - std::min(now.over, kept);
}

bool TierPlanner::is_urgent(const Reading& now) { return now.over > percent_of_limit(now, kUrgentPercent); }

TierPlanner::Work TierPlanner::work_of_request(const Reading& now, size_t added) const {
  const size_t bytes = std::min(added, bytes_to_move(now));
  if (is_urgent(now)) return {bytes, kVisitsPerSlice + bytes / kAddedBytesPerVisit};
  return {now.over > growth_margin(now.limit) ? bytes : 0, 0};
}

bool TierPlanner::is_crowded(const Reading& now) const {
  const size_t crowding = shares_.immovable + (spares_tags(now.limit) ? 0 : shares_.tags);
  return now.evicts && !now.has_write_error && !is_exhausted(now) &&
         crowding > std::max(percent_of_limit(now, kCrowdingPercent), shares_.cold_entries) &&
         recently_loaded_ * kDisplacedPerLoaded > recently_displaced_;
}

bool TierPlanner::may_evict_cold_keys(const Reading& now) const {
  return state(now) == State::kFull || shares_.cold_entries > percent_of_limit(now, kColdEntriesPercent) ||
         // Keys that must stay may have left the policy only a few resident ones, which are in use.
         (now.evicts_only_some && shares_.cold_entries > shares_.immovable + shares_.tags);
}

bool TierPlanner::spares_tags(size_t limit) const { return shares_.tags <= limit / 100 * kSparedTagsPercent; }

size_t TierPlanner::exempt_bytes(const Reading& now) const {
  const bool can_move = supply_ != Supply::kBlocked && !is_exhausted(now);
  return can_move ? now.file_room : std::min(now.file_room, exempt_buffers(now));
}

}  // namespace kvasir
