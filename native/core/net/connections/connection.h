// One client connection: a Client with a socket, its parser, and what it waits for.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/connections/connection_end.h"
#include "net/connections/connection_handle.h"
#include "net/connections/refused_keys.h"
#include "net/connections/saved_requests.h"
#include "net/poller.h"
#include "net/sockets/socket.h"
#include "resp/parser.h"
#include "state/clients/client.h"
#include "state/requests/transaction.h"

namespace kvasir {

class IoChannel;

// The most that is read from one connection in a turn of the event loop (reactor.h), apart from a big
// argument.
inline constexpr uint32_t kReadSize = 32 * 1024;
inline constexpr size_t kPendingReadSize = 16 * 1024;  // minimum read into a connection's own buffer
inline constexpr int kReplyIovecs = 128;               // ranges of output in one send

// Receives the events of connections. The Reactor routes each to the part that handles it.
class ConnectionHandler {
 public:
  virtual ~ConnectionHandler() = default;
  virtual void on_ready(Connection& c, Readiness ready) = 0;
  // See Client::output_added(), rerun() and unblocked().
  virtual void on_output(Connection& c) = 0;
  virtual void on_rerun(Connection& c) = 0;
  virtual void on_unblocked(Connection& c) = 0;
  // See ConnectionTable::close().
  virtual void on_close(Connection& c) = 0;
};

// The results of RequestParser's pending_size(), parsed_size(), held() and room().
struct ParserSizes {
  size_t pending = 0, parsed = 0, held = 0, room = 0;
};

class Connection final : public Client, public Pollable {
 public:
  // Stores the connection's id and a pointer to it in `slot`, which must be free.
  Connection(ConnectionHandler* handler, ConnectionSlot* slot, uint64_t id, Socket socket, ReplyArena* arena);

  void on_ready(Readiness ready) override;

  [[nodiscard]] const std::string& peer_address() const override;
  [[nodiscard]] std::string local_address() const override;
  [[nodiscard]] std::string peer_ip() const override;
  [[nodiscard]] std::string local_ip() const override;
  [[nodiscard]] bool peer_is_loopback() const override { return loopback; }
  [[nodiscard]] bool over_ipv6() const override;
  [[nodiscard]] bool over_tls() const override { return socket.transport() != nullptr && !in_process; }
  [[nodiscard]] size_t object_size() const override { return sizeof(Connection); }
  [[nodiscard]] int descriptor() const override { return socket.fd(); }
  [[nodiscard]] size_t query_size() const override {
    const ParserSizes sizes = parser_sizes();
    return sizes.pending - sizes.parsed + (turn_requests > 0 ? turn_bytes : 0) + buffered_bytes;
  }
  [[nodiscard]] size_t postponed_size() const override;
  [[nodiscard]] uint64_t unexecuted_bytes() const override;
  [[nodiscard]] size_t query_free() const override { return parser_sizes().room; }
  [[nodiscard]] bool wants_write() const override { return writing; }
  void output_added() override;
  void rerun() override;
  [[nodiscard]] const SavedRequest* blocked_in() const override {
    return saved.empty() ? nullptr : &saved.front();
  }
  void unblocked() override;

  [[nodiscard]] ParserSizes parser_sizes() const {
    if (parser_lent) return lent_parser_sizes;
    return {parser.pending_size(), parser.parsed_size(), parser.held(), parser.room()};
  }

  // Whether the peer's commands have already run on another server, so that they must not be refused.
  [[nodiscard]] bool is_replication_source() const { return flags.primary || flags.slot_import; }

  // The part of used_memory that holds requests which have not run. `buffered` is outside used_memory.
  [[nodiscard]] size_t waiting_input() const {
    return saved.bytes() + parser_sizes().held + (transaction == nullptr ? 0 : transaction->bytes);
  }
  // Whether it waits for a pause, of the server or of its slot.
  [[nodiscard]] bool is_paused() const {
    return delay.reason == Delay::kPause || delay.reason == Delay::kHandover;
  }

  // Either end of a replication or slot migration link.
  [[nodiscard]] bool is_replication_link() const {
    return is_replication_source() || flags.replica || flags.slot_export;
  }
  [[nodiscard]] bool needs_authentication(bool auth_required) const {
    return auth_required && !flags.authenticated;
  }

