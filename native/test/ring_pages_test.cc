// The ring's buffers on a kernel with 64 KB pages, which the linker's --wrap imitates.
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>
#include <string>
#include <vector>

#include "check.h"
#include "net/ring.h"

namespace {
constexpr size_t kPage = 64 << 10;
size_t discarded_pages = 0;
}  // namespace

extern "C" {
long __real_sysconf(int name);
[[gnu::used]] long __wrap_sysconf(int name) { return name == _SC_PAGESIZE ? kPage : __real_sysconf(name); }
[[gnu::used]] int __wrap_madvise(void* start, size_t size, int advice) {
  if (advice != MADV_DONTNEED) return 0;
  const size_t pages = (size + kPage - 1) / kPage;
  memset(start, 0, pages * kPage);
  discarded_pages += pages;
  return 0;
}
}

namespace {

using kvasir::Ring;

TEST(trimming_keeps_the_requests_in_neighbouring_buffers) {
  Ring ring;
  if (!ring.open().empty() || !ring.streams()) {
    printf("skipped: no multishot receive\n");
    return;
  }
  int fds[2];
  CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
  bool receiving = false;
  std::vector<Ring::Result> held;
  const auto take = [&](const Ring::Result& result) {
    if (result.last) receiving = false;
    if (result.data != nullptr) held.push_back(result);
  };
  const auto receive_burst = [&](size_t requests) {
    for (size_t i = 0; i < requests; i++) {
      CHECK(write(fds[1], "x", 1) == 1);
      while (held.size() == i) {
        if (!receiving) ring.stream(1, fds[0]);
        receiving = true;
        ring.wait(-1, take);
      }
    }
    for (const Ring::Result& result : held) {
      CHECK(result.data[0] == 'x');
      ring.give_back(result.buffer);
    }
    held.clear();
  };
  for (int round = 0; round < 3; round++) {
    receive_burst(500);
    for (int i = 0; i < 100; i++) {
      ring.trim();
      receive_burst(7);
    }
  }
  CHECK(discarded_pages > 100);
  ring.cancel(1);
  while (receiving) ring.wait(-1, take);
  close(fds[0]);
  close(fds[1]);
}

}  // namespace

TEST_MAIN()
