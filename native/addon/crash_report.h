// The crash report that is logged on a fatal signal, and the software watchdog, which logs the stack trace of
// a stuck event loop.
//
// A handler can interrupt anything, so the first part of a report (cause and stack) uses only system calls
// and its own buffers. The rest (INFO and the running command) reads structures that may be corrupt or
// locked; a second fault or an alarm cuts it short.
#pragma once

#include <cstdint>
#include <string>

namespace kvasir {

class Core;

// Sets the server whose state a crash report shows; nullptr: none. Has no effect before
// install_crash_report().
void set_crash_subject(Core* core);
Core* crash_subject();

// An empty path is standard output. fatal: also report signals that end the process.
void install_crash_report(const std::string& log_path, const std::string& version_text, bool fatal);
// Raises SIGALRM after `ms` unless it is called again first; 0 turns it off.
void set_watchdog(int64_t ms);

}  // namespace kvasir
