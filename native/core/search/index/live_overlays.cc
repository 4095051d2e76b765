// How a LiveIndex keeps its overlays up to date.
#include <algorithm>

#include "base/system/clock.h"
#include "base/threads/background.h"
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

bool LiveIndex::can_use_overlay() const { return has_pin_state() && !is_scanning() && !clock_went_back(); }

std::shared_ptr<const Overlay> LiveIndex::current_overlay() const {
  const int64_t now_ms = keyspace_.now_ms;
  if (!can_use_overlay() || index_.first_expired(now_ms, pin_.last_expired) != nullptr) return nullptr;
  for (const LiveOverlay& one : pin_.overlays) {
    const bool has_read_all = one.unread.empty() && one.backlog == stale_keys_.end();
    if (has_read_all && one.overlay->index().first_expired(now_ms) == nullptr) return one.overlay;
  }
  return nullptr;
}

// Of the overlays that no query has, the one with the least to read, or nullptr.
LiveIndex::LiveOverlay* LiveIndex::best_free_overlay() {
  const auto lag = [&](const LiveOverlay& one) {
    return one.unread.size() + (one.backlog == stale_keys_.end() ? 0 : stale_keys_.size());
  };
  LiveOverlay* best = nullptr;
  for (LiveOverlay& one : pin_.overlays) {
    if (!one.is_in_use() && (best == nullptr || lag(one) < lag(*best))) best = &one;
  }
  return best;
}

LiveIndex::LiveOverlay& LiveIndex::writable_overlay() {
  if (LiveOverlay* const best = best_free_overlay()) return *best;
  LiveOverlay& added = pin_.overlays.emplace_back();
  added.overlay.reset(new Overlay(index_), free_overlay);
  added.backlog = stale_keys_.begin();
  return added;
}

// Once many keys are stale, each write indexes more keys than it changes. So little is left for a query to
// index.
void LiveIndex::keep_overlay_close() {
  constexpr size_t kKeysLeftToQueries = 256;
  constexpr int kStepsPerWrite = 3;
  if (stale_keys_.size() <= kKeysLeftToQueries || !can_use_overlay()) return;
  for (int i = 0; i < kStepsPerWrite; i++) {
    if (current_overlay() != nullptr || !overlay_step()) return;
  }
}

// The index has been unpinned. One overlay goes on serving queries while take_stale() empties it.
void LiveIndex::keep_one_overlay() {
  constexpr size_t kFreedAtOnceKeys = 4096;
  LiveOverlay* const best = best_free_overlay();
  PinState kept;
  for (LiveOverlay& one : pin_.overlays) {
    if (&one == best && one.backlog == stale_keys_.end() && !stale_keys_.empty() && can_use_overlay()) {
      kept.next_id = pin_.next_id;
      kept.overlays.push_back(std::move(one));
    } else if (one.unread.size() > kFreedAtOnceKeys) {
      run_in_background([unread = std::move(one.unread)]() mutable { unread.clear(); });
    }
  }
  pin_ = std::move(kept);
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
    if (!pinned()) {
      const std::string key = expired->key().str();
      update(key, find(key));
      return !stale_keys_.contains(std::string_view(key));
    }
    pin_.last_expired = expired;
    note_stale(expired->key(), find(expired->key()));
    return true;
  }
  auto& [overlay, unread, backlog] = writable_overlay();
  if (unread.empty() && backlog != stale_keys_.end()) {
    unread.try_emplace(backlog->second.id, backlog->first.data(), backlog->first.size());
    ++backlog;
  }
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
  return pinned() && in_use + 1 < kMaxOverlays && (!is_due || std::ranges::any_of(readers_, is_first));
}

}  // namespace kvasir::search
