#include "script_watchdog.h"

#include <dlfcn.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <tuple>
#include <vector>

#include "addon_values.h"
#include "v8_workers.h"

namespace kvasir {

namespace {

constexpr std::chrono::milliseconds kInterruptInterval{10};
// The timer sleeps after this many intervals without a script.
constexpr int kIdleIntervals = 20;
// A script that uses less stack than this cannot be near V8's limit, which is 864 KB or more.
constexpr size_t kShallowStack = 384 << 10;
// Stack for the server's JavaScript. V8 needs 40 KB just to compile a function on its first call.
constexpr size_t kServerStack = 128 << 10;
// The supervisor does not run with less than kServerStack left. A script that stays there for this many
// interrupts is terminated, because nothing else could stop it.
constexpr int kMaxFailedInterrupts = 50;

// An interrupt cannot be withdrawn and may arrive after its watchdog is gone, so it carries no pointer.
thread_local ScriptWatchdog* active_watchdog = nullptr;
// The consecutive interrupts of the running script in which the supervisor could not run.
thread_local int failed_interrupts = 0;

// Up to Node 23, all regular expressions of an isolate write their match offsets to one buffer. A global
// replace or match collects several matches there, and can be interrupted between them. Any expression that
// the interrupt runs would overwrite them, so this class restores the buffer. Later versions give a nested
// expression a buffer of its own, and lack the symbol.
class SavedRegExpMatches {
 public:
  explicit SavedRegExpMatches(void* isolate) {
    static const auto buffer_of = reinterpret_cast<int32_t* (*)(void*)>(dlsym(
        RTLD_DEFAULT, "_ZN2v88internal17ExternalReference32address_of_static_offsets_vectorEPNS0_7IsolateE"));
    if (buffer_of == nullptr) return;
    buffer_ = buffer_of(isolate);
    std::copy_n(buffer_, saved_.size(), saved_.begin());
  }
  ~SavedRegExpMatches() {
    if (buffer_ != nullptr) std::ranges::copy(saved_, buffer_);
  }
  SavedRegExpMatches(const SavedRegExpMatches&) = delete;
  SavedRegExpMatches& operator=(const SavedRegExpMatches&) = delete;

 private:
  int32_t* buffer_ = nullptr;
  std::array<int32_t, 128> saved_{};  // V8's kJSRegexpStaticOffsetsVectorSize
};

uintptr_t stack_address() { return reinterpret_cast<uintptr_t>(__builtin_frame_address(0)); }

void discard_exception(napi_env env) {
  napi_value ignored = nullptr;
  check_status(env, napi_get_and_clear_last_exception(env, &ignored));
}

}  // namespace

ScriptWatchdog::ScriptWatchdog(const Napi::Object& supervisor)
    : env_(supervisor.Env()),
      supervisor_(Napi::Persistent(supervisor)),
      stack_probe_(Napi::Persistent(env_.RunScript("() => {}").As<Napi::Function>())) {}

ScriptWatchdog::~ScriptWatchdog() {
  if (!timer_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  wake_.notify_one();
  timer_.join();
}

std::optional<napi_value> ScriptWatchdog::watch(napi_value function, std::span<const napi_value> args) {
  const bool was_watching = watching_.exchange(true);
  if (timer_idle_) start_timer();
  ScriptWatchdog* const outer = std::exchange(active_watchdog, this);
  const uintptr_t outer_base = std::exchange(stack_base_, stack_address());
  const bool was_in_script = std::exchange(in_script_, true);
  failed_interrupts = 0;
  napi_value result = nullptr;
  const napi_status status =
      napi_call_function(env_, env_.Undefined(), function, args.size(), args.data(), &result);
  in_script_ = was_in_script;
  stack_base_ = outer_base;
  active_watchdog = outer;
  watching_.store(was_watching, std::memory_order_relaxed);
  if (!std::exchange(terminating_, false)) return status == napi_ok ? result : nullptr;
  isolate_.cancel_termination();
  discard_exception(env_);
  return std::nullopt;
}

bool ScriptWatchdog::ServerCall::may_proceed() const {
  const Napi::Env env = watchdog_.env_;
  if (watchdog_.terminating_) {
    // This fails only if an exception is pending already or the thread is ending. Either stops the script.
    std::ignore = napi_throw_error(env, nullptr, "the script is being terminated");
    return false;
  }
  if (watchdog_.stack_base_ - stack_address() < kShallowStack) return true;
  // Tests for kServerStack bytes of free stack by calling a function with that many bytes of arguments. V8
  // throws its stack overflow error if they do not fit.
  const std::vector<napi_value> args(kServerStack / sizeof(void*), env.Undefined());
  return napi_call_function(env, args[0], watchdog_.stack_probe_.Value(), args.size(), args.data(),
                            nullptr) == napi_ok;
}

void ScriptWatchdog::on_interrupt(void* isolate, void* /*data*/) {
  ScriptWatchdog* const self = active_watchdog;
  // Interrupt requests accumulate during a slow command. Only one of them needs handling.
  if (self == nullptr || !self->in_script_ || self->terminating_ || !self->interrupt_due_.exchange(false))
    return;
  const Napi::HandleScope handles(self->env_);
  const ServerCall call(self);
  const SavedRegExpMatches matches(isolate);
  const napi_value must_stop = call.may_proceed() ? self->ask_supervisor("interrupt", 0) : nullptr;
  discard_exception(self->env_);
  failed_interrupts = must_stop == nullptr ? failed_interrupts + 1 : 0;
  self->terminating_ = self->is_true(must_stop) || failed_interrupts >= kMaxFailedInterrupts;
  if (self->terminating_) self->isolate_.terminate_execution();
}

napi_value ScriptWatchdog::ask_supervisor(const char* method, size_t argument) const {
  const napi_value supervisor = supervisor_.Value();
  const napi_value number = Napi::Number::New(env_, static_cast<double>(argument));
  napi_value function = nullptr;
  napi_value result = nullptr;
  if (napi_get_named_property(env_, supervisor, method, &function) == napi_ok &&
      napi_call_function(env_, supervisor, function, 1, &number, &result) == napi_ok) {
    return result;
  }
  discard_exception(env_);
  return nullptr;
}

bool ScriptWatchdog::is_true(napi_value value) const {
  bool result = false;
  return value != nullptr && napi_get_value_bool(env_, value, &result) == napi_ok && result;
}

void ScriptWatchdog::start_timer() {
  const std::lock_guard lock(mutex_);
  timer_idle_ = false;
  if (!timer_.joinable()) timer_ = std::thread([this] { run_timer(); });
  wake_.notify_one();
}

void ScriptWatchdog::run_timer() {
  for (int idle = 0;; idle++) {
    update_v8_workers(true);
    std::this_thread::sleep_for(kInterruptInterval);
    std::unique_lock lock(mutex_);
    if (closing_) return;
    // Set before watching_ is read. watch() sets watching_ before it reads timer_idle_, so at least one of
    // the two threads sees the other's store.
    timer_idle_ = idle >= kIdleIntervals;
    if (watching_) {
      idle = 0;
      timer_idle_ = false;
      interrupt_due_ = true;
      isolate_.request_interrupt(on_interrupt);
    } else if (timer_idle_) {
      idle = 0;
      update_v8_workers(false);
      wake_.wait(lock, [this] { return closing_ || !timer_idle_; });
    }
  }
}

}  // namespace kvasir
