#include "net/group/primary_port.h"

#include <sys/resource.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/system/clock.h"
#include "net/sockets/address.h"

namespace kvasir {

namespace {

// How long a relay waits for a former target that sends nothing. Its host may be lost.
constexpr uint64_t kFormerTargetSilenceUs = 100'000;
// How often the waiting sockets try a target that has refused them.
constexpr uint64_t kRetryUs = 250'000;
// Left for files, links and the clients of the server's own port.
constexpr int64_t kSpareDescriptors = 64;
constexpr int64_t kWarningIntervalS = 60;

constexpr const char* kPortDenied =
    "DENIED Running in protected mode because protected mode is enabled and no password is set for the "
    "default user.";
constexpr const char* kNoPrimary = "MASTERDOWN The group has no primary that this node can reach.";

int64_t first_spare_descriptor() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return INT64_MAX;
  return static_cast<int64_t>(std::min<rlim_t>(limit.rlim_cur, INT64_MAX)) - kSpareDescriptors;
}

bool is_loopback_ip(const std::string& ip) { return SocketAddress{.ip = ip}.loopback(); }
bool is_ipv6(const std::string& ip) { return ip.find(':') != std::string::npos; }
bool is_link_local(const std::string& ip) { return ip.starts_with("fe80:"); }

bool is_same_server(const PrimaryTarget& a, const PrimaryTarget& b) {
  return a.host == b.host && a.port == b.port && a.is_self == b.is_self;
}

// The address from which a client's connection to `address` comes; "" leaves it to the kernel. The primary
// trusts loopback connections: in protected mode, and for DEBUG and protected parameters. So a client from
// another host keeps the address at which it reached this node, if the primary may be on loopback and
// that address can reach it.
std::string source_address(const PrimaryTarget& target, const std::string& address,
                           const UnreadClient& client) {
  const bool is_name = address != target.host;
  if (!client.loopback && (is_name || is_loopback_ip(address))) {
    std::string reached = local_of(client.socket.fd()).ip;
    if (is_ipv6(reached) == is_ipv6(address) && !is_link_local(reached)) return reached;
  }
  const bool is_usable = !target.source.empty() && is_ipv6(target.source) == is_ipv6(address) &&
                         (client.loopback || !is_loopback_ip(target.source));
  return is_usable ? target.source : "";
}

}  // namespace

PrimaryPort::PrimaryPort(Core* core, Poller* poller, ConnectionTable* connections, Dismissals* dismissals,
                         ListenerKind kind)
    : core_(*core),
      poller_(*poller),
      connections_(*connections),
      dismissals_(*dismissals),
      kind_(kind),
      relays_(poller, [this](Relay& relay) { end_relay(relay); }),
      waiting_(poller, [this](Socket socket) { refuse(std::move(socket), kNoPrimary); }) {
  CHECK(kind == ListenerKind::kTcp || kind == ListenerKind::kTls);
}

void PrimaryPort::lead_to(std::optional<PrimaryTarget> target, int64_t patience_ms) {
  if (target_ && !(target && is_same_server(*target_, *target))) dismiss_connections();
  target_ = std::move(target);
  patience_us_ = static_cast<uint64_t>(patience_ms) * 1000;
  release_waiting();
  update_due();
  poller_.wake();
}

Connection* PrimaryPort::accept(Socket socket, bool loopback) {
  const char* refusal = nullptr;
  if (!loopback && connections_.is_protected()) {
    refusal = kPortDenied;
  } else if (connections_.refuses_account(socket.fd())) {
    refusal = kOtherAccountError;
  } else if (is_full(socket)) {
    refusal = kMaxClientsError;
  }
  if (refusal != nullptr) {
    core_.counters.connections_rejected++;
    refuse(std::move(socket), refusal);
    return nullptr;
  }
  Connection* const served = route({std::move(socket), loopback, mono_us() + patience_us_});
  update_due();
  return served;
}

// The kernel hands out the lowest free descriptor, so all below the accepted one are in use. Each waiting
// client may yet need a second one.
bool PrimaryPort::is_full(const Socket& accepted) const {
  return std::cmp_greater_equal(relays_.size() + waiting_.size(), core_.settings.maxclients) ||
         accepted.fd() + static_cast<int64_t>(waiting_.size()) >= first_spare_descriptor();
}

