#include "persist/journal/batch_thread.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/system/clock.h"
#include "base/threads/signals_blocked.h"

namespace kvasir {

BatchThread::~BatchThread() {
  {
    const std::scoped_lock lock(mutex_);
    stop_ = true;
  }
  submitted_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void BatchThread::submit(const std::shared_ptr<SegmentFile>& file, AofWriter::Position end,
                         const std::function<void(std::string*)>& fill) {
  {
    const std::scoped_lock lock(mutex_);
    if (progress_.error != 0) return;
    if (jobs_.empty() || jobs_.back().file != file) jobs_.push_back({file, std::exchange(spare_, {}), end});
    Job& job = jobs_.back();
    const size_t before = job.bytes.size();
    fill(&job.bytes);
    job.end = end;
    progress_.unwritten_bytes += job.bytes.size() - before;
  }
  submitted_.notify_one();
  if (thread_.joinable()) return;
  const SignalsBlocked blocked;
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), "kvasir-journal");
}

BatchThread::Progress BatchThread::progress() {
  const std::scoped_lock lock(mutex_);
  return progress_;
}

BatchThread::Progress BatchThread::wait(uint64_t limit_ms) {
  std::unique_lock lock(mutex_);
  while (progress_.unwritten_bytes > 0 && progress_.error == 0) {
    const uint64_t since_ms = progress_.writing_since_ms;
    const uint64_t running_ms = since_ms == 0 ? 0 : mono_us() / 1000 - since_ms;
    if (running_ms >= limit_ms) break;
    finished_.wait_for(lock, std::chrono::milliseconds(limit_ms - running_ms));
  }
  return progress_;
}

void BatchThread::reset() {
  const std::scoped_lock lock(mutex_);
  jobs_.clear();
  std::string().swap(spare_);
  // A write that is still running delays the next ones.
  progress_ = {.written = {}, .writing_since_ms = progress_.writing_since_ms};
  resets_++;
}

void BatchThread::trim() {
  const std::scoped_lock lock(mutex_);
  std::string().swap(spare_);
}

void BatchThread::on_progress(std::function<void()> notify) {
  const std::scoped_lock lock(mutex_);
  notify_ = std::move(notify);
}

void BatchThread::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    submitted_.wait(lock, [this] { return stop_ || !jobs_.empty(); });
    if (stop_) return;
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    const uint64_t resets = resets_;
    progress_.writing_since_ms = std::max<uint64_t>(mono_us() / 1000, 1);
    lock.unlock();
    const int error = job.file->append(job.bytes);
    lock.lock();
    progress_.writing_since_ms = 0;
    if (resets != resets_) continue;
    progress_.error = error;
    if (error != 0) {
      jobs_.clear();
    } else {
      progress_.written = job.end;
      progress_.unwritten_bytes -= job.bytes.size();
      job.bytes.clear();
      if (job.bytes.capacity() > spare_.capacity()) spare_.swap(job.bytes);
    }
    finished_.notify_one();
    if (notify_) notify_();
  }
}

}  // namespace kvasir
