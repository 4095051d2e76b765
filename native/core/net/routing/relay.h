// Passes the bytes of one client to another server, and that server's bytes back, without reading them. For a
// database's port, that server must first accept the header (relay_header.h).
#pragma once

#include <deque>
#include <span>
#include <string>
#include <vector>

#include "net/poller.h"
#include "net/routing/source_ports.h"
#include "net/routing/unread_client.h"

namespace kvasir {

struct RelayRoute {
  std::string address;  // numeric
  std::string source;   // the local address to bind; "" for any
};

struct RelayDestination {
  std::vector<RelayRoute> routes;  // tried in order
  int port = 0;
  int64_t keepalive_s = 0;
  // Once the server has reset its connection, a client that takes no reply for so long is closed; 0: never.
  int64_t timeout_s = 0;
  // Descriptors from this one on are kept for other uses.
  int64_t first_spare_descriptor = INT64_MAX;
};

class Relay {
 public:
  // The most that is read at once. A side is not read while the other has unsent bytes, so a relay holds at
  // most this much in each direction.
  static constexpr size_t kReadBytes = 32 * 1024;

  // The relay appends itself to `ready` when it has work, at most once until the next step().
  Relay(Poller* poller, std::deque<Relay*>* ready, SourcePorts* ports, UnreadClient client,
        RelayDestination destination);
  ~Relay();
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  // Moves a bounded number of bytes through `buffer`. Returns false if the relay has ended, and is then not
  // in `ready`.
  [[nodiscard]] bool step(std::span<char, kReadBytes> buffer);
  // Until it has, nothing is read from the client.
  [[nodiscard]] bool has_connected() const { return phase_ >= Phase::kBothWays; }
  [[nodiscard]] RoutedPort port() const { return port_; }
  // Why the last attempt to connect could not begin, if this host was the cause.
  enum class Shortage : uint8_t { kNone, kSourcePort, kDescriptor };
  [[nodiscard]] Shortage shortage() const { return shortage_; }
  // Call after the relays have not run for `stall_ms`. A client that has timed out meanwhile may have gone on
  // through another node, and its unread requests would undo what it has written there. So the relay then
  // ends without them. A client that has closed too soon to have timed out is taken to want them run.
  void abandon_if_given_up(uint64_t stall_ms);
  [[nodiscard]] bool is_abandoned() const { return is_abandoned_; }
  // Ends a relay that has not connected.
  UnreadClient take_client();

  // A connected relay ends without losing a reply in three steps; see Relays::dismiss().
  // 1. No further request is passed on, unless the client has closed and so cannot learn of that.
  void stop_requests();
  // 2. The server finds EOF. It ends a blocking command, sends its last replies, and closes.
  void half_close();
  // 3. Called at intervals. `kReplying`: replies have moved since the last call, or are on their way.
  enum class Progress : uint8_t { kSilent, kReplying, kDone };
  Progress poll_progress();

 private:
  // The poller is edge-triggered, so a side remembers the events that it has not acted on.
  class Side final : public Pollable {
   public:
    explicit Side(Relay* relay) : relay_(*relay) {}
    ~Side() override { release(); }
    Side(const Side&) = delete;
    Side& operator=(const Side&) = delete;

    bool open(Socket opened);
    // Returns the socket, of which no further event is reported.
    Socket release();
    void on_ready(Readiness ready) override;
    void await_writable();

    Socket socket;
    std::string unsent;  // for this side's peer
    bool readable = false, writable = false, hung_up = false;

   private:
    Relay& relay_;
    Poller::Handle handle_ = nullptr;
    bool watches_writes_ = false;
  };

  enum class Phase : uint8_t {
    kNew,
    kConnecting,
    kAwaitingAcceptance,  // of the header
    kBothWays,
    kRepliesOnly,  // the client's input has ended, or is not passed on any more
    kDelivering,   // the server has closed, and the client's host has yet to acknowledge the last replies
  };
  enum class Moved : uint8_t { kSome, kEof, kReadFailed, kWriteFailed };

  bool connect_next();
  bool finish_connecting();
  bool read_acceptance();
  bool move_requests(std::span<char> buffer);
  bool move_replies(std::span<char> buffer);
  static Moved move(Side& from, Side& to, std::span<char> buffer);
  static bool can_move(const Side& from, const Side& to);
  [[nodiscard]] bool has_work() const;
  void enqueue();

  Poller& poller_;
  std::deque<Relay*>& ready_;
  SourcePorts& ports_;
  int source_port_ = 0;  // once connected
  RelayDestination destination_;
  size_t next_route_ = 0;
  const RoutedPort port_;
  const bool is_client_loopback_;
  const uint64_t deadline_us_;
  Side client_{this}, server_{this};
  Phase phase_ = Phase::kNew;
  bool is_abandoned_ = false;  // the client's unread requests must not run
  bool has_read_client_ = false;
  bool has_stopped_requests_ = false;
  bool has_moved_replies_ = false;  // since poll_progress()
  Shortage shortage_ = Shortage::kNone;
  bool queued_ = false;
};

}  // namespace kvasir
