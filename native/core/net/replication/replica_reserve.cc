#include "net/replication/replica_reserve.h"

#include <algorithm>

namespace kvasir {

void ReplicaReserve::add(Connection& c) {
  c.flags.in_reserve = true;
  connections_.push_back(&c);
}

Connection* ReplicaReserve::oldest_unidentified() const {
  const auto found =
      std::ranges::find_if(connections_, [](const Connection* c) { return c->replica == nullptr; });
  return found == connections_.end() ? nullptr : *found;
}

}  // namespace kvasir
