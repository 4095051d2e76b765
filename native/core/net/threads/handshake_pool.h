// Runs the TLS handshakes of accepted connections on threads of their own, because a handshake costs as much
// as a thousand requests.
//
// The main thread goes on watching the socket. Whenever input arrives it queues a step, which takes the
// handshake as far as that input allows. A peer that stalls therefore occupies no thread. During a step the
// pool owns the transport, and the socket has a placeholder that neither reads nor writes.
#pragma once

#include <condition_variable>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <vector>

#include "base/memory/memory_account.h"
#include "net/connections/connection.h"
#include "net/threads/mailbox.h"
#include "state/core.h"

namespace kvasir {

class HandshakePool final : private Pollable {
 public:
  HandshakePool(Core* core, Poller* poller) : core_(*core), poller_(poller) {}
  // Waits for the running steps. Requires that every handshake has ended or was cancelled.
  ~HandshakePool() override;
  HandshakePool(const HandshakePool&) = delete;
  HandshakePool& operator=(const HandshakePool&) = delete;

  // Queues a step. If one is already in flight, the new step is queued when that one ends.
  void advance(Connection& c);
  // Called when the connection closes. Does not wait: a running step keeps the socket, shut down, until it
  // ends.
  void cancel(Connection& c);

  // Whether collect() may have work.
  [[nodiscard]] bool has_steps() const { return steps_in_flight_ > 0; }
  // Calls `stepped` for each connection whose step has ended. The connection has its transport back by then.
  void collect(const std::function<void(Connection&, Transport::Handshake)>& stepped);

  // True if so many handshakes await their first step that new connections should stay in the listen backlog,
  // where they use none of our memory and do not delay the handshakes in progress.
  [[nodiscard]] bool backlogged() const { return first_steps_ >= kMaxFirstSteps; }
  [[nodiscard]] bool has_room() const { return first_steps_ <= kMaxFirstSteps / 2; }

 private:
  static constexpr size_t kMaxFirstSteps = 64;

  // One handshake, from its first input to its end.
  struct Job {
    explicit Job(const Connection& c) : id(c.id), connection(c.handle) {}
    const uint64_t id;
    const ConnectionHandle connection;
    Socket orphan;  // the socket of a connection that closed during its step
    bool in_flight = false, first_step = true;
    bool more_input = false;  // arrived since the step was queued
    // Guarded by mutex_.
    bool queued = false;
    std::list<Job*>::iterator position;
    // Used by the thread that runs the step.
    std::unique_ptr<Transport> transport;
    Transport::Handshake result = Transport::Handshake::kGoesOn;
  };

  // Does nothing: the event only starts a turn, which calls collect().
  void on_ready(Readiness /*ready*/) override {}
  void begin_step(Job& job, Connection& c);
  void end_step(Job& job);
  void add_thread();
  void run(MemoryAccount& account);

  Core& core_;
  Poller* poller_;
  std::unordered_map<uint64_t, Job> jobs_;  // by client id
  size_t steps_in_flight_ = 0, first_steps_ = 0;
  std::vector<Job*> ended_inline_;        // steps run on the main thread because the pool has no thread
  std::unique_ptr<Mailbox<Job*>> ended_;  // created with the first thread
  Poller::Handle ended_handle_ = nullptr;
  size_t max_threads_ = 0;  // 0: not determined yet
  bool logged_failure_ = false;
  std::vector<std::thread> threads_;

  std::mutex mutex_;
  std::condition_variable wake_;
  std::list<Job*> queue_;
  bool stopping_ = false;
};

}  // namespace kvasir
