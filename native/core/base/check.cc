#include "base/check.h"

#include <atomic>
#include <cstdarg>
#include <cstdio>
#include <cstring>

#include "base/sanitizers.h"

#ifdef KVASIR_ASAN
#include <sanitizer/common_interface_defs.h>
#endif

namespace kvasir {

namespace {

constexpr size_t kMaxCauseBytes = 512;
constexpr char kOutOfMemoryFormat[] = "Out Of Memory allocating %zu bytes!";

char first_crash_cause[kMaxCauseBytes];
std::atomic<bool> has_crash_cause{false};
std::atomic<void (*)(const char*)> emergency_logger{nullptr};

void log_emergency(const char* message) {
  fprintf(stderr, "%s\n", message);
  if (auto* const logger = emergency_logger.load()) logger(message);
}

}  // namespace

void report_crash_cause(const char* format, ...) {
  char message[kMaxCauseBytes];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(message, sizeof message, format, arguments);
  va_end(arguments);
  // Several threads may fail at once.
  if (!has_crash_cause.exchange(true)) memcpy(first_crash_cause, message, strlen(message) + 1);
  log_emergency(message);
}

const char* crash_cause() { return first_crash_cause; }

void set_emergency_logger(void (*logger)(const char*)) { emergency_logger = logger; }

void report_to_sanitizer([[maybe_unused]] const char* message) {
#ifdef KVASIR_ASAN
  __sanitizer_report_error_summary(message);
  __sanitizer_print_stack_trace();
#endif
}

void fatal(const char* format, ...) {
  char message[kMaxCauseBytes];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(message, sizeof message, format, arguments);
  va_end(arguments);
  report_crash_cause("%s", message);
  report_to_sanitizer(message);
  abort();
}

void check_failed(const char* file, int line, const char* condition) {
  fatal("ASSERTION FAILED at %s:%d: %s", file, line, condition);
}

void abort_out_of_memory(size_t bytes) {
  report_crash_cause(kOutOfMemoryFormat, bytes);
  abort();
}

void log_out_of_memory(size_t bytes) {
  char message[kMaxCauseBytes];
  snprintf(message, sizeof message, kOutOfMemoryFormat, bytes);
  log_emergency(message);
}

}  // namespace kvasir
