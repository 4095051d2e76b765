// One I/O thread: an event loop over the sockets that are lent to it. The public methods are for the main
// thread.
#pragma once

#include <atomic>
#include <thread>
#include <vector>

#include "base/memory/memory_account.h"
#include "net/threads/io_channel.h"
#include "net/threads/mailbox.h"

namespace kvasir {

// Written by one I/O thread. The counters outlive the thread, so that changing io-threads does not reset
// them.
struct alignas(64) IoThreadCounters {
  std::atomic<uint64_t> active_us{0};
};

class IoThread {
 public:
  // Inherits the caller's CPU affinity and memory account. Throws std::system_error.
  IoThread(size_t number, const IoSettings* settings, Mailbox<IoReport>* reports, IoThreadCounters* counters);
  // Requires that every channel was removed.
  ~IoThread();
  IoThread(const IoThread&) = delete;
  IoThread& operator=(const IoThread&) = delete;

  // Returns false if the kernel refuses to watch the socket.
  bool add(IoChannel* channel, int fd);
  // The channel must be detached. It is kept until no event or task of the thread can refer to it.
  void remove(std::shared_ptr<IoChannel> channel, int fd);
  [[nodiscard]] size_t channels() const { return channels_; }

  void queue_send(IoChannel* channel) { queued_.push_back({Task::Kind::kSend, channel, nullptr}); }
  void queue_read(IoChannel* channel) { queued_.push_back({Task::Kind::kRead, channel, nullptr}); }
  void submit() { tasks_.post(&queued_); }

 private:
  struct Task {
    enum class Kind : uint8_t { kSend, kRead, kRelease } kind;
    IoChannel* channel;
    std::shared_ptr<IoChannel> released;
  };

  void run(MemoryAccount& account);

  std::vector<Task> queued_;
  size_t channels_ = 0;
  Mailbox<Task> tasks_;
  const IoSettings& settings_;
  Mailbox<IoReport>& reports_;
  IoThreadCounters& counters_;
  Socket epoll_;  // only to own the descriptor
  std::atomic<bool> stopping_{false};
  std::thread thread_;
};

}  // namespace kvasir
