// `failover-port` or `failover-tls-port` of a node in a group: a port that leads to the current primary.
// TypeScript says where that is (src/group/primary-port.ts). An accepted socket goes one of three ways:
//
//   this node is the primary    it becomes an ordinary Connection
//   another node is             a Relay passes its bytes on, so the primary checks passwords and certificates
//   there is no primary         it waits in WaitingSockets, as it does if its Relay cannot connect
//
// Whichever way it went, a connection ends when the target changes, because its client looks for the new
// primary only by connecting again.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "net/connections/connection_table.h"
#include "net/connections/dismissals.h"
#include "net/group/relays.h"
#include "net/group/waiting_sockets.h"

namespace kvasir {

struct PrimaryTarget {
  std::string host;  // an IP address or a name
  int port = 0;      // 0: the primary has no port of this kind
  bool is_self = false;
  std::vector<std::string> addresses;  // of `host`; empty until a name has been looked up
  std::string source;                  // bind-source-addr if it is an IP address, else ""
};

class PrimaryPort {
 public:
  // `kind` is kTcp or kTls.
  PrimaryPort(Core* core, Poller* poller, ConnectionTable* connections, Dismissals* dismissals,
              ListenerKind kind);

  // A new socket waits up to `patience_ms` for a target. New `addresses` or a new `source` end no connection.
  void lead_to(std::optional<PrimaryTarget> target, int64_t patience_ms);
  [[nodiscard]] bool leads_here() const { return target_ && target_->is_self; }
  // Returns the connection if the server serves the socket itself, and else null.
  Connection* accept(Socket socket, bool loopback);
  // Refuses the waiting sockets, and ends the relays once they have passed on the primary's replies. For a
  // node that stops relaying while the primary goes on serving.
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
  Connection* serve_here(UnreadClient client, const PrimaryTarget& target);
  void relay(UnreadClient client, const PrimaryTarget& target);
  void end_relay(Relay& relay);
  void refuse(Socket socket, const char* error);
  void dismiss_connections();
  void dismiss_relays(uint64_t silence_us);
  void update_due();

  Core& core_;
  Poller& poller_;
  ConnectionTable& connections_;
  Dismissals& dismissals_;
  const ListenerKind kind_;
  std::optional<PrimaryTarget> target_;
  uint64_t patience_us_ = 0;
  Relays relays_;
  WaitingSockets waiting_;
  uint64_t retry_us_ = 0;  // when the waiting sockets next try the target
  uint64_t due_us_ = 0;
  int64_t next_warning_s_ = 0;  // of exhausted source ports
};

}  // namespace kvasir
