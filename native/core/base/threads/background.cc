#include "base/threads/background.h"

#include <pthread.h>

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/memory/memory_account.h"

namespace kvasir {

namespace {

class Worker {
 public:
  explicit Worker(const char* name) : name_(name) {}
  void push(bool ahead, std::function<void()> job) {
    const std::lock_guard<std::mutex> lock(mutex_);
    jobs_.insert(ahead ? jobs_.begin() : jobs_.end(), std::move(job));
    if (!thread_.joinable()) {
      thread_ = std::thread([this] { run(); });
      pthread_setname_np(thread_.native_handle(), name_);
    }
    wake_.notify_one();
  }
  void drain() {
    std::unique_lock<std::mutex> lock(mutex_);
    idle_.wait(lock, [this] { return jobs_.empty() && !busy_; });
  }
  ~Worker() {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      stop_ = true;
      wake_.notify_one();
    }
    if (thread_.joinable()) thread_.join();
  }

 private:
  void run() {
    std::unique_lock<std::mutex> lock(mutex_);
    while (true) {
      wake_.wait(lock, [this] { return stop_ || !jobs_.empty(); });
      // At process exit, the remaining jobs are dropped.
      if (stop_) return;
      std::function<void()> job = std::move(jobs_.front());
      jobs_.pop_front();
      busy_ = true;
      lock.unlock();
      job();
      job = nullptr;  // outside the lock: destroying what it captured may block
      lock.lock();
      busy_ = false;
      idle_.notify_all();
    }
  }

  const char* name_;
  std::mutex mutex_;
  std::condition_variable wake_, idle_;
  std::deque<std::function<void()>> jobs_;
  bool busy_ = false, stop_ = false;
  std::thread thread_;
};

// A worker's jobs may submit to the workers declared before it, which therefore stop later.
struct Workers {
  Worker disk{"kvasir-disk"}, spill{"kvasir-spill"}, memory{"kvasir-bg"};
};

Workers& workers() {
  static Workers all;
  return all;
}

void submit(Worker& worker, std::function<void()> job, bool ahead = false) {
  auto owner = MemoryAccount::current().weak_from_this().lock();
  CHECK(owner != nullptr);
  worker.push(ahead, [job = std::move(job), account = std::move(owner)]() mutable {
    const AccountScope scope(*account, AccountScope::Thread::kOther);
    // Destroys the job within the scope, since its captures may free memory.
    std::exchange(job, nullptr)();
  });
}

}  // namespace

void run_in_background(std::function<void()> job) { submit(workers().memory, std::move(job)); }

void run_on_disk_thread(std::function<void()> job) { submit(workers().disk, std::move(job)); }

void run_on_spill_thread(std::function<void()> job, bool ahead) {
  submit(workers().spill, std::move(job), ahead);
}

void background_drain() {
  workers().disk.drain();
  workers().memory.drain();
  workers().spill.drain();
}

}  // namespace kvasir
