// Writes the cause of a crash to the log files of all servers in the process, without JavaScript and without
// allocating: a failed allocation (ours, operator new's or V8's), a thread that cannot start, a failed CHECK.
#pragma once

#include <string>

namespace kvasir {

// Makes uncaught C++ exceptions, and V8 running out of memory on the calling thread, report a crash cause
// (base/check.h). The handlers of the C++ library and of Node run afterwards.
void install_crash_cause_handlers();

// One server's log file. While it is set, it receives the messages of base/check.h.
class EmergencyLog {
 public:
  EmergencyLog() = default;
  ~EmergencyLog() { set_file(""); }
  EmergencyLog(const EmergencyLog&) = delete;
  EmergencyLog& operator=(const EmergencyLog&) = delete;

  // An empty path turns it off.
  void set_file(const std::string& path);

 private:
  std::string path_;
};

}  // namespace kvasir
