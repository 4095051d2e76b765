// The execute phase of a turn: runs the queued requests in order, and saves those of blocked and postponed
// clients until they can continue.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "engine/dispatcher.h"
#include "engine/memory/client_limits.h"
#include "engine/replication/held_replies.h"
#include "engine/request_prefetch.h"
#include "engine/stats/command_stats.h"
#include "net/turn/reply_writer.h"
#include "net/turn/request_reader.h"
#include "state/core.h"

namespace kvasir {

class ColdReads;

class RequestRunner {
 public:
  struct Parts {
    ClientLimits& client_limits;
    Core& core;
    Dispatcher& dispatcher;
    HeldReplies& held;
    RequestPrefetch& prefetch;
    CommandStats& stats;
  };

  RequestRunner(const Parts& parts, Poller* poller, const TurnState* turn, SocketEvents* events,
                IoThreads* io_threads, ConnectionTable* connections, RequestReader* reader,
                ReadAhead* read_ahead, ReplyWriter* writer, ReplicaFeed* replica_feed)
      : parts_(parts),
        poller_(poller),
        turn_(*turn),
        events_(*events),
        io_threads_(*io_threads),
        connections_(*connections),
        reader_(*reader),
        read_ahead_(*read_ahead),
        writer_(*writer),
        replica_feed_(*replica_feed) {}

  // Runs requests until the reader has none. Calls `deliver` between two requests when ReplyArena::crowded()
  // says that the replies should be sent.
  void run_queued(const ReplyArena& replies, const std::function<void()>& deliver);
  // During a long command of `busy`: runs the other clients' requests that are queued behind that command.
  void run_remaining_except(const Connection* busy);
  // During a long command: runs the reader's requests and leaves the interrupted batch alone.
  void run_queued_while_busy();

  // Runs the reader's requests, which must all be those of `c`. The clients that they unblock go to `others`.
  void run_queued_of(const Connection& c, std::vector<QueuedRequest>* others);
  // Runs a request of a client that cannot block. If admission delays it, returns the reason and keeps
  // nothing.
  Delay run_unless_delayed(Connection& c, Pending& p);

  // Requests that wait while EndedDrain runs. run_remaining_except() includes them.
  std::vector<QueuedRequest>& set_aside() { return set_aside_; }

  // Whether the client's requests of this batch, from `call` on, include a write to a key that an earlier one
  // uses. Such a packet must not be suspended, or other clients' writes could come between the two.
  [[nodiscard]] bool has_dependent_write(const Call& call) const;

  // Runs a blocked client's request again.
  void rerun(Connection& c);
  // Resumes a blocked client whose request has been answered.
  void unblocked(Connection& c);
  void resume_postponed();
  // Lets a suspended client go on with its first saved request.
  void resume(Connection& c);
  // Saves all requests of the connection, and suspends it until resume_after_disk().
  void await_disk(Connection& c, std::span<QueuedRequest> requests);
  // Queues them again together, so that no other request comes between them. To be called in a turn.
  void resume_after_disk(Connection& c);

  ColdReads* cold_reads = nullptr;  // with a tier

 private:
  void run_batches(const ReplyArena& replies, const std::function<void()>& deliver);
  void prefetch_buckets(std::span<const QueuedRequest> items);
  void prefetch_entries(std::span<const QueuedRequest> items);
  [[gnu::noinline]] bool prefetch_values(std::span<QueuedRequest> items);
  [[gnu::noinline]] void prefetch_bytes(const QueuedRequest& item, const ReplyArena& replies);
  void prefetch_reply_room(const ReplyArena& replies);
  void run_alone(QueuedRequest& item);
  [[gnu::always_inline]] inline void run(QueuedRequest& item, DispatchBatch* decisions);
  [[gnu::always_inline]] inline bool begin_request(Connection& c, Pending& p);
  [[gnu::always_inline]] inline void execute(Connection& c, Pending& p, DispatchBatch* decisions);
  void run_resumed(Connection& c);
  bool run_saved(Connection& c);
  [[nodiscard]] size_t count_inseparable(Connection& c) const;
  [[nodiscard]] bool others_fill_held_replies(const Connection& c) const;
  bool reject_if_half_closed(Connection& c, Pending& p);
  template <bool kPlain = false>
  [[gnu::always_inline]] inline void finish_request(Connection& c, Pending& p);
  void report_protocol_error(Connection& c);
  void suspend(Connection& c, Pending& p, Executed how);
  void begin_suspension(Connection& c);
  void end_suspension(Connection& c);

  const Parts parts_;
  Poller* poller_;
  const TurnState& turn_;
  SocketEvents& events_;
  IoThreads& io_threads_;
  ConnectionTable& connections_;
  RequestReader& reader_;
  ReadAhead& read_ahead_;
  ReplyWriter& writer_;
  ReplicaFeed& replica_feed_;
  std::vector<QueuedRequest> running_, set_aside_;
  const QueuedRequest* running_item_ = nullptr;  // in running_
  const Connection* inseparable_ = nullptr;      // its running saved request has a dependent write behind it
  uintptr_t prefetched_room_ = 0;                // where prefetch_reply_room() has stopped
  bool had_long_replies_ = false;                // in the last batch
  std::vector<ConnectionHandle> postponed_;
};

}  // namespace kvasir
