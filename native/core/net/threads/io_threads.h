// The pool of I/O threads (io-threads), as the main thread sees it.
//
// Under load, the main thread lends each busy connection to an I/O thread, which from then on waits for its
// socket, reads, decrypts, parses, looks up commands, hashes keys, encrypts and writes, while the main thread
// executes the requests of other connections.
//
//   I/O thread    read, parse ──► reports            tasks ──► write, read, parse ──►
//   main thread                   └─► execute, persist ─┘
//
// I/O threads handle only that cycle. For anything else, such as a blocked client, a full socket, EOF or
// replication, the main thread recalls the connection and serves it as it does without threads.
// The main thread's poller still reports the end of a lent connection, so that the requests which a client
// has abandoned run before those of its next connection.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "engine/replication/held_replies.h"
#include "net/connections/socket_events.h"
#include "net/threads/io_load.h"
#include "net/threads/io_thread.h"
#include "state/core.h"

namespace kvasir {

class IoThreads final : private Pollable {
 public:
  IoThreads(Core* core, const HeldReplies* held, Poller* poller, SocketEvents* events);
  // Requires that no connection is lent.
  ~IoThreads() override;
  IoThreads(const IoThreads&) = delete;
  IoThreads& operator=(const IoThreads&) = delete;

  // Starts or stops threads according to the io-threads setting. Called before a turn receives.
  void apply_settings();
  void cron();
  // Includes the main thread.
  [[nodiscard]] size_t size() const { return threads_.size() + 1; }
  // Whether connections are being lent.
  [[nodiscard]] bool active() const { return lending() != IoLoad::Lending::kNone; }
  [[nodiscard]] bool lends_all() const { return lending() == IoLoad::Lending::kAll; }
  // Threads are numbered from 1.
  [[nodiscard]] uint64_t active_us(size_t thread) const { return counters_[thread - 1].active_us.load(); }

  // Lends or recalls a connection that had traffic in this turn. Its requests must have run.
  void place(Connection& c);
  // Gives the socket back to the main thread at once. Requests that are already parsed arrive through
  // collect(), and the connection must not be read until then: see Connection::channel.
  void recall(Connection& c) {
    if (c.socket_lent) take_back(c);
  }
  void recall_all();
  // Called when the connection closes.
  void forget(Connection& c);

  // Takes what the threads have reported, for the next collect(). Returns false if there is nothing.
  bool take_reports();
  // Passes each connection's parsed input to `receive`. The input stays valid until resume_reading(). If
  // `admit` returns false, the input is kept for take_deferred_input().
  void collect(const std::function<bool(Connection&)>& admit,
               const std::function<void(Connection&, const IoChannel::Input&)>& receive);
  // Returns nullptr if the connection has none.
  const IoChannel::Input* take_deferred_input(Connection& c);
  // Recalls a connection that has a channel, and collects its parsed input without waiting for the thread's
  // report. Returns nullptr if there is none.
  const IoChannel::Input* recall_with_input(Connection& c);
  // Called when the collected requests have run and the parsers are compacted.
  void resume_reading();
  // Hands the output to the connection's thread, or leaves it queued until the thread has sent the previous
  // output. Returns false if the caller has to send it.
  bool send(Connection& c);
  // Between these calls, send() may leave output in `replies` instead of copying it. The arena must be reset
  // next.
  void begin_replies(ReplyArena* replies) {
    if (active()) arenas_.begin(replies, core_.settings.maxmemory);
  }
  void end_replies() { arenas_.end(); }
  // Starts the work that the methods above have queued.
  void submit();

 private:
  // Does nothing: the event only starts a turn, which calls collect().
  void on_ready(Readiness /*ready*/) override {}
  void start(size_t count);
  [[nodiscard]] IoLoad::Lending lending() const {
    if (threads_.empty()) return IoLoad::Lending::kNone;
    return core_.settings.io_threads_always_active ? IoLoad::Lending::kAll : load_.lending();
  }
  [[nodiscard]] bool may_lend(const Connection& c) const;
  void lend(Connection& c);
  void take_back(Connection& c);
  const IoChannel::Input& take_input(Connection& c, std::shared_ptr<IoChannel> channel);
  Output& detach(Connection& c);

  IoSettings settings_;
  Core& core_;
  const HeldReplies& held_;
  Poller* poller_;
  SocketEvents& events_;
  IoLoad load_;
  IoArenas arenas_;
  size_t configured_ = 0;                       // the setting last applied; starting may have failed
  std::unique_ptr<Mailbox<IoReport>> mailbox_;  // created with the first thread
  Poller::Handle mailbox_handle_ = nullptr;
  IoReports reports_;
  std::vector<std::shared_ptr<IoChannel>> collected_;
  std::deque<IoThreadCounters> counters_;
  std::vector<std::unique_ptr<IoThread>> threads_;
};

}  // namespace kvasir
