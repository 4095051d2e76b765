// For LD_PRELOAD: a kernel without Multipath TCP.
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { kMultipathTcp = 262 };

int socket(int family, int type, int protocol) {
  if (protocol != kMultipathTcp) return (int)syscall(SYS_socket, family, type, protocol);
  errno = ENOPROTOOPT;
  return -1;
}
