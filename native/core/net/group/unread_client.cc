#include "net/group/unread_client.h"

#include <netinet/tcp.h>

namespace kvasir {

bool has_timed_out(const Socket& socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (getsockopt(socket.fd(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return false;
  // Both times are ages. A FIN counts as an acknowledgement, but a reset does not.
  if (info.tcpi_state == TCP_CLOSE) return info.tcpi_last_data_recv >= kMinClientTimeoutMs;
  return info.tcpi_state == TCP_CLOSE_WAIT &&
         info.tcpi_last_data_recv >= info.tcpi_last_ack_recv + kMinClientTimeoutMs;
}

}  // namespace kvasir
