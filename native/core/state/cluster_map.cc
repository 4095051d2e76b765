#include "state/cluster_map.h"

namespace kvasir {

void ClusterMap::set(State state) {
  state_ = std::move(state);
  served_.reset();
  if (!state_.up || !primary()) return;
  for (size_t slot = 0; slot < kSlotCount; slot++) {
    served_.set(slot, state_.myself != kNobody && state_.owners[slot] == state_.myself);
  }
  for (const auto& [slot, node] : state_.migrating) served_.reset(static_cast<size_t>(slot));
  for (const auto& [slot, node] : state_.importing) served_.reset(static_cast<size_t>(slot));
}

}  // namespace kvasir
