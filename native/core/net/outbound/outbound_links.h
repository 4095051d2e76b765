// The connections that the control plane opens for replication and slot migration. Each link's events are
// forwarded to the control plane with the link's id.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "net/connections/connection_table.h"
#include "net/outbound/outbound_link.h"

namespace kvasir {

enum class LinkStatus : uint8_t;

class OutboundLinks final : private LinkOwner {
 public:
  OutboundLinks(Core* core, Poller* poller, ConnectionTable* connections)
      : core_(*core), poller_(poller), connections_(*connections) {}

  // Starts connecting. Returns an error message, or an empty string and sets *id.
  std::string open(OutboundLink::Target target, int* id);
  // Returns nullptr if the link is closed.
  [[nodiscard]] OutboundLink* find(int id) const;
  void close(int id);
  void close_all() { links_.clear(); }
  // Converts the link into a client connection, whose flags `prepare` sets. Returns the client's id, or 0 on
  // failure; the link is gone either way.
  uint64_t convert_to_client(int id, const std::function<void(Client&)>& prepare);
  // Like convert_to_client(), for the link to our primary, whose replication log has selected `db`.
  uint64_t convert_to_primary(int id, int db);

  // Does a turn's share of the links' I/O.
  void run();
  // When run() is due even without an event, as mono_us(); 0: never.
  [[nodiscard]] uint64_t due_us() const;

 private:
  void report(const OutboundLink& link, LinkStatus status, Slice text);
  void link_connected(OutboundLink& link) override;
  void link_line(OutboundLink& link, Slice line) override;
  void link_received(OutboundLink& link) override;
  void link_unwritable(OutboundLink& link, const std::string& error) override;
  void link_full(OutboundLink& link) override;
  void link_failed(OutboundLink& link, const std::string& error) override;

  Core& core_;
  Poller* poller_;
  ConnectionTable& connections_;
  std::vector<std::unique_ptr<OutboundLink>> links_;
  int next_link_id_ = 1;
};

}  // namespace kvasir
