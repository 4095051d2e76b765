#include "net/sockets/peer_account.h"

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <optional>

#include "net/sockets/socket.h"

namespace kvasir {

namespace {

// The same in every network namespace. A lookup without it misses a socket that is bound to the device.
constexpr uint32_t kLoopbackInterface = 1;

struct DiagReply {
  nlmsghdr header;
  union {
    inet_diag_msg found;  // SOCK_DIAG_BY_FAMILY
    int error;            // NLMSG_ERROR and NLMSG_DONE
  };
};

// The kernel has answered when send() returns. It cuts the reply to the part that we read.
std::optional<DiagReply> ask_diag(int netlink, uint16_t flags, const inet_diag_req_v2& question) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{.header = {}, .body = question};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = flags;
  DiagReply reply{};
  if (send(netlink, &request, sizeof request, 0) < 0) return std::nullopt;
  if (recv(netlink, &reply, sizeof reply, MSG_DONTWAIT) < 0) return std::nullopt;
  return reply;
}

inet_diag_req_v2 tcp_question(uint8_t family) {
  inet_diag_req_v2 question{};
  question.sdiag_family = family;
  question.sdiag_protocol = IPPROTO_TCP;
  return question;
}

// A kernel without TCP's diagnostics answers a lookup as if the socket did not exist, but fails an empty
// dump.
bool has_tcp_diag(int netlink) {
  const auto reply = ask_diag(netlink, NLM_F_REQUEST | NLM_F_DUMP, tcp_question(AF_INET));
  return reply && reply->header.nlmsg_type == NLMSG_DONE && reply->error == 0;
}

}  // namespace

PeerAccount account_of_peer(const SocketAddress& peer, const SocketAddress& local) {
  // A lookup by IPv4 addresses also finds an IPv6 socket that has them mapped.
  inet_diag_req_v2 question = tcp_question(peer.ip.contains(':') ? AF_INET6 : AF_INET);
  if (inet_pton(question.sdiag_family, peer.ip.c_str(), question.id.idiag_src) != 1 ||
      inet_pton(question.sdiag_family, local.ip.c_str(), question.id.idiag_dst) != 1)
    return PeerAccount::kOther;
  question.id.idiag_sport = htons(static_cast<uint16_t>(peer.port));
  question.id.idiag_dport = htons(static_cast<uint16_t>(local.port));
  question.id.idiag_if = kLoopbackInterface;
  question.id.idiag_cookie[0] = question.id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;

  const int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  // Other accounts can cause a shortage, so it must not admit them.
  const bool is_shortage = errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS;
  if (fd < 0) return is_shortage ? PeerAccount::kOther : PeerAccount::kUnknown;
  const Socket netlink(fd);
  const auto reply = ask_diag(fd, NLM_F_REQUEST, question);
  if (!reply || reply->header.nlmsg_type != SOCK_DIAG_BY_FAMILY)
    return has_tcp_diag(fd) ? PeerAccount::kOther : PeerAccount::kUnknown;
  // A closed socket has no inode, and shows root's ID. Without a match, the kernel offers a listener.
  const inet_diag_msg& found = reply->found;
  const bool is_peer = found.idiag_inode != 0 && found.id.idiag_dport == question.id.idiag_dport;
  const bool is_own = found.idiag_uid == geteuid() || found.idiag_uid == 0;
  return is_peer && is_own ? PeerAccount::kOwn : PeerAccount::kOther;
}

}  // namespace kvasir
