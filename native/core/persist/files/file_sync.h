// A thread that calls fdatasync() on descriptors in the order given, so that a slow disk does not block the
// event loop. All functions are called from one thread.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <thread>

namespace kvasir {

// fdatasync() on the calling thread. Returns errno, or 0.
[[nodiscard]] int sync_file_data(int fd);

class FileSync {
 public:
  FileSync() = default;
  // Finishes the submitted jobs.
  ~FileSync();
  FileSync(const FileSync&) = delete;
  FileSync& operator=(const FileSync&) = delete;

  // Syncs fd. With `close` the thread takes the descriptor; otherwise fd must stay open until the result has
  // been taken.
  void submit(int fd, bool close);
  // Takes the result of the oldest job: errno, or 0. Empty if the job has not finished and `wait` is false.
  // Precondition: at least one job's result has not been taken yet.
  [[nodiscard]] std::optional<int> take_result(bool wait);

 private:
  struct Job {
    int fd;
    bool close;
  };
  void run();

  std::mutex mutex_;
  std::condition_variable submitted_, finished_;
  std::deque<Job> jobs_;  // the first one is running
  std::deque<int> results_;
  bool stop_ = false;
  std::thread thread_;  // started by the first job
};

}  // namespace kvasir
