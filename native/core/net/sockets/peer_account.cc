#include "net/sockets/peer_account.h"

#include <arpa/inet.h>
#include <glob.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <optional>
#include <span>
#include <string>
#include <string_view>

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

// Reads the number at this position of a file in /proc.
std::optional<unsigned> number_in(const char* path, int position) {
  FILE* const file = fopen(path, "re");
  if (file == nullptr) return std::nullopt;
  unsigned number = 0;
  while (position >= 0 && fscanf(file, "%u", &number) == 1) position--;  // NOLINT(cert-err34-c)
  fclose(file);
  return position < 0 ? std::optional(number) : std::nullopt;
}

// A user namespace shows every account that it does not map under one ID, which may also be a mapped one.
bool may_stand_for_unmapped_accounts(uid_t uid) {
  constexpr unsigned kDefaultOverflowId = 65534;
  static const unsigned overflow_id =
      number_in("/proc/sys/kernel/overflowuid", 0).value_or(kDefaultOverflowId);
  // The third number is the length of the first mapped range.
  return uid == overflow_id && number_in("/proc/self/uid_map", 2) != UINT32_MAX;
}

bool any_link_leads_to(const char* pattern, std::string_view target) {
  glob_t links{};
  glob(pattern, GLOB_NOSORT, nullptr, &links);
  const bool is_found = std::ranges::any_of(std::span(links.gl_pathv, links.gl_pathc), [&](const char* link) {
    char text[32];
    const ssize_t size = readlink(link, text, sizeof text);
    return size > 0 && target == std::string_view(text, static_cast<size_t>(size));
  });
  globfree(&links);
  return is_found;
}

// The kernel shows a process's descriptors only to the account that runs it.
bool is_socket_of_own_account(uint32_t inode) {
  const std::string target = "socket:[" + std::to_string(inode) + "]";
  return any_link_leads_to("/proc/self/fd/*", target) || any_link_leads_to("/proc/[0-9]*/fd/*", target);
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
  if (!is_peer || (found.idiag_uid != geteuid() && found.idiag_uid != 0)) return PeerAccount::kOther;
  const bool is_own =
      !may_stand_for_unmapped_accounts(found.idiag_uid) || is_socket_of_own_account(found.idiag_inode);
  return is_own ? PeerAccount::kOwn : PeerAccount::kOther;
}

}  // namespace kvasir
