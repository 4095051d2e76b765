#include "script_watchdog.h"

#include <chrono>
#include <tuple>
#include <vector>

#include "addon_values.h"
#include "deferred_calls.h"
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

// An interrupt cannot be withdrawn and may arrive after its watchdog is gone, so it carries no pointer.
thread_local ScriptWatchdog* active_watchdog = nullptr;

uintptr_t stack_address() { return reinterpret_cast<uintptr_t>(__builtin_frame_address(0)); }

void discard_exception(napi_env env) {
  napi_value ignored = nullptr;
  check_status(env, napi_get_and_clear_last_exception(env, &ignored));
}

}  // namespace

ScriptWatchdog::ScriptWatchdog(Napi::Env env, std::function<bool()> check)
    : env_(env),
      check_(std::move(check)),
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

void ScriptWatchdog::terminate() {
  terminating_ = true;
  isolate_.terminate_execution();
}

bool ScriptWatchdog::may_call_server() const {
  if (terminating_) {
    // This fails only if an exception is pending already or the thread is ending. Either stops the script.
    std::ignore = napi_throw_error(env_, nullptr, "the script is being terminated");
    return false;
  }
  if (stack_base_ < stack_address() + kShallowStack) return true;
  // Tests for kServerStack bytes of free stack by calling a function with that many bytes of arguments. V8
  // throws its stack overflow error if they do not fit.
  const std::vector<napi_value> args(kServerStack / sizeof(void*), env_.Undefined());
  return napi_call_function(env_, args[0], stack_probe_.Value(), args.size(), args.data(), nullptr) ==
         napi_ok;
}

void ScriptWatchdog::on_interrupt(void* /*isolate*/, void* /*data*/) {
  ScriptWatchdog* const self = active_watchdog;
  if (self == nullptr || !self->can_interrupt_ || !self->in_script_ || self->terminating_) return;
  // Interrupt requests accumulate during a slow command. Only one of them needs handling.
  if (!self->interrupt_due_.exchange(false)) return;
  const InterruptScope interrupt;
  if (self->check_()) self->terminate();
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
