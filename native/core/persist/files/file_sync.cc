#include "persist/files/file_sync.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/check.h"

namespace kvasir {

namespace {

// A log is read only after a restart. Freeing its cached pages lets the next writes reuse them, which is
// cheaper than getting new ones. The end stays, or the next append would have to read its page first.
int sync_and_free_cache(int fd) {
  constexpr off_t kKeptBytes = off_t{4} << 20;
  struct stat before{};
  const bool is_long = fstat(fd, &before) == 0 && before.st_size > kKeptBytes;
  const int error = sync_file_data(fd);
  if (error == 0 && is_long) posix_fadvise(fd, 0, before.st_size - kKeptBytes, POSIX_FADV_DONTNEED);
  return error;
}

}  // namespace

int sync_file_data(int fd) {
  while (fdatasync(fd) != 0) {
    if (errno != EINTR) return errno;
  }
  return 0;
}

FileSync::~FileSync() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stop_ = true;
    submitted_.notify_one();
  }
  if (thread_.joinable()) thread_.join();
}

void FileSync::submit(int fd, bool close) {
  const std::lock_guard<std::mutex> lock(mutex_);
  jobs_.push_back({fd, close});
  if (!thread_.joinable()) {
    thread_ = std::thread([this] { run(); });
    pthread_setname_np(thread_.native_handle(), "kvasir-fsync");
  }
  submitted_.notify_one();
}

std::optional<int> FileSync::take_result(bool wait) {
  std::unique_lock<std::mutex> lock(mutex_);
  CHECK(!jobs_.empty() || !results_.empty());
  if (wait) finished_.wait(lock, [this] { return !results_.empty(); });
  if (results_.empty()) return std::nullopt;
  const int error = results_.front();
  results_.pop_front();
  return error;
}

void FileSync::run() {
  std::unique_lock<std::mutex> lock(mutex_);
  while (true) {
    submitted_.wait(lock, [this] { return stop_ || !jobs_.empty(); });
    if (jobs_.empty()) return;
    const Job job = jobs_.front();
    lock.unlock();
    int error = sync_and_free_cache(job.fd);
    if (job.close && ::close(job.fd) != 0 && error == 0 && errno != EINTR) error = errno;
    lock.lock();
    jobs_.pop_front();
    results_.push_back(error);
    finished_.notify_one();
  }
}

}  // namespace kvasir
