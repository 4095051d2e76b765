// What a test needs to run a Reactor turn by turn, on Unix sockets.
#pragma once

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "check.h"
#include "net/poller.h"

namespace kvasir::test {

// A level-triggered poller on poll().
class PollPoller final : public Poller {
 public:
  struct Watch {
    int fd;
    Pollable* target;
    int events;  // 0: ignored
  };
  Handle add(int fd, Pollable* target, bool) override {
    return watches_.emplace_back(std::make_unique<Watch>(Watch{fd, target, POLLIN | POLLRDHUP})).get();
  }
  void watch(Handle h, bool read, bool write) override {
    static_cast<Watch*>(h)->events = POLLRDHUP | (read ? POLLIN : 0) | (write ? POLLOUT : 0);
  }
  void ignore(Handle h) override { static_cast<Watch*>(h)->events = 0; }
  void remove(Handle h) override { static_cast<Watch*>(h)->target = nullptr; }
  void poll() override {
    std::vector<pollfd> fds;
    std::erase_if(watches_, [](const auto& w) { return w->target == nullptr; });
    fds.reserve(watches_.size());
    for (const auto& w : watches_) {
      fds.push_back({w->events == 0 ? -1 : w->fd, static_cast<short>(w->events), 0});
    }
    ::poll(fds.data(), fds.size(), 0);
    for (size_t i = 0; i < fds.size(); i++) {
      const short ready = fds[i].revents;
      if (ready == 0 || watches_[i]->target == nullptr) continue;
      watches_[i]->target->on_ready({.readable = (ready & ~POLLOUT) != 0,
                                     .writable = (ready & POLLOUT) != 0,
                                     .ended = (ready & (POLLRDHUP | POLLHUP | POLLERR)) != 0});
    }
  }
  void wake() override {}
  void wake_after(uint64_t) override {}

 private:
  std::vector<std::unique_ptr<Watch>> watches_;
};

inline std::string request(const std::vector<std::string>& words) {
  std::string wire = "*" + std::to_string(words.size()) + "\r\n";
  for (const std::string& w : words) wire += "$" + std::to_string(w.size()) + "\r\n" + w + "\r\n";
  return wire;
}

inline int connect_to(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  memcpy(address.sun_path, path.c_str(), path.size());
  const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
  CHECK(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
  return fd;
}

}  // namespace kvasir::test
