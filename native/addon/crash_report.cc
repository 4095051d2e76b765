#include "crash_report.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/time.h>
#include <ucontext.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdarg>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <string>

#include "base/check.h"
#include "base/memory/memory_account.h"
#include "base/system/stack_trace.h"
#include "emergency_log.h"
#include "keyspace/memory.h"
#include "state/clients/client_info.h"
#include "state/core.h"

namespace kvasir {

namespace {

constexpr int kFatal[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
// Seconds allowed for the INFO and client sections.
constexpr unsigned kReportTimeoutSeconds = 3;
constexpr size_t kShownArg = 128;

char logfile[PATH_MAX];  // empty: standard output
char version[128];
std::atomic<bool> reports_enabled{false};
std::atomic<Core*> subject{nullptr};
std::atomic<MemoryAccount*> subject_account{nullptr};
std::atomic<bool> reporting{false};

// V8's handler for faults in WebAssembly code, which are traps and not crashes.
using WasmTrap = bool (*)(int, siginfo_t*, void*);
WasmTrap wasm_trap = nullptr;

class Report {
 public:
  Report() {
    if (logfile[0] != 0) fd_ = open(logfile, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
    if (fd_ < 0) fd_ = STDOUT_FILENO;
  }
  ~Report() {
    if (fd_ != STDOUT_FILENO) close(fd_);
  }
  Report(const Report&) = delete;
  Report& operator=(const Report&) = delete;

  void raw(const char* text, size_t size) const {
    while (size > 0) {
      const ssize_t n = write(fd_, text, size);
      if (n <= 0) return;
      text += n;
      size -= static_cast<size_t>(n);
    }
  }
  void raw(const char* text) const { raw(text, strlen(text)); }
  // Writes a line with the signal handler's log prefix.
  void line(const char* format, ...) const __attribute__((format(printf, 2, 3))) {
    char text[1024];
    int n = snprintf(text, sizeof text, "%d:signal-handler (%lld) ", static_cast<int>(getpid()),
                     static_cast<long long>(time(nullptr)));
    va_list ap;
    va_start(ap, format);
    n += vsnprintf(text + n, sizeof text - static_cast<size_t>(n) - 1, format, ap);
    va_end(ap);
    n = std::min(n, static_cast<int>(sizeof text) - 2);
    text[n] = '\n';
    raw(text, static_cast<size_t>(n) + 1);
  }
  void field(const char* name, size_t value) const {
    char text[128];
    snprintf(text, sizeof text, "%s:%zu\n", name, value);
    raw(text);
  }
  void stack() const {
    raw("\n------ STACK TRACE ------\nBacktrace:\n");
    write_stack_trace(fd_);
    raw("\n------ STACK TRACE DONE ------\n");
  }

 private:
  int fd_ = -1;
};

const void* instruction(const void* context) {
#if defined(__x86_64__)
  const auto* c = static_cast<const ucontext_t*>(context);
  return reinterpret_cast<const void*>(c->uc_mcontext.gregs[REG_RIP]);
#elif defined(__aarch64__)
  const auto* c = static_cast<const ucontext_t*>(context);
  return reinterpret_cast<const void*>(c->uc_mcontext.pc);
#else
  return nullptr;
#endif
}

void write_client(const Report& report, const Core& core) {
  const Client* c = core.executing();
  if (c == nullptr) return;
  const bool hide = core.settings.hide_user_data_from_log;
  report.raw("\n------ CURRENT CLIENT INFO ------\n");
  report.raw((client_info(core, *c, hide) + '\n').c_str());
  report.raw(("argc: '" + std::to_string(c->argv.size()) + "'\n").c_str());
  for (size_t i = 0; i < c->argv.size() && i < 32; i++) {
    // The command name is not redacted.
    const Slice arg = hide && i > 0 ? Slice("*redacted*") : c->argv[i];
    report.raw(("argv[" + std::to_string(i) + "]: '").c_str());
    report.raw(arg.data, std::min(arg.size, kShownArg));
    report.raw("'\n");
  }
}

// The part of INFO that the core knows. The rest needs JavaScript, which cannot run in a signal handler.
void write_info(const Report& report, Core& core) {
  const size_t replicas = core.replication.replicas().size();
  report.raw("\n------ INFO OUTPUT ------\n");
  report.raw(core.is_replica() ? "role:slave\n" : "role:master\n");
  report.field("connected_slaves", replicas);
  report.field("connected_clients", core.clients.size() - replicas);
  report.field("blocked_clients", core.blocked_clients);
  report.field("used_memory", used_memory());
  report.field("maxmemory", core.settings.maxmemory);
  report.field("loading", core.is_loading() ? 1 : 0);
  report.field("total_connections_received", core.counters.connections_received);
  report.field("total_commands_processed", core.counters.commands_processed);
  report.field("total_error_replies", core.counters.total_error_replies);
  report.field("expired_keys", core.keyspace.stats.expired);
  report.field("evicted_keys", core.keyspace.stats.evicted);
  char text[256];
  for (const auto& command : core.table.all()) {
    if (command->calls == 0) continue;
    snprintf(text, sizeof text, "cmdstat_%s:calls=%zu,usec=%zu\n", command->fullname.c_str(),
             static_cast<size_t>(command->calls), static_cast<size_t>(command->nsec / 1000));
    report.raw(text);
  }
  for (int i = 0; i < core.keyspace.databases(); i++) {
    const Database& db = core.keyspace.db(i);
    if (db.size() == 0) continue;
    snprintf(text, sizeof text, "db%d:keys=%zu,expires=%zu\n", i, db.size(), db.expires_size());
    report.raw(text);
  }
}

// Lets the handler run after this thread's stack has overflowed.
void install_signal_stack() {
  static char memory[128 << 10];
  stack_t stack{};
  if (sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0) return;
  stack = {};
  stack.ss_sp = memory;
  stack.ss_size = sizeof memory;
  sigaltstack(&stack, nullptr);
}

void reraise_signal(int sig) {
  signal(sig, SIG_DFL);
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, sig);
  sigprocmask(SIG_UNBLOCK, &set, nullptr);
  raise(sig);
}

void fatal_signal(int sig, siginfo_t* info, void* context) {
  if (sig == SIGSEGV && wasm_trap != nullptr && wasm_trap(sig, info, context)) return;
  if (*crash_cause() == 0 && info->si_code != SI_USER) report_to_sanitizer("The server crashed.");
  if (!reports_enabled) return reraise_signal(sig);
  if (reporting.exchange(true)) {
    Report().line("Crashed running signal handler. The report ends here.");
    reraise_signal(sig);
    return;
  }
  const Report report;
  report.raw("\n\n=== KVASIR BUG REPORT START: Cut & paste starting from here ===\n");
  report.line("Kvasir %s crashed by signal: %d, si_code: %d", version, sig, info->si_code);
  if (*crash_cause() != 0) report.line("%s", crash_cause());
  if (sig == SIGSEGV || sig == SIGBUS) report.line("Accessing address: %p", info->si_addr);
  if (info->si_code == SI_USER) {
    report.line("Killed by PID: %ld, UID: %u", static_cast<long>(info->si_pid), info->si_uid);
  }
  if (const void* at = instruction(context)) report.line("Crashed running the instruction at: %p", at);
  report.stack();
  signal(SIGALRM, SIG_DFL);
  alarm(kReportTimeoutSeconds);
  if (Core* core = subject.load()) {
    const AccountScope account(*subject_account.load(), AccountScope::Thread::kOther);
    write_info(report, *core);
    write_client(report, *core);
  }
  alarm(0);
  report.raw("\n=== KVASIR BUG REPORT END. Make sure to include from START to END. ===\n\n");
  reraise_signal(sig);
}

void alarm_signal(int, siginfo_t* info, void*) {
  const int saved = errno;
  const Report report;
  report.line("%s", info->si_pid == 0 ? "--- WATCHDOG TIMER EXPIRED ---" : "Received SIGALRM");
  report.stack();
  report.line("--------");
  errno = saved;
}

void handle(int sig, void (*handler)(int, siginfo_t*, void*), int flags) {
  struct sigaction action{};
  sigemptyset(&action.sa_mask);
  action.sa_flags = SA_SIGINFO | flags;
  action.sa_sigaction = handler;
  sigaction(sig, &action, nullptr);
}

}  // namespace

void install_crash_report(const std::string& log_path, const std::string& version_text, bool fatal) {
  snprintf(logfile, sizeof logfile, "%s", log_path.c_str());
  snprintf(version, sizeof version, "%s", version_text.c_str());
  prepare_stack_trace();
  install_crash_cause_handlers();
  wasm_trap =
      reinterpret_cast<WasmTrap>(dlsym(RTLD_DEFAULT, "_ZN2v829TryHandleWebAssemblyTrapPosixEiP9siginfo_tPv"));
  handle(SIGALRM, alarm_signal, SA_RESTART);
  reports_enabled = fatal;
  if (fatal) {
    install_signal_stack();
    for (const int sig : kFatal) handle(sig, fatal_signal, SA_NODEFER | SA_ONSTACK);
  }
}

void set_watchdog(int64_t ms) {
  itimerval timer{};
  timer.it_value.tv_sec = ms / 1000;
  timer.it_value.tv_usec = ms % 1000 * 1000;
  setitimer(ITIMER_REAL, &timer, nullptr);
}

void set_crash_subject(Core* core) {
  subject_account.store(&MemoryAccount::current());
  subject.store(core);
}
Core* crash_subject() { return subject.load(); }

}  // namespace kvasir
