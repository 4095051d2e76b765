#include "types/stream/stream_walk.h"

#include "base/system/clock.h"

namespace kvasir {

namespace {

constexpr unsigned kStreamNodesPerClockCheck = 4;

}  // namespace

StreamWalk::StreamWalk(Stream* stream)
    : OpenWalk(&stream->walks, stream->nodes().size()), nodes_(stream->nodes()) {
  if (nodes_.size() > 0) last_ = nodes_.last().id();
  for (StreamGroups::Place p = stream->first_group(); p; p.next()) {
    groups_.push_back(std::make_unique<GroupWalk>(stream->group(p.key()->name())));
  }
}

void StreamWalk::charge_to(SnapshotMemory* memory) {
  OpenWalk::charge_to(memory);
  for (const auto& group : groups_) group->charge_to(memory);
}

void StreamWalk::before_change(const StreamId& id, const ListpackView& lp) {
  if (!ahead(id) || side_.contains(id)) return;
  side_.emplace(id, copy_node(lp.image()));
}

void StreamWalk::after_change(const StreamId& id) {
  if (ahead(id)) side_.try_emplace(id);
}

bool StreamWalk::step(uint64_t until_us) {
  if (error() != 0) return false;
  if (sink().wants_groups_first()) return !step_groups(until_us) || !step_nodes(until_us);
  return !step_nodes(until_us) || !step_groups(until_us);
}

bool StreamWalk::fetch_next() {
  const bool fetched_ahead = waiting();
  const std::optional<SnapshotCopy>& next = side_.begin()->second;
  if (!next || fetch_node(*next)) return true;
  if (fetched_ahead) return false;
  size_t nodes = 0, bytes = 0;
  for (const auto& node : side_) {
    if (nodes++ == kFetchAheadNodes || bytes >= kFetchAheadBytes) break;
    const std::optional<SnapshotCopy>& copy = node.second;
    if (!copy) continue;
    copy->fetch();
    bytes += copy->size();
  }
  return false;
}

bool StreamWalk::step_nodes(uint64_t until_us) {
  if (left() == 0) return true;
  StreamNodes::Place place = begun_ ? nodes_.after(cursor_) : nodes_.first();
  for (unsigned n = 1; left() > 0; n++) {
    const auto kept = side_.begin();
    const bool from_side = kept != side_.end() && (!place || kept->first <= place.id());
    if (!from_side && !place) expect_done();
    if (from_side && !fetch_next()) return false;
    begun_ = true;
    cursor_ = from_side ? kept->first : place.id();
    if (!from_side) {
      deliver_one().stream_node(cursor_, place.listpack());
    } else if (kept->second) {
      std::string bytes;
      if (!load_node(*kept->second, &bytes)) return false;
      deliver_one().stream_node(cursor_, Listpack(bytes.data()));
    }
    if (place && place.id() == cursor_) place.next();
    if (from_side) side_.erase(kept);
    if (n % kStreamNodesPerClockCheck == 0 && mono_us() >= until_us) return false;
  }
  return true;
}

bool StreamWalk::step_groups(uint64_t until_us) {
  if (!counted_) sink().groups(groups_.size());
  counted_ = true;
  while (group_ < groups_.size()) {
    GroupWalk& group = *groups_[group_];
    group.deliver_to(&sink());
    if (!group.step(until_us)) {
      groups_[group_++].reset();
    }
    if (mono_us() >= until_us) return group_ == groups_.size();
  }
  return true;
}

}  // namespace kvasir
