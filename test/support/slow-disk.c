// LD_PRELOAD: the threads of a process share a disk that takes $SLOW_DISK_MB_PER_S. A saved file pays when its
// write-back starts, which also covers writes through stdio. A spill file pays in pwrite().
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static void wait_for_disk(long bytes) {
  static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
  static long busy_until_us;
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  const long now_us = now.tv_sec * 1000000 + now.tv_nsec / 1000;
  pthread_mutex_lock(&mutex);
  const long wait_us = busy_until_us > now_us ? busy_until_us - now_us : 0;
  busy_until_us = now_us + wait_us + bytes / atol(getenv("SLOW_DISK_MB_PER_S"));
  pthread_mutex_unlock(&mutex);
  usleep(wait_us);
}

ssize_t pwrite(int fd, const void* data, size_t size, off_t offset) {
  wait_for_disk((long)size);
  return syscall(SYS_pwrite64, fd, data, size, offset);
}

ssize_t pwrite64(int fd, const void* data, size_t size, off64_t offset) { return pwrite(fd, data, size, offset); }

int sync_file_range(int fd, off64_t offset, off64_t size, unsigned flags) {
  if (flags == SYNC_FILE_RANGE_WRITE) wait_for_disk(size);
  return (int)syscall(SYS_sync_file_range, fd, offset, size, flags);
}
