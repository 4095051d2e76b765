#include "net/routing/relays.h"

#include <sys/socket.h>

#include "check.h"
#include "reactor_fixture.h"

using kvasir::Relay;
using kvasir::Relays;
using kvasir::Socket;

namespace {

TEST(connecting_counts_towards_the_time_of_relays) {
  kvasir::test::PollPoller poller;
  int ended = 0;
  Relays relays(&poller, [&](Relay& /*relay*/) { ended++; });
  // Without a route, each relay ends at its attempt to connect.
  for (int i = 0; i < 3; i++) relays.add({.socket = Socket(socket(AF_UNIX, SOCK_STREAM, 0))}, {});
  relays.run(0);
  CHECK_EQ(ended, 1);
  relays.run(UINT64_MAX);
  CHECK_EQ(ended, 3);
}

}  // namespace

TEST_MAIN()
