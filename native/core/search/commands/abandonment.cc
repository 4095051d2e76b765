#include "search/commands/abandonment.h"

#include "net/sockets/socket.h"
#include "state/core.h"

namespace kvasir::search {

bool is_abandoned(const Core& core, uint64_t client_id, uint64_t age_us) {
  constexpr uint64_t kHalfClosedQueryUs = 1'000'000;
  const auto client = core.clients.find(client_id);
  if (client == core.clients.end()) return true;
  const PeerClosed closed = peer_closed(client->second->descriptor());
  return closed == PeerClosed::kBoth || (closed == PeerClosed::kSending && age_us >= kHalfClosedQueryUs);
}

}  // namespace kvasir::search
