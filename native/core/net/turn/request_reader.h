// The receive phase of a turn: reads sockets and parses their input into a queue of requests. Most reads go
// to an arena, where the arguments stay until the turn ends. An incomplete request moves to its connection's
// parser.
#pragma once

#include <algorithm>
#include <vector>

#include "engine/dispatcher.h"
#include "engine/replication/held_replies.h"
#include "net/connections/connection_table.h"
#include "net/threads/io_threads.h"
#include "net/turn/input_arena.h"
#include "net/turn/read_ahead.h"
#include "net/turn/read_shares.h"
#include "net/turn/turn_stats.h"
#include "state/core.h"

namespace kvasir {

class AofWriter;

struct QueuedRequest {
  explicit QueuedRequest(const Connection& c) : connection(c.handle), db(c.db) {}
  ConnectionHandle connection;
  Pending pending;
  int db;  // the client's database when the request was read; only for prefetching
  // kResume: the entry has no request of its own, and runs the next request that the connection has saved.
  // Only such entries may stay in the queue when the turn's arenas are reset.
  enum class State : uint8_t { kRequest, kResume, kProtocolError, kDone } state = State::kRequest;
  bool from_io_thread = false;  // the arguments are in another CPU's cache
  bool has_waited_for_disk = false;
};

class RequestReader {
 public:
  struct Parts {
    Core& core;
    const AofWriter& aof;
    Dispatcher& dispatcher;
    HeldReplies& held;
  };

  RequestReader(const Parts& parts, const TurnState* turn, TurnStats* stats, SocketEvents* events,
                IoThreads* io_threads, ConnectionTable* connections, ReadAhead* read_ahead)
      : parts_(parts),
        turn_(*turn),
        stats_(*stats),
        events_(*events),
        io_threads_(*io_threads),
        connections_(*connections),
        read_ahead_(*read_ahead),
        shares_(turn) {}

  void on_readable(Connection& c, bool ended);
  // Reads the connections in SocketEvents::unread(), and queues what the I/O threads have parsed.
  void receive();
  // Reads a connection once more in this turn, and returns whether it had input. All its requests must have
  // run, and its parser must have been compacted.
  bool read_again(Connection& c);
  // Parses the input that the connection's parser holds.
  void parse_rest(Connection& c);
  // Removes the connection's first saved request and prepares it for execution.
  Pending take_saved(Connection& c);
  void queue_resume(Connection& c) { queue_.emplace_back(c).state = QueuedRequest::State::kResume; }

  [[nodiscard]] bool has_requests() const { return !queue_.empty(); }
  // Whether connections wait for their database's share of a later turn.
  [[nodiscard]] bool has_waiting_input() const { return shares_.has_waiting(); }
  // Whether a queued request refers to the input of its connection or of the turn.
  [[nodiscard]] bool has_read_requests() const {
    return std::ranges::any_of(
        queue_, [](const QueuedRequest& item) { return item.state != QueuedRequest::State::kResume; });
  }
  void requeue(const QueuedRequest& item) { queue_.push_back(item); }
  void swap_queue(std::vector<QueuedRequest>* other) { queue_.swap(*other); }

  // Frees the parsers' consumed input, except that of `busy`, whose command is still running, and of
  // connections whose requests wait for that command.
  void compact_parsers(const Connection* busy = nullptr);
  // Frees the memory of all requests of the turn.
  void reset();
  struct Mark {
    InputArena::Mark input;
    ArgArena::Mark args;
  };
  [[nodiscard]] Mark mark() const { return {input_.mark(), args_.mark()}; }
  // Frees the memory of the requests read since the mark.
  void rewind(const Mark& mark);
  void trim() { input_.trim(); }

 private:
  [[nodiscard]] bool has_shares() const;
  [[nodiscard]] bool needs_share(const Connection& c) const;
  void read(Connection& c);
  void read_in_share(Connection& c);
  void read_now(Connection& c);
  void begin_read(Connection& c);
  void queue_parsed(Connection& c, const IoChannel::Input& input);
  void read_buffered(Connection& c);
  void read_pending(Connection& c, size_t last_read);
  void read_shaped(Connection& c);
  void read_big(Connection& c);
  bool handle_read_result(Connection& c, ssize_t n, size_t asked);
  static void record_shape(Connection& c, const Request& r);
  void parse(Connection& c, const char* p, const char* end);
  void handle_eof(Connection& c);
  bool enforce_input_limit(Connection& c) { return connections_.enforce_input_limit(c); }

  const Parts parts_;
  const TurnState& turn_;
  TurnStats& stats_;
  SocketEvents& events_;
  IoThreads& io_threads_;
  ConnectionTable& connections_;
  ReadAhead& read_ahead_;
  ReadShares shares_;
  InputArena input_;
  ArgArena args_;
  std::vector<QueuedRequest> queue_;
  std::vector<ConnectionHandle> compacting_;
};

}  // namespace kvasir
