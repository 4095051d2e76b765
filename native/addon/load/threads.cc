#include "threads.h"

#include <unistd.h>

#include <exception>
#include <system_error>

namespace kvasir::load {

Threads::Threads(std::vector<Options> options) : parts_(options.size()), connecting_(options.size()) {
  threads_.reserve(parts_.size());
  for (size_t i = 0; i < parts_.size() && !is_stopped_; i++) {
    Part& part = parts_[i];
    part.options = std::move(options[i]);
    running_++;
    try {
      threads_.emplace_back([this, &part] { run(part); });
    } catch (const std::system_error& error) {
      part.failure = std::string("cannot start a thread: ") + error.what();
      running_--;
      stop();
    }
  }
}

Threads::~Threads() {
  stop();
  for (std::thread& thread : threads_) thread.join();
}

void Threads::drive(Part& part) {
  Driver driver(part.options, &is_stopped_);
  if (!driver.connect_all()) {
    part.failure = driver.error();
    return;
  }
  connecting_--;
  while (connecting_ > 0 && !is_stopped_) usleep(200);
  const bool has_drained = driver.run(part.result);
  const ReplyScanner::Counts& replies = part.result.replies;
  part.has_unanswered = !has_drained || part.result.unanswered > 0;
  if (replies.errors > 0) {
    part.failure = "a request was answered " + replies.first_error;
  } else if (replies.nulls > 0) {
    part.failure = "a key of the benchmark has disappeared";
  } else if (part.has_unanswered) {
    part.failure = has_drained ? "the server stopped answering" : driver.error();
  }
}

void Threads::run(Part& part) {
  try {
    drive(part);
  } catch (const std::exception& error) {
    part.failure = error.what();
  }
  if (!part.failure.empty()) stop();
  running_--;
}

}  // namespace kvasir::load
