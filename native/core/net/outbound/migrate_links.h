// The network side of MIGRATE (state/cluster/migrate.h): the transfer in progress and a cache of idle
// connections.
//
//   resolve --> connect --> AUTH and SELECT --> RESTOREs
//
// The RESTOREs wait for the replies to AUTH and SELECT, so that no key lands in the wrong database.
// A value that the target cannot read is sent once more, in the spelling of Valkey 9.1.0 to 9.1.2.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/outbound/outbound_link.h"
#include "net/sockets/host_lookup.h"
#include "state/cluster/migrate.h"

namespace kvasir {

class Core;

class MigrateLinks final : public MigrateTransport, private LinkOwner {
 public:
  MigrateLinks(Core* core, Poller* poller) : core_(*core), poller_(poller) {}
  void secure(TransportSource* transports) { transports_ = transports; }

  void start(KeyMigration* migration) override;
  void wait() override;
  void cancel() override;

  // Does a bounded amount of the transfer's I/O. True: call again without waiting.
  bool run();
  // When run() is due even without an event, as mono_us(); 0: there is no transfer.
  [[nodiscard]] uint64_t due_us() const;
  void close_idle();
  // INFO migrate_cached_sockets.
  [[nodiscard]] size_t size() const { return idle_.size() + (active_.link != nullptr ? 1 : 0); }

 private:
  struct Peer {
    std::string name;  // host, port and whether it uses TLS
    std::unique_ptr<OutboundLink> link;
    std::optional<int64_t> selected_db;
    uint64_t active_at_us = 0;  // of the last progress
  };
  struct Attempt {
    bool connected = false;
    int setup_replies = 0;  // outstanding, for AUTH and SELECT
    size_t queued = 0;      // bytes of KeyMigration::commands given to the link
    // The indexes of the keys whose second RESTORE has no reply yet.
    std::vector<size_t> resent;
  };

  void connect();
  bool send_commands();
  bool resend_if_unreadable(Slice reply);
  [[nodiscard]] bool has_all_replies() const;
  void handle_closed_link();
  [[nodiscard]] uint64_t deadline_us() const;
  [[nodiscard]] const char* stage() const;
  void fail(const char* during);
  void finish();

  void link_connected(OutboundLink& link) override;
  void link_line(OutboundLink& link, Slice line) override;
  // Nothing to do: run() detects a closed link, and these links never receive an RDB payload.
  void link_failed(OutboundLink&, const std::string&) override {}
  void link_received(OutboundLink&) override {}
  void link_unwritable(OutboundLink&, const std::string&) override {}
  void link_full(OutboundLink&) override {}

  Core& core_;
  Poller* poller_;
  TransportSource* transports_ = nullptr;
  HostLookup lookup_;
  std::vector<Peer> idle_;  // least recently used first
  KeyMigration* migration_ = nullptr;
  Peer active_;
  Attempt attempt_;
  bool may_retry_ = false;
};

}  // namespace kvasir
