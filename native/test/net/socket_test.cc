#include "net/sockets/socket.h"

#include <linux/filter.h>
#include <netinet/in.h>
#include <unistd.h>

#include <array>

#include "check.h"

using kvasir::is_path_broken;
using kvasir::Socket;

namespace {

struct Pair {
  Socket sender{socket(AF_INET, SOCK_STREAM, 0)}, receiver;

  Pair() {
    const Socket listener(socket(AF_INET, SOCK_STREAM, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof address;
    CHECK(bind(listener.fd(), generic, size) == 0 && listen(listener.fd(), 1) == 0);
    CHECK(getsockname(listener.fd(), generic, &size) == 0 && connect(sender.fd(), generic, size) == 0);
    receiver = Socket(accept(listener.fd(), nullptr, nullptr));
  }

  void fill() const {
    const std::array<char, 65536> bytes{};
    while (send(sender.fd(), bytes.data(), bytes.size(), MSG_DONTWAIT) > 0) {
    }
  }

  void drop_packets() const {
    sock_filter drop{BPF_RET | BPF_K, 0, 0, 0};
    const sock_fprog program{1, &drop};
    CHECK(setsockopt(receiver.fd(), SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0);
  }
};

TEST(a_path_is_broken_if_packets_are_lost_but_not_if_the_peer_stops_reading) {
  const Pair unread, lost, full_then_lost;
  unread.fill();
  full_then_lost.fill();
  usleep(100'000);
  full_then_lost.drop_packets();
  lost.drop_packets();
  lost.fill();
  for (int polls = 0; !is_path_broken(lost.sender.fd()) || !is_path_broken(full_then_lost.sender.fd());
       polls++) {
    CHECK(polls < 6000);
    CHECK(!is_path_broken(unread.sender.fd()));
    usleep(10'000);
  }
}

}  // namespace

TEST_MAIN()
