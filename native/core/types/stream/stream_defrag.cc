// Defragments a stream: its nodes, then each group with its pending entries and its consumers.
#include "types/defrag.h"
#include "types/stream/delivery_order.h"
#include "types/stream/stream.h"

namespace kvasir {

namespace {

enum StreamDefragStage : uint8_t {
  kAtNodes,
  kAtGroup,
  kAtGroupPending,
  kAtDeliveryStamps,
  kAtDeliveryIds,
  kAtConsumer,
  kAtConsumerPending
};

// A consumer with more pending entries than this is not moved. Each entry points to its consumer, and all of
// those pointers would have to be updated in one step.
constexpr size_t kMaxPendingOfMovedConsumer = 256;

// A stream node can take tens of microseconds to move.
constexpr uint64_t kMaxNodeMovesPerStep = 8;

// Relocates the leaf that holds *id, visits some or all of its elements from *id on, and advances *id. After
// the last element, resets *id and returns false.
template <class Tree, class Visit>
bool defrag_id_leaf(Tree& tree, StreamId* id, Relocator& relocator, const Visit& visit) {
  auto [place, end] = tree.defrag_leaf(*id, relocator);
  const uint64_t max_hits = relocator.hits + kMaxNodeMovesPerStep;
  for (; place != end && relocator.hits < max_hits; place.next()) {
    if (!(place.key() < *id)) visit(place);
  }
  *id = place ? place.key() : StreamId{};
  return static_cast<bool>(place);
}

template <class Tree>
bool defrag_id_leaf(Tree& tree, StreamId* id, Relocator& relocator) {
  return defrag_id_leaf(tree, id, relocator, [](const auto&) {});
}

// The smallest name that sorts after this one.
std::string successor_name(Slice name) { return name.str() + '\0'; }

}  // namespace

bool StreamNodes::defrag(StreamId* id, Relocator& relocator) {
  const bool more = defrag_id_leaf(tree_, id, relocator, [&](const Tree::Place& node) {
    tree_.mutable_value(node) = relocator.relocate(node.value());
  });
  if (!more && last_ != nullptr) last_ = relocator.relocate(last_);
  return more;
}

bool DeliveryOrder::defrag_stamps(StreamId* at, Relocator& relocator) {
  return defrag_id_leaf(stamps_, at, relocator);
}

// The cursor *at holds a Stamp here: delivered_ms in `ms` and the sequence in `seq`.
bool DeliveryOrder::defrag_ids(StreamId* at, Relocator& relocator) {
  const Place next = ids_.defrag_leaf({static_cast<int64_t>(at->ms), at->seq}, relocator).second;
  *at = next ? StreamId{static_cast<uint64_t>(next.key().delivered_ms), next.key().sequence} : StreamId{};
  return static_cast<bool>(next);
}

bool StreamGroup::defrag(DefragCursor& cursor, Relocator& relocator) {
  if (cursor.stage == kAtGroupPending) {
    if (!defrag_id_leaf(pending_, &cursor.id, relocator)) cursor.stage++;
    return true;
  }
  if (cursor.stage < kAtConsumer) {
    bool more = false;
    if (has_delivery_order()) {
      delivery_order_ = relocator.relocate(delivery_order_);
      more = cursor.stage == kAtDeliveryStamps ? delivery_order_->defrag_stamps(&cursor.id, relocator)
                                               : delivery_order_->defrag_ids(&cursor.id, relocator);
    }
    if (!more) cursor.stage++;
    return true;
  }
  const Consumers::Place place = consumers_.at_or_after(cursor.consumer);
  if (!place) return false;
  Consumer* c = writable(place.key());
  if (cursor.stage == kAtConsumer) {
    cursor.stage = kAtConsumerPending;
    consumers_.defrag_leaf(c->name(), relocator);
    if (c->pending.size() <= kMaxPendingOfMovedConsumer && relocator.should_move(c)) {
      consumers_.replace_key(c->name(), [&] { return c = relocator.move(c); });
      for (PendingIds::Place p = c->pending.first(); p; p.next()) {
        pending_.mutable_value(pending_.find(p.key())).consumer = c;
      }
    }
  } else if (!defrag_id_leaf(c->pending, &cursor.id, relocator)) {
    cursor.stage = kAtConsumer;
    cursor.consumer = successor_name(c->name());
  }
  return true;
}

bool Stream::defrag(DefragCursor& cursor, Relocator& relocator) {
  if (cursor.stage == kAtNodes) {
    if (nodes_.defrag(&cursor.id, relocator)) return true;
    if (groups_ != nullptr) groups_ = relocator.relocate(groups_);
    cursor.stage = kAtGroup;
  }
  if (groups_ == nullptr) return false;
  const StreamGroups::Place place = groups_->at_or_after(cursor.group);
  if (!place) return false;
  auto* const g = const_cast<StreamGroup*>(place.key());
  if (cursor.stage == kAtGroup) {
    cursor.stage = kAtGroupPending;
    groups_->defrag_leaf(g->name(), relocator);
    if (relocator.should_move(g)) groups_->replace_key(g->name(), [&] { return relocator.move(g); });
  } else if (!g->defrag(cursor, relocator)) {
    cursor = {};
    cursor.stage = kAtGroup;
    cursor.group = successor_name(g->name());
  }
  return true;
}

}  // namespace kvasir
