// The listening sockets. Accepted connections go to the ConnectionTable, or to the Router.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "net/connections/connection_table.h"
#include "net/poller.h"
#include "net/routing/router.h"

namespace kvasir {

struct ListenResult {
  int port = 0;                  // the bound port, useful when 0 was requested
  std::string error;             // empty on success
  int error_number = 0;          // errno of the failure
  bool family_missing = false;   // the host lacks the address family or the protocol
  bool address_missing = false;  // the address belongs to no interface
};

// Makes a socket that is ready for listen(). The arguments are those of Listeners::listen_tcp().
ListenResult bind_tcp(const std::string& host, int port, bool mptcp, int* bound);

class Listeners {
 public:
  Listeners(Core* core, Poller* poller, ConnectionTable* connections, Router* router);
  ~Listeners();

  // host: an address or a name; IPv6 if it has a colon. mptcp: Multipath TCP, which also accepts plain TCP.
  // mark: SO_MARK, or 0. TLS requires Reactor::secure(). `database` is that of a database's port, else -1.
  ListenResult listen_tcp(const std::string& host, int port, int backlog, bool mptcp, uint32_t mark,
                          ListenerKind kind, int database = RoutedPort::kAllDatabases);
  // mode and group apply to the socket file; 0 and "" keep the defaults.
  ListenResult listen_unix(const std::string& path, int mode, const std::string& group, int backlog);
  void close();
  void close(ListenerKind kind);
  // After an error such as EMFILE a socket stays readable, so it is not polled until this is called.
  void resume();
  // Resumes the TLS listeners that stopped accepting because HandshakePool::backlogged() was true.
  void resume_backlogged();

 private:
  class Listener;

  Core& core_;
  Poller& poller_;
  ConnectionTable& connections_;
  Router& router_;
  std::vector<std::unique_ptr<Listener>> listeners_;
  bool has_suspended_ = false;
  bool backlogged_ = false;
};

}  // namespace kvasir
