// Stands in for the socket of call()'s connection: two byte queues between the application and the server,
// which share a thread.
#pragma once

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <string>

#include "base/strings/byte_queue.h"
#include "net/sockets/transport.h"

namespace kvasir {

// Both ends own it, because the application takes its last replies after the server has ended.
struct Pipe {
  ByteQueue requests, replies;
  bool has_news = false;  // replies have arrived, or the connection has closed
};

// The server's end. It takes all output at once, so its connection never waits to write.
class PipeTransport final : public Transport {
 public:
  explicit PipeTransport(std::shared_ptr<Pipe> pipe) : pipe_(std::move(pipe)) {}
  ~PipeTransport() override {
    pipe_->requests = {};
    pipe_->has_news = true;
  }
  PipeTransport(const PipeTransport&) = delete;
  PipeTransport& operator=(const PipeTransport&) = delete;

  ssize_t receive(const iovec* parts, int count) override {
    ByteQueue& requests = pipe_->requests;
    if (requests.empty()) {
      errno = EAGAIN;
      return -1;
    }
    const size_t before = requests.size();
    for (int i = 0; i < count && !requests.empty(); i++) {
      const size_t n = std::min(parts[i].iov_len, requests.size());
      memcpy(parts[i].iov_base, requests.bytes().data, n);
      requests.consume(n);
    }
    return static_cast<ssize_t>(before - requests.size());
  }
  ssize_t send(const iovec* parts, int count) override {
    ByteQueue& replies = pipe_->replies;
    const size_t before = replies.size();
    for (int i = 0; i < count; i++)
      replies.append({static_cast<const char*>(parts[i].iov_base), parts[i].iov_len});
    pipe_->has_news = true;
    return static_cast<ssize_t>(replies.size() - before);
  }
  Handshake shake_hands() override { return Handshake::kDone; }
  [[nodiscard]] bool ended() const override { return false; }
  [[nodiscard]] bool unsent() const override { return false; }
  [[nodiscard]] const std::string& error() const override { return no_error_; }

 private:
  const std::shared_ptr<Pipe> pipe_;
  const std::string no_error_;
};

}  // namespace kvasir
