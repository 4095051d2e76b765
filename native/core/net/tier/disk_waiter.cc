#include "net/tier/disk_waiter.h"

#include <pthread.h>

#include "base/threads/signals_blocked.h"

namespace kvasir {

DiskWaiter::DiskWaiter(const TierFile* file, Poller* poller)
    : file_(*file), poller_(*poller), handle_(poller->add(ended_.fd(), this, true)) {
  if (handle_ == nullptr) throw std::system_error(errno, std::generic_category());
  const SignalsBlocked blocked;
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), "kvasir-tier");
}

DiskWaiter::~DiskWaiter() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_one();
  thread_.join();
  poller_.remove(handle_);
}

void DiskWaiter::submit(std::vector<Job>* jobs) {
  if (jobs->empty()) return;
  {
    const std::lock_guard lock(mutex_);
    std::ranges::move(*jobs, std::back_inserter(queue_));
  }
  jobs->clear();
  changed_.notify_one();
}

void DiskWaiter::run() {
  std::vector<char> scratch;
  std::vector<Job> current;
  while (true) {
    {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [this] { return is_stopping_ || !queue_.empty(); });
      if (is_stopping_) return;
      current.push_back(std::move(queue_.front()));
      queue_.pop_front();
    }
    for (const ColdRef ref : current.front()) file_.await(ref, &scratch);
    ended_.post(&current);
  }
}

}  // namespace kvasir
