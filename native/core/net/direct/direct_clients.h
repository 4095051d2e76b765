// The two clients of an application that shares the server's thread. See docs/internals/direct-path.md.
//
// The piped client serves call(). It is an ordinary connection whose socket is a Pipe. The synchronous client
// serves callSync(): each of its requests is a short turn of its own, in which no other client's command
// starts.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "net/direct/pipe.h"
#include "net/reactor.h"

namespace kvasir {

class DirectClients {
 public:
  // The end of a synchronous request.
  struct Outcome {
    enum class Kind : uint8_t {
      kReplied,
      kHalted,       // the server is ending
      kDelayed,      // it has not run, because it would have to wait for `delay`
      kUncommitted,  // durable replication would hold its reply; it has not run, or has only read
      kUnsupported,  // it cannot be synchronous
      kClosed,       // the client was closed; the request may have run
    };
    Kind kind;
    Delay delay = Delay::kNone;
    const Output* reply = nullptr;  // with kReplied, until the Turn ends
  };

  // The turn of one synchronous request. Its destructor ends the turn, and discards the reply.
  class [[nodiscard]] Turn {
   public:
    ~Turn() { clients_.end_request(); }
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

    [[nodiscard]] const Outcome& outcome() const { return outcome_; }

   private:
    friend DirectClients;
    Turn(DirectClients* clients, const Request& request)
        : clients_(*clients), outcome_(clients->run_request(request)) {}

    DirectClients& clients_;
    const Outcome outcome_;
  };

  explicit DirectClients(Reactor* reactor) : reactor_(*reactor), engine_(*reactor->engine_) {}

  // Replaces the piped client with a new one.
  std::shared_ptr<Pipe> open_pipe();
  [[nodiscard]] bool is_open(const Pipe& pipe) const { return pipe_.get() == &pipe && piped() != nullptr; }
  // Has the next turn read the open pipe. May be called at any time.
  void on_piped_requests();
  // True once after the pipe has received replies, or its connection has closed.
  bool take_news() { return pipe_ != nullptr && std::exchange(pipe_->has_news, false); }
  // Precedes every turn.
  void before_turn();
  // Closes both clients, and forgets the database. No turn may be running.
  void close();

  // Runs a request of the synchronous client and commits it. No turn may be running.
  Turn run(const Request& request) { return {this, request}; }

 private:
  Outcome run_request(const Request& request);
  void end_request();
  [[nodiscard]] Connection* piped() const { return piped_ ? piped_->get() : nullptr; }
  Connection& synchronous();
  Outcome execute(Connection& c, const Request& request);
  Outcome commit(Connection& c);
  void run_piped_requests(Connection& c);
  bool end_suspension(Connection& c);
  bool work_off(Delay delay, Connection& c);
  void update_clock();
  void run_upkeep();

  Reactor& reactor_;
  Engine& engine_;
  std::shared_ptr<Pipe> pipe_;
  std::optional<ConnectionHandle> piped_, synchronous_;
  int synchronous_db_ = 0;         // for the client that replaces a killed one
  Connection* running_ = nullptr;  // from run_request() to end_request(); it may be closing
  bool has_new_requests_ = false;  // in the pipe, since the last turn
  // A piped request has had to wait, so those behind it must not run before the next turn.
  bool is_pipe_stalled_ = false;
  uint64_t upkeep_due_us_ = 0;
  // The last update_clock() that read the system's clocks: its ticks(), and its Core::mono_us.
  uint64_t clock_ticks_ = 0, clock_us_ = 0;
};

}  // namespace kvasir
