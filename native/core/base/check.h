// Assertions and fatal errors.
//
//   CHECK(condition)   evaluated in every build. For conditions whose violation would corrupt data or memory.
//   DCHECK(condition)  evaluated only in a checked build (KVASIR_CHECKED). For hot paths and costly
//   conditions.
//
// Neither validates input: what a client, a peer or a file can cause gets an error instead.
#pragma once

#include <cstdarg>
#include <cstdio>
#include <cstdlib>

namespace kvasir {

#ifdef KVASIR_CHECKED
inline constexpr bool kCheckedBuild = true;
#else
inline constexpr bool kCheckedBuild = false;
#endif

// The message of fatal(), for the crash report. Empty until then.
inline char fatal_message[512];

// Ends the process with SIGABRT. The message goes to standard error and into the crash report. Allocates
// nothing.
[[noreturn, gnu::cold, gnu::noinline, gnu::format(printf, 1, 2)]] inline void fatal(const char* format, ...) {
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(fatal_message, sizeof fatal_message, format, arguments);
  va_end(arguments);
  fprintf(stderr, "%s\n", fatal_message);
  abort();
}

[[noreturn, gnu::cold, gnu::noinline]] inline void check_failed(const char* file, int line,
                                                                const char* condition) {
  fatal("ASSERTION FAILED at %s:%d: %s", file, line, condition);
}

}  // namespace kvasir

#define CHECK(...)                                     \
  (__builtin_expect(static_cast<bool>(__VA_ARGS__), 1) \
       ? void()                                        \
       : ::kvasir::check_failed(__FILE__, __LINE__, #__VA_ARGS__))
#define DCHECK(...) (::kvasir::kCheckedBuild ? CHECK(__VA_ARGS__) : void())
