// kvasir-floor, a server that only answers. It stores nothing and parses almost nothing, so its rate is what
// the kernel and the load generator allow. Of a server's options it reads `--port`, and it adds
// `--value-size`.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

namespace {

constexpr std::string_view kInlinePing = "PING\r\n";
constexpr int kEvents = 1024;
constexpr size_t kReadBytes = 65536;

// One reply, repeated so that a whole pipeline is answered without copying.
class Replies {
 public:
  explicit Replies(std::string one) : one_(std::move(one)) {}

  std::string_view times(size_t count) {
    while (repeated_.size() < count * one_.size()) repeated_ += one_;
    return {repeated_.data(), count * one_.size()};
  }

 private:
  std::string one_;
  std::string repeated_;
};

class Floor {
 public:
  explicit Floor(size_t value_size)
      : value_("$" + std::to_string(value_size) + "\r\n" + std::string(value_size, 'x') + "\r\n") {}

  [[noreturn]] void serve(int listener) {
    watch(listener);
    std::array<epoll_event, kEvents> events{};
    while (true) {
      const int ready = std::max(0, epoll_wait(poller_, events.data(), kEvents, -1));
      const std::span batch(events.data(), static_cast<size_t>(ready));
      // Like a real server, it reads from all ready clients before it writes to any.
      for (const epoll_event& event : batch) {
        if (event.data.fd == listener) {
          watch(accept(listener, nullptr, nullptr));
        } else {
          read(event.data.fd);
        }
      }
      for (const epoll_event& event : batch) answer(event.data.fd);
    }
  }

 private:
  struct Client {
    Replies* replies = nullptr;
    size_t unanswered = 0;
  };

  void watch(int fd) const {
    epoll_event event{.events = EPOLLIN, .data = {.fd = fd}};
    epoll_ctl(poller_, EPOLL_CTL_ADD, fd, &event);
  }

  // The generators' keys and values have no asterisk, so each one begins a request.
  void read(int fd) {
    const ssize_t size = recv(fd, input_.data(), input_.size(), 0);
    if (size <= 0) {
      clients_.erase(fd);
      close(fd);
      return;
    }
    const std::string_view input(input_.data(), static_cast<size_t>(size));
    Client& client = clients_[fd];
    client.unanswered = input == kInlinePing ? 1 : static_cast<size_t>(std::ranges::count(input, '*'));
    if (input[0] == '*' || client.replies == nullptr) client.replies = &replies_to(input);
  }

  // A pipeline has commands of one kind.
  Replies& replies_to(std::string_view input) {
    if (input.starts_with("*2\r\n$3\r\nGET")) return value_;
    if (input.starts_with("*3\r\n$3\r\nSET")) return ok_;
    if (input.starts_with("*1\r\n$4\r\nPING") || input == kInlinePing) return pong_;
    return input.starts_with("*2\r\n$4\r\nINFO") ? empty_ : unknown_;
  }

  void answer(int fd) {
    const auto found = clients_.find(fd);
    if (found == clients_.end() || found->second.unanswered == 0) return;
    const std::string_view bytes = found->second.replies->times(std::exchange(found->second.unanswered, 0));
    send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  }

  int poller_ = epoll_create1(0);
  std::unordered_map<int, Client> clients_;
  std::array<char, kReadBytes> input_{};
  Replies value_;
  Replies ok_{"+OK\r\n"};
  Replies pong_{"+PONG\r\n"};
  Replies empty_{"$0\r\n\r\n"};
  Replies unknown_{"-ERR kvasir-floor answers only GET and SET\r\n"};
};

uint64_t option(std::span<char*> arguments, std::string_view name) {
  for (size_t i = 1; i + 1 < arguments.size(); i++) {
    if (arguments[i] == name) return std::strtoull(arguments[i + 1], nullptr, 10);
  }
  return 0;
}

// Returns the socket, or -1.
int listen_on_loopback(uint16_t port) {
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  const int on = 1;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool is_bound = bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  return is_bound && listen(listener, SOMAXCONN) == 0 ? listener : -1;
}

}  // namespace

int main(int argc, char** argv) {
  const std::span arguments(argv, static_cast<size_t>(argc));
  const int listener = listen_on_loopback(static_cast<uint16_t>(option(arguments, "--port")));
  if (listener < 0) {
    std::perror("kvasir-floor");
    return 1;
  }
  Floor(option(arguments, "--value-size")).serve(listener);
}
