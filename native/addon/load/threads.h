// Several drivers that load at the same time, each on a thread of its own.
#pragma once

#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "driver.h"

namespace kvasir::load {

class Threads {
 public:
  struct Part {
    Options options;
    Result result;
    std::string failure;  // empty if every request got a reply that is neither an error nor nil
    bool has_unanswered = false;
  };

  // The load begins when all have connected. A failure of one stops the others.
  explicit Threads(std::vector<Options> options);
  ~Threads();
  Threads(const Threads&) = delete;
  Threads& operator=(const Threads&) = delete;

  void stop() { is_stopped_ = true; }
  bool have_ended() const { return running_ == 0; }
  // Only once have_ended().
  const std::vector<Part>& parts() const { return parts_; }

 private:
  void drive(Part& part);
  void run(Part& part);

  std::vector<Part> parts_;
  std::atomic<bool> is_stopped_ = false;
  std::atomic<size_t> connecting_;
  std::atomic<size_t> running_ = 0;
  std::vector<std::thread> threads_;
};

}  // namespace kvasir::load
