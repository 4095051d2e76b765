// Takes the sockets of all ports that lead to a certain node: a group's `failover-port` to its primary, and
// a database's port to the owner of that database. An accepted socket goes one of three ways:
//
//   this node is the target     it becomes an ordinary Connection
//   another node is             a Relay passes its bytes on, so that node checks passwords and certificates
//   there is no target          it waits in WaitingSockets, as it does if its Relay cannot connect
//
// Whichever way it went, a connection ends when the target changes, because its client looks for the new one
// only by connecting again. A connection that another node has relayed is never relayed further.
#pragma once

#include "net/connections/connection_table.h"
#include "net/connections/dismissals.h"
#include "net/routing/relays.h"
#include "net/routing/routes.h"
#include "net/routing/waiting_sockets.h"

namespace kvasir {

class Router {
 public:
  Router(Core* core, Poller* poller, ConnectionTable* connections, Dismissals* dismissals);

  // New addresses of a host, or a new source, end no connection.
  void set_routes(Routes routes);
  // Routes the waiting sockets again. Call when this server may have begun to serve a database.
  void retry_waiting();
  [[nodiscard]] bool leads_here(RoutedPort port) const;
  // Returns the connection if the server serves the socket itself, and else null.
  Connection* accept(Socket socket, RoutedPort port, bool loopback);
  // For a connection with `awaits_header` that has input or has `ended`: takes a relay's header, if that is
  // what it begins with. Returns whether the connection may now be read.
  bool take_header(Connection& c, bool ended);
  // Refuses the waiting sockets, and ends the relays once they have passed on their targets' replies. For a
  // node that stops relaying while the targets go on serving.
  void drain_sockets();
  // Ends the relays and the waiting sockets now.
  void drop_sockets();

  [[nodiscard]] bool has_work() const { return relays_.has_work() || due_us_ != 0; }
  // Closes what is overdue, and relays until about `until_us`. Times are mono_us().
  void run(uint64_t until_us);
  // When run() must next be called even without events; 0: never.
  [[nodiscard]] uint64_t due_us() const { return due_us_; }

  [[nodiscard]] size_t relayed_clients() const { return relays_.size(); }
  [[nodiscard]] size_t waiting_clients() const { return waiting_.size(); }

 private:
  [[nodiscard]] bool is_full(const Socket& accepted) const;
  Connection* route(UnreadClient client);
  void release_waiting();
  Connection* serve_database(UnreadClient client);
  Connection* serve_as_primary(UnreadClient client, const RouteNode& self);
  void relay(UnreadClient client, const RouteNode& target);
  void end_relay(Relay& relay);
  void dismiss_connections(const Routes& next);
  [[nodiscard]] uint64_t dismissal_limit_us() const;
  void update_due();

  Core& core_;
  Poller& poller_;
  ConnectionTable& connections_;
  Dismissals& dismissals_;
  Routes routes_;
  Relays relays_;
  WaitingSockets waiting_;
  uint64_t retry_us_ = 0;  // when the waiting sockets next try their targets
  uint64_t due_us_ = 0;
  int64_t next_warning_s_ = 0;  // of exhausted source ports, or of a database without an owner
};

}  // namespace kvasir
