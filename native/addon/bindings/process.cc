// Implements src/native/process.ts.
#include <fcntl.h>
#include <malloc.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "../crash_report.h"
#include "../v8_isolate.h"
#include "../v8_workers.h"
#include "base/hashing/hash.h"
#include "base/memory/alloc.h"
#include "base/system/clock.h"
#include "base/threads/background.h"
#include "base/threads/thread_cpus.h"
#include "generated.h"

namespace kvasir::js {

namespace {

// The memory of the command line and the environment, from which ps reads the title. The constructor moves
// the environment elsewhere, so that a title can fill the whole area.
struct TitleBuffer {
  char* start = nullptr;
  size_t size = 0;
  TitleBuffer() {
    unsigned long from = 0, to = 0;  // NOLINT(google-runtime-int): what %lu reads
    FILE* const f = fopen("/proc/self/stat", "re");
    if (f == nullptr) return;
    // Reads fields 48 (arg_start) and 51 (env_end). Fields are counted from the ')' that ends the process
    // name, because the name may contain spaces.
    char line[4096];
    const size_t n = fread(line, 1, sizeof line - 1, f);
    fclose(f);
    line[n] = 0;
    const char* at = strrchr(line, ')');
    for (int field = 2; at != nullptr && field <= 51; field++) {
      if (field == 48) from = strtoul(at, nullptr, 10);
      if (field == 51) to = strtoul(at, nullptr, 10);
      at = strchr(at, ' ');
      if (at != nullptr) at++;
    }
    if (from == 0 || to <= from) return;
    start = reinterpret_cast<char*>(from);
    size = to - from;
    size_t count = 0;
    while (environ[count] != nullptr) count++;
    auto** const copy = static_cast<char**>(calloc(count + 1, sizeof(char*)));
    for (size_t i = 0; i < count; i++) copy[i] = strdup(environ[i]);
    environ = copy;
  }
};

}  // namespace

PeerAccount ProcessBinding::account_of_peer(const TcpEnds& ends) {
  return kvasir::account_of_peer({.ip = ends.peer_ip, .port = ends.peer_port, .path = {}},
                                 {.ip = ends.local_ip, .port = ends.local_port, .path = {}});
}

bool ProcessBinding::unix_datagram_send(const Utf8& address, const Utf8& message) {
  const std::string& path = address.text;
  const std::string& data = message.text;
  sockaddr_un a{};
  a.sun_family = AF_UNIX;
  bool sent = false;
  if (!path.empty() && path.size() < sizeof a.sun_path) {
    memcpy(a.sun_path, path.data(), path.size());
    socklen_t len = offsetof(sockaddr_un, sun_path) + path.size();
    if (path[0] == '@') {
      a.sun_path[0] = 0;
    } else {
      len++;
    }
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0) {
      sent = sendto(fd, data.data(), data.size(), MSG_NOSIGNAL, reinterpret_cast<sockaddr*>(&a), len) ==
             static_cast<ssize_t>(data.size());
      ::close(fd);
    }
  }
  return sent;
}

std::string ProcessBinding::set_open_files_limit(uint64_t limit) {
  const rlimit both{limit, limit};
  return setrlimit(RLIMIT_NOFILE, &both) == 0 ? "" : strerror(errno);
}

bool ProcessBinding::set_title(const std::string& title) {
  static const TitleBuffer buffer;
  if (title.size() + 1 >= buffer.size) return false;
  memset(buffer.start, 0, buffer.size);
  memcpy(buffer.start, title.data(), title.size());
  return true;
}

void ProcessBinding::install_crash_report(const std::string& logfile, const std::string& version,
                                          bool fatal) {
  kvasir::install_crash_report(logfile, version, fatal);
}

void ProcessBinding::set_watchdog(int64_t ms) { kvasir::set_watchdog(ms); }

bool ProcessBinding::disable_transparent_huge_pages() { return prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0) == 0; }

void ProcessBinding::keep_large_objects_in_heap() {
// Keeping freed memory in the heap avoids page faults for each new object.
#if defined(__GLIBC__)
  mallopt(M_MMAP_THRESHOLD, 32 << 20);
  mallopt(M_TRIM_THRESHOLD, 32 << 20);
  mallopt(M_TOP_PAD, 16 << 20);
#endif
}

void ProcessBinding::shrink_js_heap() { V8Isolate().shrink_heap(); }

void ProcessBinding::trim_malloc() { run_in_background(mem_return_large); }

void ProcessBinding::raise_stack_limit() {
  constexpr size_t kMost = 8 << 20, kReserve = 2 << 20, kDefault = 1 << 20;
  rlimit size{};
  if (getrlimit(RLIMIT_STACK, &size) != 0) return;
  const size_t room = std::min<rlim_t>(size.rlim_cur, kMost);
  if (room < kReserve + kDefault) return;
  V8Isolate().set_stack_limit(reinterpret_cast<uintptr_t>(&size) - (room - kReserve));
}

std::string ProcessBinding::set_thread_cpus(const ThreadKind& thread, const std::vector<int>& cpus) {
  if (thread == ThreadKind::kMain) return run_thread_on(cpus) == 0 ? "" : strerror(errno);
  run_in_background([cpus] { run_thread_on(cpus); });
  run_on_disk_thread([cpus] { run_thread_on(cpus); });
  return "";
}

bool ProcessBinding::manage_worker_priority(const std::vector<int>& thread_ids) {
  return manage_v8_workers(thread_ids);
}

bool ProcessBinding::claim_hash_seed(const std::string& wanted) {
  static const std::string claimed = [&wanted] {
    if (wanted.size() == sizeof(HashSeed)) {
      HashSeed seed{};
      memcpy(&seed, wanted.data(), sizeof seed);
      set_hash_seed(seed);
    }
    return std::string(wanted);
  }();
  return wanted.empty() || wanted == claimed;
}

std::string ProcessBinding::execute(const Utf8& path, const std::vector<Utf8>& words) {
  std::vector<char*> argv;
  argv.reserve(words.size() + 1);
  for (const Utf8& word : words) argv.push_back(const_cast<char*>(word.text.c_str()));
  argv.push_back(nullptr);
  // Nothing but the standard streams is inherited. Other threads use their descriptors until the exec.
  for (int fd = 3; fd < 65536; fd++) fcntl(fd, F_SETFD, FD_CLOEXEC);
  // Node has marked the standard streams close-on-exec, so clear that flag.
  for (int fd = 0; fd < 3; fd++) fcntl(fd, F_SETFD, 0);
  execv(path.text.c_str(), argv.data());
  return strerror(errno);
}

Number ProcessBinding::system_time_ms() { return wall_ms(); }

std::string ProcessBinding::clock_name() {
  if (!clock_detail::has_counter) return "POSIX clock_gettime";
  constexpr uint64_t kMany = 1000000000;
  const double per_us = static_cast<double>(kMany) * 1000 / static_cast<double>(ticks_to_ns(kMany));
  char text[64];
#if defined(__aarch64__)
  snprintf(text, sizeof text, "ARM CNTVCT @ %.0f ticks/us", per_us);
#else
  snprintf(text, sizeof text, "X86 TSC @ %.2f ticks/us", per_us);
#endif
  return text;
}

std::string ProcessBinding::compiler_version() {
  return std::to_string(__GNUC__) + "." + std::to_string(__GNUC_MINOR__) + "." +
         std::to_string(__GNUC_PATCHLEVEL__);
}

}  // namespace kvasir::js
