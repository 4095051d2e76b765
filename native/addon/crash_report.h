// What the process writes to its log when a signal ends it, and the software watchdog: a signal that shows
// where a loop that does not turn is stuck.
//
// Handlers run in the middle of anything, so that the first part of a report (what happened, the stack) is
// made with system calls and buffers of its own only. What comes then (INFO and the running command) asks
// structures that may be broken or locked: a second fault, or an alarm, cuts it off.
#pragma once

#include <cstdint>
#include <string>

namespace kvasir {

class Core;

// Whose running command a report names; nullptr: nobody's. Without effect until reports are installed.
void set_crash_subject(Core* core);
Core* crash_subject();

// An empty path is standard output. fatal: also report signals that end the process.
void install_crash_report(const std::string& log_path, const std::string& version_text, bool fatal);
// Raises SIGALRM after `ms` unless it is called again first; 0 turns it off.
void set_watchdog(int64_t ms);

}  // namespace kvasir
