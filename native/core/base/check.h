// Assertions and fatal errors.
//
//   CHECK(condition)   evaluated in every build. For conditions whose violation would corrupt data or memory.
//   DCHECK(condition)  evaluated only in a checked build (KVASIR_CHECKED). For hot paths and costly
//                      conditions.
//
// Neither validates input: a condition that a client, a peer or a file can cause must be reported as an error
// instead.
//
// These functions may be called on any thread, and allocate nothing.
#pragma once

#include <cstddef>
#include <cstdlib>

namespace kvasir {

#ifdef KVASIR_CHECKED
inline constexpr bool kCheckedBuild = true;
#else
inline constexpr bool kCheckedBuild = false;
#endif

// Reports a bug, or a state in which the server cannot go on, and ends the process with SIGABRT.
[[noreturn, gnu::cold, gnu::format(printf, 1, 2)]] void fatal(const char* format, ...);
[[noreturn, gnu::cold]] void check_failed(const char* file, int line, const char* condition);
// Reports a failed allocation and ends the process with SIGABRT.
[[noreturn, gnu::cold]] void abort_out_of_memory(size_t bytes);
// Reports a failed allocation that the caller survives.
[[gnu::cold]] void log_out_of_memory(size_t bytes);

// States why the process is about to end: on standard error, to the logger and in the crash report.
[[gnu::cold, gnu::format(printf, 1, 2)]] void report_crash_cause(const char* format, ...);
// The message of report_crash_cause(); empty until then.
const char* crash_cause();
// Sets the function that writes these messages to the log. It must not allocate.
void set_emergency_logger(void (*logger)(const char* message));

// In a build with AddressSanitizer, adds the message and the stack to its reports, where the test runner
// finds them. Otherwise does nothing.
void report_to_sanitizer(const char* message);

}  // namespace kvasir

#define CHECK(...)                                     \
  (__builtin_expect(static_cast<bool>(__VA_ARGS__), 1) \
       ? void()                                        \
       : ::kvasir::check_failed(__FILE__, __LINE__, #__VA_ARGS__))
#define DCHECK(...) (::kvasir::kCheckedBuild ? CHECK(__VA_ARGS__) : void())
