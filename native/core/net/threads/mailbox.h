// A queue from any number of threads to one receiving thread, which waits for fd() in an edge-triggered epoll
// set. Messages move in batches, so a batch costs one lock and at most one system call.
#pragma once

#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <iterator>
#include <mutex>
#include <system_error>
#include <vector>

namespace kvasir {

template <class Message>
class alignas(64) Mailbox {
 public:
  // Throws std::system_error.
  Mailbox() : fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    if (fd_ < 0) throw std::system_error(errno, std::generic_category());
  }
  ~Mailbox() { ::close(fd_); }
  Mailbox(const Mailbox&) = delete;
  Mailbox& operator=(const Mailbox&) = delete;

  // Each write to the eventfd triggers an epoll event, so the counter is never read.
  [[nodiscard]] int fd() const { return fd_; }
  void wake() const { eventfd_write(fd_, 1); }

  // Moves the messages from `batch` to the queue, leaving `batch` empty.
  void post(std::vector<Message>* batch) {
    if (batch->empty()) return;
    std::unique_lock lock(mutex_);
    const bool first = messages_.empty();
    std::move(batch->begin(), batch->end(), std::back_inserter(messages_));
    lock.unlock();
    batch->clear();
    if (first) wake();
  }

  // Moves all messages to `batch`, which must be empty.
  void take(std::vector<Message>* batch) {
    const std::lock_guard lock(mutex_);
    messages_.swap(*batch);
  }

 private:
  const int fd_;
  std::mutex mutex_;
  std::vector<Message> messages_;
};

}  // namespace kvasir
