#include "net/group/unread_client.h"

#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>

namespace kvasir {

bool has_hung_up(const Socket& socket) {
  pollfd state{socket.fd(), POLLRDHUP, 0};
  return poll(&state, 1, 0) > 0;
}

bool has_given_up(const Socket& socket) {
  // Longer than a CPU quota stops a process, which is at most 100 ms.
  constexpr uint32_t kMinWaitMs = 250;
  tcp_info info{};
  socklen_t size = sizeof info;
  int unread = 0;
  if (getsockopt(socket.fd(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
      ioctl(socket.fd(), FIONREAD, &unread) != 0 || unread == 0) {
    return false;
  }
  // Both times are ages. A FIN counts as an acknowledgement, but a reset does not.
  if (info.tcpi_state == TCP_CLOSE) return info.tcpi_last_data_recv >= kMinWaitMs;
  return info.tcpi_state == TCP_CLOSE_WAIT &&
         info.tcpi_last_data_recv >= info.tcpi_last_ack_recv + kMinWaitMs;
}

}  // namespace kvasir
