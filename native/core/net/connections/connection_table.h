// Owns the client connections, from admission (maxclients, protected mode, TLS handshake) to their release.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "engine/engine.h"
#include "net/connections/connection.h"
#include "net/connections/ended_connections.h"
#include "net/connections/socket_events.h"
#include "net/replication/replica_reserve.h"
#include "net/sockets/address.h"
#include "net/threads/handshake_pool.h"
#include "net/turn/turn_state.h"

namespace kvasir {

// The sockets of the last four go to the Router (net/routing/router.h).
enum class ListenerKind : uint8_t { kTcp, kTls, kUnix, kFailover, kFailoverTls, kDatabase, kDatabaseTls };

constexpr const char* kOtherAccountError =
    "DENIED Without a password, this embedded server serves only the account that runs it. "
    "Give it the option password.";

class ConnectionTable {
 public:
  ConnectionTable(Engine* engine, Poller* poller, const TurnState* turn, SocketEvents* events,
                  ReplyArena* replies, ConnectionHandler* handler)
      : engine_(engine),
        poller_(poller),
        turn_(*turn),
        events_(*events),
        replies_(replies),
        handler_(handler) {}

  void secure(TransportSource* transports) { transports_ = transports; }
  [[nodiscard]] TransportSource* transports() const { return transports_; }

  // Makes a client from an accepted socket. Returns nullptr if it is refused.
  Connection* admit(Socket socket, ListenerKind kind, bool loopback);
  // Whether protected mode refuses clients that are not local.
  [[nodiscard]] bool is_protected() const;
  // Makes protected mode also refuse the TCP connections of this host's other accounts.
  void serve_own_account_only(bool on) { serves_own_account_only_ = on; }
  // Whether it refuses this connection for that reason.
  bool refuses_account(const SocketAddress& peer, const SocketAddress& local);
  bool refuses_account(int fd);
  // Connects a client of the embedding program through a socket pair. It has no ACL user, so it may run every
  // command. Returns the caller's end, or a negated errno.
  int connect_local();
  // The same for a client without a descriptor, which `maxclients` never refuses. `transport` may be nullptr.
  Connection& connect_in_process(std::unique_ptr<Transport> transport);
  // Makes a client without an ACL user from a socket that we connected. `received` is executed before further
  // input, and `prepare` sets the client's flags. Returns nullptr on failure.
  Connection* adopt(Socket socket, std::deque<std::string> received,
                    const std::function<void(Client&)>& prepare);
  HandshakePool& handshakes() { return handshakes_; }
  // Handles the results of finished TLS handshake steps (handshake_pool.h). A connection whose handshake is
  // complete is queued for reading.
  void collect_handshakes();

  // Returns nullptr if the connection is closed or closing.
  [[nodiscard]] Connection* find(uint64_t id) const;
  // Includes closing connections.
  template <class Visit>
  void for_each(const Visit& visit) {
    for (auto& [id, c] : connections_) visit(*c);
  }

  // Removes the client from the server and invalidates its handles. The object stays valid until
  // free_closed(), so a caller up the stack may go on using it.
  void close(Connection& c);
  // Called when the peer has reset the connection, as it does when a reply reaches a socket that it has
  // closed. Requests that the server has delayed for its own reasons would otherwise have run before that
  // reply, so they still run, as those of a half-closed client and without replies. Otherwise this is
  // close().
  void lose_peer(Connection& c);
  // Closes a connection whose input has ended, without running its delayed requests.
  void drop_requests(Connection& c);
  // Closes a connection of the ReplicaReserve that has not become a replica.
  void dismiss_from_reserve(Connection& c);
  EndedConnections& ended() { return ended_; }
  [[nodiscard]] bool has_closed() const { return !closed_.empty(); }
  // No command may be running.
  void free_closed();
  // Stands in for free_closed() during a long command of `busy`. Frees only the connections that were
  // accepted meanwhile, which the interrupted turn cannot refer to, and closes the sockets of the others.
  // Returns whether that freed a descriptor.
  bool release_closed_while_busy(const Connection* busy);
  void end_busy() { first_id_while_busy_ = UINT64_MAX; }
  // Aborts unless slots, clients, indexes and accounts agree. For checked builds, after free_closed().
  void verify() const;

  // Closes a connection that holds more unexecuted input than it may, and returns whether it did.
  bool enforce_input_limit(Connection& c);

  // Records that the connection's memory use may have changed.
  void touch(Connection& c) {
    if (c.touched) return;
    c.touched = true;
    touched_.push_back(c.handle);
  }
  [[nodiscard]] const std::vector<ConnectionHandle>& touched() const { return touched_; }
  // Updates the clients' memory accounting within a turn. The executing client is left out, so that two
  // memory reports in one transaction agree.
  void measure_touched();
  // Updates the accounting of touched connections and enforces maxmemory-clients.
  void limit_client_memory();

 private:
  std::unique_ptr<Connection> create(Socket socket);
  Connection* insert(std::unique_ptr<Connection> c);
  void destroy(std::unique_ptr<Connection> c);
  void erase(uint64_t id);
  [[nodiscard]] bool has_delayed_requests(const Connection& c) const;
  [[nodiscard]] bool is_at_maxclients(bool priority) const;
  bool make_room_in_reserve(bool at_maxclients, bool lacks_descriptors);
  void count_rejection(bool priority);
  bool refuse_if_protected(Connection& c);
  void finish_handshake(Connection& c);
  void fail_handshake(Connection& c, const std::string& reason);

  Engine* engine_;
  Poller* poller_;
  const TurnState& turn_;
  SocketEvents& events_;
  ReplyArena* replies_;
  ConnectionHandler* handler_;
  TransportSource* transports_ = nullptr;
  std::deque<ConnectionSlot> slots_;
  std::vector<ConnectionSlot*> free_slots_;
  std::unordered_map<uint64_t, std::unique_ptr<Connection>> connections_;
  std::vector<uint64_t> closed_;  // ids of the connections that wait for free_closed()
  std::vector<ConnectionHandle> touched_;
  uint64_t first_id_while_busy_ = UINT64_MAX;  // accepted during the running long command
  bool logged_open_files_limit_ = false;
  bool serves_own_account_only_ = false;
  bool logged_unknown_account_ = false;
  bool logged_other_account_ = false;
  EndedConnections ended_{&engine_->core};
  ReplicaReserve reserve_;
  HandshakePool handshakes_{&engine_->core, poller_};
};

}  // namespace kvasir
