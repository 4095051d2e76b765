// For LD_PRELOAD: appends "<fd> <value>" to the file $NODELAY_LOG whenever TCP_NODELAY is set.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int setsockopt(int fd, int level, int name, const void* value, socklen_t size) {
  if (level == IPPROTO_TCP && name == TCP_NODELAY) {
    FILE* log = fopen(getenv("NODELAY_LOG"), "a");
    fprintf(log, "%d %d\n", fd, *(const int*)value);
    fclose(log);
  }
  return syscall(SYS_setsockopt, fd, level, name, value, size);
}
