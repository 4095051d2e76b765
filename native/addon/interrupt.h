// Handles SIGINT while the event loop is blocked. Node's own handler only queues the signal for the loop, but
// a second Ctrl+C during the final save must exit at once.
#pragma once

#include <signal.h>

#include <string>

namespace kvasir {

// While it exists, SIGINT writes a log line, removes `file` and exits with code 1. Only one may exist at a
// time.
class ExitOnInterrupt {
 public:
  // The log line consists of `before`, the time in seconds and `after`. An empty logfile means standard
  // output.
  struct Line {
    std::string logfile, before, after;
  };
  ExitOnInterrupt(Line line, std::string file);
  ~ExitOnInterrupt();
  ExitOnInterrupt(const ExitOnInterrupt&) = delete;
  ExitOnInterrupt& operator=(const ExitOnInterrupt&) = delete;

 private:
  static void exit_now(int signal);

  static ExitOnInterrupt* current_;
  Line line_;
  std::string file_;
  struct sigaction previous_{};
};

}  // namespace kvasir
