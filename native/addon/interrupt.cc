#include "interrupt.h"

#include <fcntl.h>
#include <unistd.h>

#include <charconv>
#include <ctime>
#include <utility>

namespace kvasir {

ExitOnInterrupt* ExitOnInterrupt::current_ = nullptr;

ExitOnInterrupt::ExitOnInterrupt(Line line, std::string file)
    : line_(std::move(line)), file_(std::move(file)) {
  current_ = this;
  struct sigaction action{};
  action.sa_handler = exit_now;
  sigemptyset(&action.sa_mask);
  sigaction(SIGINT, &action, &previous_);
}

ExitOnInterrupt::~ExitOnInterrupt() {
  sigaction(SIGINT, &previous_, nullptr);
  current_ = nullptr;
}

// Uses only async-signal-safe calls.
void ExitOnInterrupt::exit_now(int /*signal*/) {
  const Line& line = current_->line_;
  const int fd = line.logfile.empty()
                     ? STDOUT_FILENO
                     : ::open(line.logfile.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
  char seconds[24];
  const char* const end = std::to_chars(seconds, seconds + sizeof seconds, int64_t{time(nullptr)}).ptr;
  // A failed write cannot be reported.
  const bool logged = ::write(fd, line.before.data(), line.before.size()) >= 0 &&
                      ::write(fd, seconds, static_cast<size_t>(end - seconds)) >= 0 &&
                      ::write(fd, line.after.data(), line.after.size()) >= 0;
  static_cast<void>(logged);
  ::unlink(current_->file_.c_str());
  _exit(1);
}

}  // namespace kvasir
