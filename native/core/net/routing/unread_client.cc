#include "net/routing/unread_client.h"

#include <netinet/tcp.h>

namespace kvasir {

namespace {

// Its times are ages. A FIN counts as an acknowledgement, but a reset does not. All is 0 after a failure.
tcp_info info_of(const Socket& socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  getsockopt(socket.fd(), IPPROTO_TCP, TCP_INFO, &info, &size);
  return info;
}

}  // namespace

uint32_t ms_since_close(const Socket& socket) {
  const tcp_info info = info_of(socket);
  return info.tcpi_state == TCP_CLOSE_WAIT ? info.tcpi_last_ack_recv : 0;
}

bool has_timed_out(const Socket& socket) {
  const tcp_info info = info_of(socket);
  if (info.tcpi_state == TCP_CLOSE) return info.tcpi_last_data_recv >= kMinClientTimeoutMs;
  return info.tcpi_state == TCP_CLOSE_WAIT &&
         info.tcpi_last_data_recv >= info.tcpi_last_ack_recv + kMinClientTimeoutMs;
}

}  // namespace kvasir
