#include "types/stream/group_walk.h"

#include <algorithm>

#include "base/system/clock.h"

namespace kvasir {

namespace {

constexpr unsigned kEntriesPerClockCheck = 64;

}  // namespace

GroupWalk::GroupWalk(StreamGroup* group)
    : OpenWalk(&group->walks, group->pending().size()),
      group_(*group),
      group_last_id_(group->last_id),
      group_entries_read_(group->entries_read),
      pending_(group->pending().size()) {
  if (pending_ > 0) last_ = group->pending().last().key();
  owners_.reserve(group->consumers().size());
  for (Consumers::Place p = group->consumers().first(); p; p.next()) {
    const Consumer& c = *p.key();
    places_.emplace(&c, owners_.size());
    owners_.push_back({c.name().str(), c.seen_ms, c.active_ms, {}});
  }
}

GroupWalk::~GroupWalk() {
  close();
  if (group_.removed && !group_.walks) StreamGroup::destroy(&group_);
}

void GroupWalk::before_change(const StreamId& id, const PendingEntry& entry) {
  if (ahead(id) && !side_.contains(id)) side_.emplace(id, image_of(entry));
  update_charge();
}

void GroupWalk::after_change(const StreamId& id) {
  if (ahead(id)) side_.try_emplace(id);
  update_charge();
}

void GroupWalk::update_charge() {
  constexpr size_t kNodeBytes = sizeof(decltype(side_)::value_type) + 4 * sizeof(void*);
  copies_.set(side_.size() * kNodeBytes + (pending_ - left()) * sizeof(StreamId));
}

void GroupWalk::deliver(const StreamId& id, const Image& entry) {
  if (entry.owner == kNoOwner) return deliver_one().pending(id, entry.delivered_ms, entry.deliveries, "");
  Owner& owner = owners_[entry.owner];
  owner.pending.push_back(id);
  deliver_one().pending(id, entry.delivered_ms, entry.deliveries, owner.name);
}

bool GroupWalk::step(uint64_t until_us) {
  if (!headed_) sink().group(group_.name(), group_last_id_, group_entries_read_, pending_);
  headed_ = true;
  update_charge();
  return !step_pending(until_us) || !step_consumers(until_us);
}

bool GroupWalk::step_pending(uint64_t until_us) {
  if (left() == 0) return true;
  StreamId from = cursor_;
  if (begun_) from.increment();
  PendingEntries::Place place = group_.pending().at_or_after(from);
  for (unsigned n = 1; left() > 0; n++) {
    const auto kept = side_.begin();
    const bool from_side = kept != side_.end() && (!place || kept->first <= place.key());
    if (!from_side && !place) expect_done();
    begun_ = true;
    cursor_ = from_side ? kept->first : place.key();
    if (!from_side) {
      deliver(cursor_, image_of(place.value()));
    } else if (kept->second) {
      deliver(cursor_, *kept->second);
    }
    if (place && place.key() == cursor_) place.next();
    if (from_side) side_.erase(kept);
    if (n % kEntriesPerClockCheck == 0 && mono_us() >= until_us) return left() == 0;
  }
  return true;
}

bool GroupWalk::step_consumers(uint64_t until_us) {
  if (!counted_) sink().consumers(owners_.size());
  counted_ = true;
  while (owner_ < owners_.size()) {
    const Owner& owner = owners_[owner_];
    if (id_ == 0) sink().consumer(owner.name, owner.seen_ms, owner.active_ms, owner.pending.size());
    for (size_t end = std::min(id_ + kEntriesPerClockCheck, owner.pending.size()); id_ < end; id_++) {
      sink().consumer_pending(owner.pending[id_]);
    }
    if (id_ == owner.pending.size()) {
      owner_++;
      id_ = 0;
    }
    if (mono_us() >= until_us) return owner_ == owners_.size();
  }
  return true;
}

}  // namespace kvasir
