#include "v8_workers.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <mutex>
#include <thread>

#include "v8_isolate.h"

namespace kvasir {

namespace {

constexpr int kLowestPriority = 19;
constexpr std::chrono::milliseconds kLoadWindow{50};
// The main thread counts as saturated if it runs or waits for a CPU for more than this share of kLoadWindow.
constexpr double kSaturatedShare = 0.8;

bool set_thread_priority(int thread_id, int policy, int nice) {
  const sched_param none{};
  const bool has_policy = sched_setscheduler(thread_id, policy, &none) == 0;
  return setpriority(PRIO_PROCESS, static_cast<id_t>(thread_id), nice) == 0 && has_policy;
}

bool can_restore_priority(int nice) {
  // The limit is checked first, because a sandbox may penalize a forbidden attempt to raise the priority.
  rlimit limit{};
  getrlimit(RLIMIT_NICE, &limit);
  if (geteuid() != 0 && limit.rlim_cur < static_cast<rlim_t>(20 - nice)) return false;
  bool restored = false;
  std::thread([&] {
    restored =
        set_thread_priority(0, SCHED_BATCH, kLowestPriority) && set_thread_priority(0, SCHED_OTHER, nice);
  }).join();
  return restored;
}

class V8Workers {
 public:
  V8Workers(const std::vector<int>& thread_ids, int nice, int schedstat_fd)
      : thread_ids_(thread_ids), nice_(nice), schedstat_fd_(schedstat_fd) {}

  void update(bool scripts_running) {
    const Clock::time_point now = Clock::now();
    const bool was_running = window_start_ != Clock::time_point{};
    if (scripts_running && was_running && now - window_start_ < kLoadWindow) return;
    const std::chrono::nanoseconds runnable = main_thread_runnable();
    const bool saturated = was_running && runnable - runnable_ > kSaturatedShare * (now - window_start_);
    window_start_ = scripts_running ? now : Clock::time_point{};
    runnable_ = runnable;
    const std::lock_guard lock(mutex_);
    wants_demotion_ = scripts_running && !saturated;
    apply();
  }

  void set_collecting(bool collecting) {
    const std::lock_guard lock(mutex_);
    collecting_ = collecting;
    apply();
  }

 private:
  using Clock = std::chrono::steady_clock;

  // Sums the first two numbers of the main thread's schedstat file: its time on a CPU and its time waiting
  // for one.
  [[nodiscard]] std::chrono::nanoseconds main_thread_runnable() const {
    char text[80] = {};
    if (pread(schedstat_fd_, text, sizeof text - 1, 0) <= 0) return {};
    char* rest = nullptr;
    const int64_t ran = strtoll(text, &rest, 10);
    return std::chrono::nanoseconds(ran + strtoll(rest, nullptr, 10));
  }

  void apply() {
    const bool demote = wants_demotion_ && !collecting_;
    if (demote == demoted_) return;
    demoted_ = demote;
    for (const int id : thread_ids_)
      set_thread_priority(id, demote ? SCHED_BATCH : SCHED_OTHER, demote ? kLowestPriority : nice_);
  }

  const std::vector<int> thread_ids_;
  const int nice_;
  const int schedstat_fd_;
  // Only update() uses the window's fields. window_start_ is zero while no scripts run.
  Clock::time_point window_start_;
  std::chrono::nanoseconds runnable_{};

  std::mutex mutex_;
  bool wants_demotion_ = false;
  bool collecting_ = false;
  bool demoted_ = false;
};

// Never freed: the watchdog's thread may outlive static destructors.
V8Workers* managed_workers = nullptr;

}  // namespace

bool manage_v8_workers(const std::vector<int>& thread_ids) {
  const int nice = getpriority(PRIO_PROCESS, 0);
  if (sched_getscheduler(0) != SCHED_OTHER || !can_restore_priority(nice)) return false;
  const int schedstat_fd = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
  if (schedstat_fd < 0) return false;
  managed_workers = new V8Workers(thread_ids, nice, schedstat_fd);
  V8Isolate().on_collection([](void*, int, int) { managed_workers->set_collecting(true); },
                            [](void*, int, int) { managed_workers->set_collecting(false); });
  return true;
}

void update_v8_workers(bool scripts_running) {
  if (managed_workers != nullptr) managed_workers->update(scripts_running);
}

}  // namespace kvasir
