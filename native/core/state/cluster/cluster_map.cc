#include "state/cluster/cluster_map.h"

#include <cstring>
#include <span>
#include <utility>

namespace kvasir {

namespace {

// Owners are compared in blocks of this many slots, because most changes concern few.
constexpr size_t kBlockSlots = 128;

// The owner whose slots this node serves, or kNobody.
int serving_node(const ClusterMap::State& state) {
  return state.up && state.primary == state.myself ? state.myself : ClusterMap::kNobody;
}

}  // namespace

void ClusterMap::set(State state, std::vector<int> withheld) {
  const std::vector<int> withheld_before = std::exchange(withheld_, std::move(withheld));
  const State before = std::exchange(state_, std::move(state));
  const int serving = serving_node(state_);
  if (serving == kNobody) {
    served_.reset();
    return;
  }
  const auto update = [&](size_t slot) { served_[slot] = state_.owners[slot] == serving; };
  const bool same_node = serving == serving_node(before);
  for (size_t first = 0; first < kSlotCount; first += kBlockSlots) {
    const auto block = [first](const State& s) { return std::span(s.owners).subspan(first, kBlockSlots); };
    if (same_node && std::memcmp(block(before).data(), block(state_).data(), block(before).size_bytes()) == 0)
      continue;
    for (size_t slot = first; slot < first + kBlockSlots; slot++) update(slot);
  }
  for (const auto& [slot, node] : before.migrating) update(static_cast<size_t>(slot));
  for (const auto& [slot, node] : before.importing) update(static_cast<size_t>(slot));
  for (const int slot : withheld_before) update(static_cast<size_t>(slot));
  for (const int slot : withheld_) served_.reset(static_cast<size_t>(slot));
  for (const auto& [slot, node] : state_.migrating) served_.reset(static_cast<size_t>(slot));
  for (const auto& [slot, node] : state_.importing) served_.reset(static_cast<size_t>(slot));
}

}  // namespace kvasir
