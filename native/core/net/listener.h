// A listening socket of the reactor.
#pragma once

#include <string>

#include "net/reactor.h"

namespace kvasir {

class Reactor::Listener final : public Pollable {
 public:
  // Owns fd. A Unix socket's file is removed with it.
  Listener(Reactor* reactor, int fd, ListenerKind kind, std::string path);
  ~Listener() override;
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;
  bool start();
  // After an error such as EMFILE the socket stays readable, so it is not polled until the cron calls this.
  void resume();
  [[nodiscard]] ListenerKind kind() const { return kind_; }
  void on_ready(bool readable, bool writable, bool ended) override;

 private:
  void suspend(int error);

  Reactor* reactor_;
  int fd_;
  ListenerKind kind_;
  std::string path_;
  Poller::Handle handle_ = nullptr;
  bool suspended_ = false;
  int64_t error_logged_s_ = -1;
};

}  // namespace kvasir
