#include "net/connections/listeners.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <grp.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>

#include "base/system/file_size.h"
#include "net/sockets/address.h"
#include "net/sockets/socket.h"

namespace kvasir {

namespace {

constexpr int kMaxEndedPerCycle = 1000;

std::string errno_text() { return strerror(errno); }

ListenResult failed(int fd, std::string what, int error_number = errno) {
  ListenResult r;
  r.error_number = error_number;
  r.error = std::move(what);
  if (fd >= 0) ::close(fd);
  return r;
}

// Whether the path is a socket on which nothing listens, as a crash leaves it.
bool is_abandoned_socket(const sockaddr_un& address) {
  if (!is_socket_file(address.sun_path)) return false;
  const Socket probe(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  return connect(probe.fd(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
         errno == ECONNREFUSED;
}

}  // namespace

class Listeners::Listener final : public Pollable {
 public:
  // Owns fd. For a Unix socket, the destructor also removes the socket file.
  Listener(Listeners* owner, int fd, ListenerKind kind, int database, std::string path,
           std::optional<int64_t> keepalive_s);
  ~Listener() override;
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;
  bool start();
  void resume();
  [[nodiscard]] ListenerKind kind() const { return kind_; }
  void on_ready(Readiness ready) override;

 private:
  [[nodiscard]] bool is_routed() const { return kind_ > ListenerKind::kUnix; }
  void suspend();
  void log_error(int error);
  void set_options(int accepted);
  Connection* pass_on(Socket accepted, bool loopback);
  bool read_if_ended(Connection* c);

  Listeners* owner_;
  int fd_;
  ListenerKind kind_;
  RoutedPort routed_;  // if is_routed()
  std::string path_;
  Poller::Handle handle_ = nullptr;
  // Accepted sockets inherit their options from the listener, which saves five system calls each. The options
  // are set individually on Multipath TCP sockets, and on sockets that were in the backlog when the options
  // changed.
  std::optional<int64_t> keepalive_s_;  // of the listener; empty if its options are not inherited
  bool backlog_inherits_ = keepalive_s_.has_value();
  bool suspended_ = false;
  int64_t error_logged_s_ = -1;
};

Listeners::Listener::Listener(Listeners* owner, int fd, ListenerKind kind, int database, std::string path,
                              std::optional<int64_t> keepalive_s)
    : owner_(owner),
      fd_(fd),
      kind_(kind),
      routed_{database, kind == ListenerKind::kFailoverTls || kind == ListenerKind::kDatabaseTls},
      path_(std::move(path)),
      keepalive_s_(keepalive_s) {}

Listeners::Listener::~Listener() {
  if (handle_ != nullptr) owner_->poller_.remove(handle_);
  // Removed first: once the socket is closed, another server may take the path.
  if (kind_ == ListenerKind::kUnix) ::unlink(path_.c_str());
  ::close(fd_);
}

bool Listeners::Listener::start() {
  handle_ = owner_->poller_.add(fd_, this, false);
  return handle_ != nullptr;
}

void Listeners::Listener::suspend() {
  suspended_ = owner_->has_suspended_ = true;
  owner_->poller_.ignore(handle_);
}

void Listeners::Listener::log_error(int error) {
  Core& core = owner_->core_;
  if (std::exchange(error_logged_s_, core.mono_s) == core.mono_s) return;
  core.log(LogLevel::kWarning, "Accepting client connection: %s", strerror(error));
}

void Listeners::Listener::resume() {
  if (std::exchange(suspended_, false)) owner_->poller_.watch(handle_, true, false);
}

void Listeners::Listener::set_options(int accepted) {
  const int64_t wanted_s = owner_->core_.settings.tcp_keepalive_s;
  if (keepalive_s_ && *keepalive_s_ != wanted_s) {
    keepalive_s_ = wanted_s;
    set_keepalive(fd_, wanted_s);
    backlog_inherits_ = false;
  }
  if (backlog_inherits_) return;
  set_nodelay(accepted);
  set_keepalive(accepted, wanted_s);
}

void Listeners::Listener::on_ready(Readiness ready) {
  if (!ready.readable) return;
  const Settings& settings = owner_->core_.settings;
  // A relay leaves the handshake to the primary.
  const bool tls = kind_ == ListenerKind::kTls || (routed_.tls && owner_->router_.leads_here(routed_));
  if (tls && owner_->connections_.handshakes().backlogged()) {
    owner_->backlogged_ = true;
    return suspend();
  }
  int ended = 0;
  for (int64_t n = tls ? settings.max_new_tls_connections_per_cycle : settings.max_new_connections_per_cycle;
       n > 0; n--) {
    sockaddr_storage peer{};
    socklen_t size = sizeof peer;
    const int fd = accept4(fd_, reinterpret_cast<sockaddr*>(&peer), &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
      const int error = errno;
      if (error == EINTR || concerns_one_connection(error)) continue;
      if (error == EAGAIN || error == EWOULDBLOCK) {
        backlog_inherits_ = keepalive_s_.has_value();
        return;
      }
      suspend();
      return log_error(error);
    }
    if (kind_ != ListenerKind::kUnix) set_options(fd);
    Connection* const c = pass_on(Socket(fd), kind_ == ListenerKind::kUnix || is_loopback(peer));
    if (read_if_ended(c) && ended++ < kMaxEndedPerCycle) n++;
  }
}

// Returns the connection, if the server serves the socket itself.
Connection* Listeners::Listener::pass_on(Socket accepted, bool loopback) {
  if (is_routed()) return owner_->router_.accept(std::move(accepted), routed_, loopback);
  Connection* const c = owner_->connections_.admit(std::move(accepted), kind_, loopback);
  if (c != nullptr) c->awaits_header = kind_ != ListenerKind::kUnix && owner_->core_.keyspace.whole.any();
  return c;
}

// A group's clients reach its primary through two accept queues. After a stall, a retry from one queue must
// not pass the attempt that it replaces in the other. So connections that have already ended are read at
// once, and do not count as new. A TLS client cannot have sent requests yet.
bool Listeners::Listener::read_if_ended(Connection* c) {
  if (c == nullptr || c->over_tls() || !owner_->router_.leads_here({}) || !has_hung_up(c->socket.fd()))
    return false;
  c->on_ready({.readable = true, .ended = true});
  return true;
}

Listeners::Listeners(Core* core, Poller* poller, ConnectionTable* connections, Router* router)
    : core_(*core), poller_(*poller), connections_(*connections), router_(*router) {}

Listeners::~Listeners() = default;

void Listeners::resume() {
  if (!std::exchange(has_suspended_, false)) return;
  for (const auto& listener : listeners_) listener->resume();
}

void Listeners::resume_backlogged() {
  if (std::exchange(backlogged_, false)) resume();
}

ListenResult bind_tcp(const std::string& host, int port, bool mptcp, int* bound) {
  addrinfo hints{};
  hints.ai_family = host.find(':') != std::string::npos ? AF_INET6 : AF_INET;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const int unresolved = getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found);
  if (unresolved != 0) return failed(-1, gai_strerror(unresolved), EADDRNOTAVAIL);
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> addresses(found, freeaddrinfo);

  const int protocol = mptcp ? IPPROTO_MPTCP : IPPROTO_TCP;
  const int fd = socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);
  if (fd < 0) {
    const int e = errno;
    ListenResult r = failed(-1, "unable to bind socket, errno: " + std::to_string(e));
    r.family_missing = e == EAFNOSUPPORT || e == EPROTONOSUPPORT || e == ENOPROTOOPT ||
                       e == ESOCKTNOSUPPORT || e == EPFNOSUPPORT ||
                       // A kernel that predates Multipath TCP rejects the protocol number with EINVAL.
                       (mptcp && e == EINVAL);
    return r;
  }
  const int yes = 1;
  if (found->ai_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &yes, sizeof yes);
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  if (bind(fd, found->ai_addr, found->ai_addrlen) != 0) {
    const int e = errno;
    ListenResult r = failed(fd, std::string("bind: ") + strerror(e));
    r.address_missing = e == EADDRNOTAVAIL;
    return r;
  }
  *bound = fd;
  return {};
}

ListenResult Listeners::listen_tcp(const std::string& host, int port, int backlog, bool mptcp, uint32_t mark,
                                   ListenerKind kind, int database) {
  int fd = -1;
  if (ListenResult bound = bind_tcp(host, port, mptcp, &fd); !bound.error.empty()) return bound;
  std::optional<int64_t> keepalive_s;
  if (!mptcp) {
    keepalive_s = core_.settings.tcp_keepalive_s;
    set_nodelay(fd);
    set_keepalive(fd, *keepalive_s);
  }
  if (::listen(fd, backlog) != 0) return failed(fd, "listen: " + errno_text());
  // As in Valkey, a failure to set the mark is not fatal.
  if (mark != 0) setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof mark);
  ListenResult r;
  r.port = local_of(fd).port;
  auto l = std::make_unique<Listener>(this, fd, kind, database, "", keepalive_s);
  if (!l->start()) return failed(-1, errno_text());
  listeners_.push_back(std::move(l));
  return r;
}

ListenResult Listeners::listen_unix(const std::string& path, int mode, const std::string& group,
                                    int backlog) {
  sockaddr_un a{};
  a.sun_family = AF_UNIX;
  if (path.size() >= sizeof a.sun_path) {
    return failed(-1,
                  "unix socket path too long (" + std::to_string(path.size()) + "), must be under " +
                      std::to_string(sizeof a.sun_path),
                  ENAMETOOLONG);
  }
  memcpy(a.sun_path, path.c_str(), path.size() + 1);
  const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return failed(-1, "creating socket: " + errno_text());
  if (is_abandoned_socket(a)) ::unlink(path.c_str());
  if (bind(fd, reinterpret_cast<sockaddr*>(&a), sizeof a) != 0) return failed(fd, "bind: " + errno_text());
  if (mode != 0) ::chmod(path.c_str(), static_cast<mode_t>(mode));
  if (!group.empty()) {
    const struct group* g = getgrnam(group.c_str());
    if (g == nullptr) return failed(fd, "getgrnam error for group '" + group + "': " + errno_text());
    if (::chown(path.c_str(), static_cast<uid_t>(-1), g->gr_gid) != 0) {
      return failed(fd, "chown error for group '" + group + "': " + errno_text());
    }
  }
  if (::listen(fd, backlog) != 0) return failed(fd, "listen: " + errno_text());
  auto l = std::make_unique<Listener>(this, fd, ListenerKind::kUnix, RoutedPort::kAllDatabases, path,
                                      std::nullopt);
  if (!l->start()) return failed(-1, errno_text());
  listeners_.push_back(std::move(l));
  return {};
}

void Listeners::close() { listeners_.clear(); }
void Listeners::close(ListenerKind kind) {
  std::erase_if(listeners_, [kind](const auto& l) { return l->kind() == kind; });
}

}  // namespace kvasir
