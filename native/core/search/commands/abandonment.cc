#include "search/commands/abandonment.h"

#include <poll.h>

#include "state/core.h"

namespace kvasir::search {

bool is_abandoned(const Core& core, uint64_t client_id, uint64_t age_us) {
  constexpr uint64_t kHalfClosedQueryUs = 1'000'000;
  const auto client = core.clients.find(client_id);
  if (client == core.clients.end()) return true;
  pollfd socket{.fd = client->second->descriptor(), .events = POLLRDHUP, .revents = 0};
  if (poll(&socket, 1, 0) <= 0) return false;
  return (socket.revents & (POLLHUP | POLLERR)) != 0 || age_us >= kHalfClosedQueryUs;
}

}  // namespace kvasir::search