Connection* PrimaryPort::route(UnreadClient client) {
  // On the primary, its addresses only decide whether a client on loopback counts as local.
  const bool needs_addresses = !leads_here() || client.loopback;
  if (!target_ || (target_->addresses.empty() && needs_addresses)) {
    waiting_.add(std::move(client));
  } else if (target_->port == 0) {
    refuse(std::move(client.socket), kNoPrimary);
  } else if (target_->is_self) {
    return serve_here(std::move(client), *target_);
  } else {
    relay(std::move(client), *target_);
  }
  return nullptr;
}

void PrimaryPort::release_waiting() {
  retry_us_ = mono_us() + kRetryUs;
  if (target_) waiting_.release([this](UnreadClient client) { route(std::move(client)); });
}

// The client counts as local only if a relay to this node's address would. Its rights thus do not depend on
// whether the node that it reaches is the primary.
Connection* PrimaryPort::serve_here(UnreadClient client, const PrimaryTarget& target) {
  const auto is_reached_on_loopback = [&] {
    const std::string& address = target.addresses.front();
    const std::string source = source_address(target, address, client);
    return is_loopback_ip(source.empty() ? address : source);
  };
  const bool is_local = client.loopback && is_reached_on_loopback();
  Connection* const c = connections_.admit(std::move(client.socket), kind_, is_local);
  if (c != nullptr) c->from_primary_port = true;
  return c;
}

void PrimaryPort::relay(UnreadClient client, const PrimaryTarget& target) {
  RelayDestination to{.port = target.port,
                      .keepalive_s = core_.settings.tcp_keepalive_s,
                      .timeout_s = core_.settings.timeout_s,
                      .first_spare_descriptor = first_spare_descriptor()};
  for (const std::string& address : target.addresses) {
    std::string source = source_address(target, address, client);
    if (client.loopback || source.empty() || !is_loopback_ip(source))
      to.routes.push_back({address, std::move(source)});
  }
  if (to.routes.empty()) return refuse(std::move(client.socket), kNoPrimary);
  relays_.add(std::move(client), std::move(to));
}

void PrimaryPort::end_relay(Relay& relay) {
  if (relay.is_abandoned()) core_.counters.dropped_clients++;
  if (relay.is_abandoned() || relay.has_connected()) return;
  if (relay.shortage() == Relay::Shortage::kDescriptor) {
    core_.counters.connections_rejected++;
    return refuse(relay.take_client().socket, kMaxClientsError);
  }
  if (relay.shortage() == Relay::Shortage::kSourcePort && core_.mono_s >= next_warning_s_) {
    next_warning_s_ = core_.mono_s + kWarningIntervalS;
    core_.log(LogLevel::kWarning,
              "No source port is free to relay a client to the primary. Set sysctl net.ipv4.tcp_timestamps "
              "to 1, and widen net.ipv4.ip_local_port_range.");
  }
  waiting_.add(relay.take_client());
}

void PrimaryPort::refuse(Socket socket, const char* error) {
  // A TLS client cannot read a reply before its handshake.
  if (kind_ != ListenerKind::kTls) send_refusal(socket, "-" + std::string(error) + "\r\n");
  socket.discard_input();
}

void PrimaryPort::dismiss_connections() {
  dismiss_relays(kFormerTargetSilenceUs);
  connections_.for_each([this](Connection& c) {
    if (!c.closing && c.from_primary_port && c.over_tls() == (kind_ == ListenerKind::kTls))
      dismissals_.dismiss(c);
  });
}

void PrimaryPort::dismiss_relays(uint64_t silence_us) {
  relays_.dismiss(silence_us, std::max(patience_us_, Dismissals::kPatienceUs));
}

// The primary may hold a reply until it has removed a failed replica, which takes up to the node timeout.
void PrimaryPort::drain_sockets() {
  dismiss_relays(patience_us_);
  waiting_.expire(UINT64_MAX);
  update_due();
  poller_.wake();
}

void PrimaryPort::drop_sockets() {
  relays_.drop();
  waiting_.expire(UINT64_MAX);
  update_due();
}

void PrimaryPort::run(uint64_t until_us) {
  if (due_us_ != 0) {
    const uint64_t now_us = mono_us();
    waiting_.expire(now_us);
    if (retry_us_ <= now_us) release_waiting();
  }
  relays_.run(until_us);
  update_due();
  if (relays_.has_work()) poller_.wake();
}

void PrimaryPort::update_due() {
  const bool has_waiting = waiting_.size() > 0;
  due_us_ = 0;
  for (const uint64_t due_us :
       {relays_.due_us(), has_waiting ? waiting_.due_us() : 0, has_waiting && target_ ? retry_us_ : 0}) {
    if (due_us != 0 && (due_us_ == 0 || due_us < due_us_)) due_us_ = due_us;
  }
}

}  // namespace kvasir
