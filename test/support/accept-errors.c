// For LD_PRELOAD: of every two calls of accept4(), the first fails with errno $ACCEPT_ERRNO.
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int accept4(int fd, struct sockaddr* address, socklen_t* size, int flags) {
  static int calls;
  if (calls++ % 2 == 0) {
    errno = atoi(getenv("ACCEPT_ERRNO"));
    return -1;
  }
  return syscall(SYS_accept4, fd, address, size, flags);
}
