#include "emergency_log.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <exception>
#include <mutex>
#include <new>
#include <set>
#include <string_view>
#include <system_error>
#include <tuple>
#include <typeinfo>

#include "base/check.h"
#include "v8_isolate.h"

namespace kvasir {

namespace {

struct EmergencyFiles {
  std::recursive_mutex mutex;  // an allocation may fail while it is held
  std::multiset<std::string> paths;
};

// Never destroyed: other threads may fail while the process exits.
EmergencyFiles& emergency_files() {
  static auto* const files = new EmergencyFiles;
  return *files;
}

void append_to_emergency_files(const char* message) {
  char line[640];
  const int length = snprintf(line, sizeof line, "%d:signal-handler (%lld) %s\n", static_cast<int>(getpid()),
                              static_cast<long long>(time(nullptr)), message);
  auto& [mutex, paths] = emergency_files();
  const std::lock_guard lock(mutex);
  // The nodes of an embedded cluster can share a file.
  for (auto path = paths.begin(); path != paths.end(); path = paths.upper_bound(*path)) {
    const int fd = open(path->c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0666);
    if (fd < 0) continue;
    std::ignore = write(fd, line, std::min<size_t>(length, sizeof line - 1));
    close(fd);
  }
}

void report_failed_new() { report_crash_cause("Out Of Memory in operator new!"); }

void report_uncaught_exception() {
  if (std::current_exception() == nullptr) return;
  try {
    throw;
  } catch (const std::bad_alloc&) {
    report_failed_new();
  } catch (const std::system_error& error) {
    if (error.code() == std::errc::resource_unavailable_try_again) {
      report_crash_cause("Cannot start a thread: out of memory, or at the limit for threads.");
    } else {
      report_crash_cause("Uncaught C++ exception: %s", error.what());
    }
  } catch (const std::exception& error) {
    report_crash_cause("Uncaught C++ exception: %s", error.what());
    report_to_sanitizer(crash_cause());
  } catch (...) {
    report_crash_cause("Uncaught C++ exception of unknown type");
  }
}

// Node's C++ runtime is apart from the addon's, and has its own terminate handler. The addon cannot rethrow
// an exception of that runtime, so it reports only the type.
void install_node_terminate_handler() {
  static const auto set_terminate =
      reinterpret_cast<decltype(&std::set_terminate)>(dlsym(RTLD_DEFAULT, "_ZSt13set_terminatePFvvE"));
  static const auto exception_type =
      reinterpret_cast<const std::type_info* (*)()>(dlsym(RTLD_DEFAULT, "__cxa_current_exception_type"));
  // With sanitizers, the two share one runtime.
  if (set_terminate == nullptr || exception_type == nullptr || set_terminate == &std::set_terminate) return;
  static const std::terminate_handler previous = set_terminate([] {
    if (const std::type_info* const type = exception_type()) {
      // Each runtime has its own type_info objects.
      if (std::string_view(type->name()) == typeid(std::bad_alloc).name()) {
        report_failed_new();
      } else {
        report_crash_cause("Uncaught C++ exception of type %s", type->name());
      }
    }
    if (previous != nullptr) previous();
    abort();
  });
}

V8Isolate::OomHandler node_oom_handler() {
  static const auto handler = reinterpret_cast<V8Isolate::OomHandler>(
      dlsym(RTLD_DEFAULT, "_ZN4node15OOMErrorHandlerEPKcRKN2v810OOMDetailsE"));
  return handler;
}

void report_v8_out_of_memory(const char* location, const void* details) {
  report_crash_cause("Out Of Memory in the JavaScript engine: %s",
                     location != nullptr ? location : "unknown");
  node_oom_handler()(location, details);
}

}  // namespace

void install_crash_cause_handlers() {
  static const std::terminate_handler previous = std::set_terminate([] {
    report_uncaught_exception();
    if (previous != nullptr) previous();
    abort();
  });
  install_node_terminate_handler();
  // V8 keeps one handler, so ours is installed only if it can chain to Node's.
  if (node_oom_handler() != nullptr) V8Isolate().set_oom_handler(report_v8_out_of_memory);
}

void EmergencyLog::set_file(const std::string& path) {
  if (path == path_) return;
  auto& [mutex, paths] = emergency_files();
  set_emergency_logger(append_to_emergency_files);
  if (!path.empty()) install_crash_cause_handlers();
  const std::lock_guard lock(mutex);
  if (!path_.empty()) paths.erase(paths.find(path_));
  if (!path.empty()) paths.insert(path);
  path_ = path;
}

}  // namespace kvasir
