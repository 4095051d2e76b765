// Makes the first read or write of many connections at once: on the I/O threads, which also do the TLS work,
// or in one io_uring submission. The caller handles the results on the loop's thread, in the usual order.
#pragma once

#include <memory>
#include <vector>

#include "net/input_arena.h"
#include "net/io_threads.h"
#include "net/socket_events.h"
#include "net/turn_state.h"

namespace kvasir {

class BatchIo {
 public:
  using Batch = std::vector<Connection*>;
  // One for each connection of the batch; left empty when batching is not worthwhile.
  using Results = std::vector<IoResult>;

  BatchIo(Core* core, const TurnState* turn, SocketEvents* events)
      : core_(*core), turn_(*turn), events_(*events) {}

  // Starts or stops threads according to the io-threads setting.
  void apply_settings();
  [[nodiscard]] const IoThreads& threads() const { return threads_; }
  [[nodiscard]] bool threaded() const { return threads_.size() > 1; }

  // The received bytes stay valid until the end of the turn.
  void receive(const Batch& batch, InputArena* input, Results* results);
  void send(const Batch& batch, Results* results);
  // Queues the sends on the ring without submitting them. Returns whether they cover all pending output.
  bool queue_sends(const Batch& batch, Results* results);

 private:
  struct ReadBuffer {
    std::unique_ptr<char[]> data;
    size_t used = 0;
  };

  [[nodiscard]] bool can_batch_read(const Connection& c) const;
  void receive_on_threads(const Batch& batch, Results& results);
  void receive_on_ring(const Batch& batch, InputArena& input, Results& results);
  void send_on_threads(const Batch& batch, Results& results);
  void send_on_ring(const Batch& batch, Results& results);

  Core& core_;
  const TurnState& turn_;
  SocketEvents& events_;
  IoThreads threads_;
  std::vector<ReadBuffer> read_buffers_;  // by thread
};

}  // namespace kvasir
