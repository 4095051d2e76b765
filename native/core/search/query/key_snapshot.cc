#include "search/query/key_snapshot.h"

#include <algorithm>

#include "keyspace/value.h"

namespace kvasir::search {

bool KeySnapshot::is_large(const Entry& e) {
  constexpr size_t kFieldsInOnePiece = 4096;
  return e.type() == Type::kHash && hash_size(e.collection()) > kFieldsInOnePiece;
}

void KeySnapshot::open(size_t most_bytes, std::function<void()> on_unpin) {
  most_bytes_ = most_bytes;
  on_unpin_ = std::move(on_unpin);
  phase_ = Phase::kPinning;
  live_.add_reader(this);
}

void KeySnapshot::narrow_to(std::span<const Id> ids, Work& work) {
  if (!pins()) return;
  const size_t overlaid_end = overlay_ != nullptr ? overlay_->index().documents().end() : 0;
  needed_.resize(ids.empty() ? 0 : std::max(live_.index().documents().end(), overlaid_end));
  for (const Id id : ids) {
    work.spend();
    needed_[id] = true;
  }
  unpin();
}

void KeySnapshot::unpin() {
  phase_ = Phase::kNarrowed;
  live_.unpin();
  on_unpin_();
}

void KeySnapshot::close() {
  if (pins()) unpin();
  phase_ = Phase::kClosed;
  overlay_.reset();
  // The index may be dropped from here on.
  RetainedBytes& retained = *live_.retained;
  live_.remove_reader(this);
  for (YieldPoints points; !copies_.empty(); points.pass()) {
    const Copy freed = copies_.extract(copies_.begin()).mapped();
    keyspace_.free_entry(freed.entry, true);
    retained.copies -= freed.bytes;
  }
}

Id KeySnapshot::id_to_copy(Slice key) const {
  if (phase_ == Phase::kClosed || lacks_copies_) return kNoId;
  const Document* found = overlay_ != nullptr ? overlay_->index().find(key) : nullptr;
  if (found == nullptr) {
    found = live_.index().find(key);
    if (found == nullptr || is_overlaid(found->id)) return kNoId;
  }
  if (copies_.contains(found->id)) return kNoId;
  return pins() || (found->id < needed_.size() && needed_[found->id]) ? found->id : kNoId;
}

void KeySnapshot::copy(Id id, const Entry& e) {
  constexpr size_t kSizeSamples = 5, kBytesPerCopy = 64;
  const size_t bytes = kBytesPerCopy + value_bytes(e, kSizeSamples);
  if (live_.retained->copies + bytes > most_bytes_) {
    lacks_copies_ = true;
    return;
  }
  Entry* const duplicate = value_duplicate(e, e.key(), kNoExpiry);
  // While that yielded, the expiry of a field may have caused another copy.
  if (!copies_.emplace(id, Copy{duplicate, bytes}).second) return keyspace_.free_entry(duplicate, true);
  live_.retained->copies += bytes;
}

void KeySnapshot::before_change(const Database& db, const Entry& e) {
  if (const Id id = &db == &db_ ? id_to_copy(e.key()) : kNoId; id != kNoId) copy(id, e);
}

bool KeySnapshot::delays_write(Slice key) {
  if (id_to_copy(key) == kNoId) return false;
  const Entry* const e = db_.find(keyspace_.ref(db_, key));
  if (e == nullptr || !is_large(*e)) return false;
  if (std::ranges::find(awaited_keys_, key.view()) == awaited_keys_.end()) awaited_keys_.push_back(key.str());
  return true;
}

void KeySnapshot::supervise() {
  require_complete();
  while (!awaited_keys_.empty() && source_ == nullptr) {
    const Entry* const e = db_.find(keyspace_.ref(db_, awaited_keys_.front()));
    awaited_keys_.erase(awaited_keys_.begin());
    if (e != nullptr) {
      const Reading reading(*this, *e);
      before_change(db_, *e);
    }
    has_released_writes_ = true;
  }
}

void KeySnapshot::require_complete() const {
  if (!lacks_copies_) return;
  fail("The query was cancelled because more than " + std::to_string(most_bytes_ >> 20) +
       " MB of documents changed while it ran");
}

const Document* KeySnapshot::document(Id id) const {
  require_complete();
  if (copies_.contains(id)) return nullptr;
  return &(is_overlaid(id) ? overlay_->index() : live_.index()).document(id);
}

const Entry& KeySnapshot::entry(Id id) const {
  const Document* const unchanged = document(id);
  const Entry* const e =
      unchanged != nullptr ? db_.find(keyspace_.ref(db_, unchanged->key())) : copies_.at(id).entry;
  CHECK(e != nullptr && e->type() == live_.schema().key_type);
  return *e;
}

}  // namespace kvasir::search
