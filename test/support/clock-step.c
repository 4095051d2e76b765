// For LD_PRELOAD: once the file $CLOCK_STEP_FILE exists, the wall clock is off by $CLOCK_STEP_SECONDS.
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long step_seconds(void) {
  const int saved_errno = errno;
  const int stepped = access(getenv("CLOCK_STEP_FILE"), F_OK) == 0;
  errno = saved_errno;
  return stepped ? atol(getenv("CLOCK_STEP_SECONDS")) : 0;
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = syscall(SYS_clock_gettime, clock, now);
  if (clock == CLOCK_REALTIME) now->tv_sec += step_seconds();
  return result;
}

int gettimeofday(struct timeval* now, void* zone) {
  const int result = syscall(SYS_gettimeofday, now, zone);
  now->tv_sec += step_seconds();
  return result;
}
