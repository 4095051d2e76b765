// How a pinned LiveIndex keeps its overlays up to date.
#include <algorithm>

#include "base/background.h"
#include "base/clock.h"
#include "search/index/live_index.h"

namespace kvasir::search {

namespace {

// Sliced queries may read all but one, which stays free to follow the writes.
constexpr size_t kMaxOverlays = 4;

void free_overlay(Overlay* overlay) {
  constexpr size_t kFreedAtOnceBytes = 256 * 1024;
  if (overlay->index().bytes().total() > kFreedAtOnceBytes)
    return run_in_background([overlay] { delete overlay; });
  delete overlay;
}

}  // namespace

bool LiveIndex::can_use_overlay() const {
  return pinned() && !is_scanning() && !clock_went_back() && stale_keys_.size() <= kMaxOverlaidKeys;
}

std::shared_ptr<const Overlay> LiveIndex::current_overlay() const {
  const int64_t now_ms = keyspace_.now_ms;
  if (!can_use_overlay() || index_.first_expired(now_ms, pin_.last_expired) != nullptr) return nullptr;
  for (const LiveOverlay& one : pin_.overlays) {
    if (one.unread.empty() && one.overlay->index().first_expired(now_ms) == nullptr) return one.overlay;
  }
  return nullptr;
}

LiveIndex::LiveOverlay& LiveIndex::writable_overlay() {
  LiveOverlay* best = nullptr;
  for (LiveOverlay& one : pin_.overlays) {
    if (!one.is_in_use() && (best == nullptr || one.unread.size() < best->unread.size())) best = &one;
  }
  if (best != nullptr) return *best;
  LiveOverlay& added = pin_.overlays.emplace_back();
  added.overlay.reset(new Overlay(index_), free_overlay);
  for (const auto& [key, stale] : stale_keys_) added.unread.emplace(stale.id, Slice(key.data(), key.size()));
  return added;
}

bool LiveIndex::catch_up_overlay(uint64_t until_us) {
  while (current_overlay() == nullptr) {
    if (!can_use_overlay() || mono_us() >= until_us || !overlay_step()) return false;
  }
  return true;
}

// False: the next step has to wait for a long command, or for memory.
bool LiveIndex::overlay_step() {
  const int64_t now_ms = keyspace_.now_ms;
  if (const Document* const expired = index_.first_expired(now_ms, pin_.last_expired)) {
    pin_.last_expired = expired;
    note_stale(expired->key(), find(expired->key()));
    return true;
  }
  auto& [overlay, unread] = writable_overlay();
  if (unread.empty()) {
    if (const Document* const expired = overlay->index().first_expired(now_ms))
      note_stale(expired->key(), find(expired->key()));
    return true;
  }
  const auto [id, key] = *unread.begin();
  const Entry* const e = find(key);
  if (is_being_written(e)) return false;
  note_expiry(e);
  if (!overlay->update(key, e, now_ms, room(), id)) return false;
  unread.erase(unread.begin());
  return true;
}

// Sliced queries that overlap could pin the index for ever. So once it is due to catch up, they start only as
// long as a query from before the first change pins it anyway.
bool LiveIndex::admits_overlay_reader() const {
  constexpr size_t kToleratedStaleKeys = 1024;
  const bool is_due = pin_.is_awaited || stale_keys_.size() > kToleratedStaleKeys;
  const auto is_first = [](const IndexReader* reader) {
    return reader->pins() && reader->overlay() == nullptr;
  };
  const auto in_use = static_cast<size_t>(std::ranges::count_if(pin_.overlays, &LiveOverlay::is_in_use));
  return in_use + 1 < kMaxOverlays && (!is_due || std::ranges::any_of(readers_, is_first));
}

}  // namespace kvasir::search
