// The reactor composes a server's network layer and orders the phases of each turn of the event loop:
//
//   receive (RequestReader) -> execute (RequestRunner) -> persist (AOF or journal) -> reply (ReplyWriter)
//
// When replies pile up, as in a pipeline of large values, the last two phases also run between commands,
// while the replies are in cache and before their memory grows. The memory for input, arguments and replies
// is reused by every turn, so it stays warm.
#pragma once

#include <cstdint>

#include "engine/engine.h"
#include "net/connections/client_cron.h"
#include "net/connections/dismissals.h"
#include "net/connections/ended_drain.h"
#include "net/connections/listeners.h"
#include "net/outbound/migrate_links.h"
#include "net/outbound/outbound_links.h"
#include "net/replication/primary_share.h"
#include "net/routing/router.h"
#include "net/turn/fsync_group.h"
#include "net/turn/journal_waker.h"
#include "net/turn/request_runner.h"

namespace kvasir {

class Reactor final : private ConnectionHandler {
 public:
  Reactor(Engine* engine, Poller* poller);
  ~Reactor() override;
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;

  // Sets the source of TLS transports, which must outlive the reactor.
  void secure(TransportSource* transports) {
    connections_.secure(transports);
    migrate_links_.secure(transports);
  }

  // For a process that may end without a shutdown: an AOF write no longer waits for a running fsync.
  void force_aof_writes() { forces_aof_writes_ = true; }

  // Emits one BatchEndedEvent before the next replies are sent.
  void report_batch_end() { reports_batch_end_ = true; }

  // To be called before the journal takes writes.
  void watch_journal() { journal_waker_.start(); }
  // To be called once the engine has a tier. Throws std::system_error.
  void start_cold_reads();

  // Called after the poller has reported all ready sockets. No reply is sent before the writes that it
  // acknowledges are as durable as appendfsync requires.
  void turn();
  // Called from a long command: reads and answers the other clients, usually with the error in Core::busy.
  void serve_while_busy();
  // Called when that command ends.
  void end_busy() { connections_.end_busy(); }
  // Runs the periodic work as soon as no request is in progress, and then `hz` times a second after a turn.
  // An idle server wakes for it only once a second.
  void cron(int64_t hz);

  // Stops accepting, reading and executing after the running request, because the server is about to end and
  // further writes would be lost. Background work stops too, so the data stay as they are. Pending replies
  // are still sent.
  void halt();
  // halt(), and closes every connection without sending its pending replies, as a crash would.
  void drop_connections();
  // Closes everything after one last attempt to send pending replies.
  void shutdown();

  Poller& poller() { return *poller_; }
  Listeners& listeners() { return listeners_; }
  ConnectionTable& connections() { return connections_; }
  Dismissals& dismissals() { return dismissals_; }
  Router& router() { return router_; }
  ReplyWriter& writer() { return writer_; }
  ReplicaFeed& replica_feed() { return replica_feed_; }
  OutboundLinks& links() { return links_; }
  [[nodiscard]] const MigrateLinks& migrate_links() const { return migrate_links_; }
  IoThreads& io_threads() { return io_threads_; }

 private:
  // Orders the same phases for a synchronous request.
  friend class DirectClients;

  void collect_handshakes();
  void resume_waiting_clients();
  void catch_up_with_primary();
  void fill_fsync_group(uint64_t turn_began_us);
  bool commit();
  void end_batch();
  bool persist();
  void deliver();
  void send_replies();
  void run_router(uint64_t turn_began_us);
  void release_turn_memory();
  void finish_turn();
  [[nodiscard]] bool cron_due() const;
  void run_cron();
  [[nodiscard]] bool is_still_idle() const;
  [[nodiscard]] bool has_periodic_work() const;
  void update_sleep(uint64_t now_us);
  void wake_for_deadlines();

  // ConnectionHandler
  void on_ready(Connection& c, Readiness ready) override;
  void on_output(Connection& c) override;
  void on_rerun(Connection& c) override { runner_.rerun(c); }
  void on_unblocked(Connection& c) override { runner_.unblocked(c); }
  void on_close(Connection& c) override;

  Engine* engine_;
  Poller* poller_;
  TurnState turn_;
  ReplyArena replies_;
  TurnStats stats_{&engine_->core};
  SocketEvents events_{poller_};
  IoThreads io_threads_{&engine_->core, &engine_->held, poller_, &events_};
  ConnectionTable connections_{engine_, poller_, &turn_, &events_, &replies_, this};
  Dismissals dismissals_{&engine_->core, &engine_->held, poller_, &connections_, &io_threads_};
  Router router_{&engine_->core, poller_, &connections_, &dismissals_};
  Listeners listeners_{&engine_->core, poller_, &connections_, &router_};
  OutboundLinks links_{&engine_->core, poller_, &connections_};
  MigrateLinks migrate_links_{&engine_->core, poller_};
  ReplicaFeed replica_feed_{
      {engine_->client_limits, engine_->core, engine_->stream}, poller_, &connections_, &writer_};
  ReplyWriter writer_{{engine_->client_limits, engine_->core, engine_->held, engine_->stream},
                      poller_,
                      &turn_,
                      &events_,
                      &io_threads_,
                      &connections_,
                      &replica_feed_};
  ReadAhead read_ahead_{&engine_->core, &stats_, &events_, &connections_};
  RequestReader reader_{{engine_->core, engine_->aof, engine_->dispatcher, engine_->held},
                        &turn_,
                        &stats_,
                        &events_,
                        &io_threads_,
                        &connections_,
                        &read_ahead_};
  RequestRunner runner_{{engine_->client_limits, engine_->core, engine_->dispatcher, engine_->held,
                         engine_->prefetch, engine_->stats},
                        poller_,
                        &turn_,
                        &events_,
                        &io_threads_,
                        &connections_,
                        &reader_,
                        &read_ahead_,
                        &writer_,
                        &replica_feed_};
  EndedDrain ended_drain_{{engine_->admission, engine_->core, engine_->sliced, engine_->stats},
                          &connections_,
                          &reader_,
                          &read_ahead_,
                          &runner_};
  ClientCron client_cron_{{engine_->client_limits, engine_->core}, &connections_, &io_threads_};
  PrimaryShare primary_share_;
  FsyncGroup fsync_group_;
  JournalWaker journal_waker_{&engine_->journal, poller_};
  std::unique_ptr<ColdReads> cold_reads_;
  bool forces_aof_writes_ = false;
  bool reports_batch_end_ = false;

  int64_t cron_hz_ = 0;                            // 0: the cron has not started
  uint64_t next_cron_us_ = 0;                      // mono_us()
  bool cron_timer_set_ = false;                    // the poller's timer is set for next_cron_us_
  bool asleep_ = false;                            // the timer is set for a second later
  uint64_t seen_commands_ = 0, seen_changes_ = 0;  // at the last cron
  uint64_t active_us_ = 0;                         // when a cron last saw activity
  int64_t trimmed_s_ = 0;                          // the second in which buffers were last trimmed
};

}  // namespace kvasir
