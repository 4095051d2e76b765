// LD_PRELOAD: the cgroup's files are read from the directory in FAKE_CGROUP, under their last names.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int open_redirected(const char* path, int flags, va_list rest) {
  const mode_t mode = (flags & O_CREAT) != 0 ? va_arg(rest, mode_t) : 0;
  char fake[4096];
  if (strcmp(path, "/proc/self/cgroup") == 0 || strstr(path, "/sys/fs/cgroup/") == path) {
    snprintf(fake, sizeof fake, "%s%s", getenv("FAKE_CGROUP"), strrchr(path, '/'));
    path = fake;
  }
  return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

#define DEFINE_OPEN(name)                              \
  int name(const char* path, int flags, ...) {         \
    va_list rest;                                      \
    va_start(rest, flags);                             \
    const int fd = open_redirected(path, flags, rest); \
    va_end(rest);                                      \
    return fd;                                         \
  }

DEFINE_OPEN(open)
DEFINE_OPEN(open64)