  // After this many consecutive requests with the same Shape (resp/parser.h), the next is expected to have it
  // too.
  static constexpr uint8_t kShapeRepeats = 2;
  // See RequestReader::read_shaped().
  [[nodiscard]] bool predicts_shape() const { return shape_seen >= kShapeRepeats && shape_holdoff == 0; }
  // Whether input may be waiting in `buffered` or inside the TLS transport. The poller does not report such
  // input.
  [[nodiscard]] bool may_have_buffered_input() const {
    return !buffered.empty() || socket.transport() != nullptr;
  }
  [[nodiscard]] bool has_delayed_input() const { return has_backlog || !buffered.empty(); }
  // Whether the peer has sent anything that is not yet a request of this turn.
  [[nodiscard]] bool has_more_input() const {
    return unread || has_unparsed || has_delayed_input() || parser_lent || parser.has_pending();
  }
  // Whether the end of the input is known, even if it has not been read.
  [[nodiscard]] bool is_ending() const {
    return end.is_eof_known() || end.is_half_closed() || (!socket_lent && socket.ended());
  }
  void add_buffered(Slice bytes);
  // Moves at most `room` bytes from `buffered` to `to` and returns their number.
  size_t take_buffered(char* to, size_t room);

  ConnectionSlot& slot;
  const ConnectionHandle handle;
  Socket socket;
  Poller::Handle poll_handle = nullptr;
  RequestParser parser;
  const Command* last_parsed = nullptr;  // lookup hint for the next request
  SavedRequests saved;
  // Set if the first saved request had been blocked before it was postponed.
  std::optional<ResumedWait> postponed_wait;
  std::unique_ptr<RefusedKeys> refused_keys;  // nullptr: none
  // Input received by ReadAhead or an outbound link, to be parsed before the socket is read again. The first
  // buffered_at bytes of the first piece are consumed.
  std::deque<std::string> buffered;
  size_t buffered_at = 0, buffered_bytes = 0;
  bool loopback = false;            // counts as local, as a peer on loopback or a Unix socket does
  bool from_failover_port = false;  // see net/routing/router.h
  bool awaits_header = false;       // see Router::take_header()
  bool in_process = false;          // has no descriptor: see net/direct/direct_clients.h
  bool writing = false;             // waits for the socket to become writable
  bool flush_queued = false;        // see ReplyWriter::queue_flush()
  bool closing = false;             // see ConnectionTable::close()
  bool dismissed = false;           // see dismissals.h
  bool has_unparsed = false;        // unparsed input is left for later in this turn
  bool touched = false;             // see ConnectionTable::touch()
  // Set from the time that a request blocks or is postponed until all saved requests have run.
  bool suspended = false;
  ConnectionEnd end;
  bool in_ended_connections = false;  // see EndedConnections::add()
  bool must_read_on_resume = false;   // ReadAhead left input or EOF, which the poller will not report again
  bool retry_write = false;           // see ReplyWriter::on_writable()
  bool handshaking = false;           // TLS
  bool unread = false;                // see SocketEvents::mark_unread()
  bool awaits_read_share = false;     // see ReadShares
  bool throttled = false;             // see SocketEvents::throttle()
  bool has_backlog = false;           // the socket may still hold input that a throttle has delayed
  bool read_was_delayed = false;      // the server has delayed the last read's requests, so they get no BUSY
  bool expects_big = false;           // the last request had an argument with a buffer of its own
  Shape shape;                        // of the last request with a long last argument
  uint8_t shape_seen = 0;             // consecutive requests with that shape
  uint8_t shape_holdoff = 0;          // reads left without shape prediction, after a misprediction
  uint64_t read_turn = 0;             // the turn of the last read
  uint32_t turn_bytes = 0;            // size of the last read
  uint32_t turn_requests = 0;         // requests of the last read that have not run

  // See net/threads/io_threads.h. The main thread must not use a socket or parser that is lent to an I/O
  // thread.
  std::shared_ptr<IoChannel> channel;  // set while the socket or the parser is lent
  bool socket_lent = false, parser_lent = false;
  uint8_t lendable_turns = 0;    // see IoThreads::place()
  uint16_t load_stamp = 0;       // see IoLoad::count_turn()
  uint16_t placed_commands = 0;  // the low bits of `commands` at the last IoThreads::place()
  ParserSizes lent_parser_sizes;

 private:
  ConnectionHandler* handler_;
  mutable std::string peer_, local_;  // cached: they never change, and a lookup is a system call
  mutable int8_t ipv6_ = -1;          // -1: not looked up yet
};

}  // namespace kvasir
