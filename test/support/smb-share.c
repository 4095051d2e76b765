// For LD_PRELOAD. Makes rename() behave as on an SMB share under Linux: a target that this process has open
// is deleted, and the call fails.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { kDescriptors = 1024 };

static int is_open(const char* path) {
  struct stat file, other;
  if (stat(path, &file) != 0) return 0;
  for (int fd = 0; fd < kDescriptors; fd++) {
    if (fstat(fd, &other) == 0 && other.st_dev == file.st_dev && other.st_ino == file.st_ino) return 1;
  }
  return 0;
}

int rename(const char* from, const char* to) {
  if (!is_open(to)) return renameat(AT_FDCWD, from, AT_FDCWD, to);
  unlink(to);
  errno = EACCES;
  return -1;
}
