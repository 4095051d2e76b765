// Interrupts a running script every 10 ms, so that src/scripting/execution.ts can check its memory and answer
// other clients even inside a built-in such as a regular expression.
//
// A timer thread requests a V8 interrupt. V8 runs it on the script's thread, on top of the script's stack,
// where it calls the supervisor's `interrupt`. V8's inspector runs JavaScript in interrupts in the same way.
// The supervisor must not touch the script's objects. If it returns true, the script is terminated.
#pragma once

#include <napi.h>

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <span>
#include <thread>
#include <utility>

#include "v8_isolate.h"

namespace kvasir {

class ScriptWatchdog {
 public:
  // supervisor: a ScriptSupervisor (src/native/addon.ts).
  explicit ScriptWatchdog(const Napi::Object& supervisor);
  ~ScriptWatchdog();
  ScriptWatchdog(const ScriptWatchdog&) = delete;
  ScriptWatchdog& operator=(const ScriptWatchdog&) = delete;

  // Calls a function with interrupts on. Returns nothing if it was terminated, and nullptr if it threw.
  std::optional<napi_value> watch(napi_value function, std::span<const napi_value> args);
  // Tells the supervisor that the script was terminated. Returns the reply for the script's client.
  napi_value reply_after_termination() const { return ask_supervisor("terminated", 0); }

  // Whether the JavaScript heap can take `bytes` more.
  [[nodiscard]] bool has_room(size_t bytes) const {
    return bytes < kUncheckedBytes || is_true(ask_supervisor("hasRoom", bytes));
  }

  // Marks a call from the script into the server, during which the script is neither interrupted nor
  // terminated.
  class ServerCall {
   public:
    explicit ServerCall(ScriptWatchdog* watchdog)
        : watchdog_(*watchdog), was_in_script_(std::exchange(watchdog->in_script_, false)) {}
    ~ServerCall() {
      watchdog_.in_script_ = was_in_script_;
      // The server's own JavaScript may have consumed an interrupt that was meant for the script.
      if (was_in_script_ && watchdog_.interrupt_due_.load(std::memory_order_relaxed))
        watchdog_.isolate_.request_interrupt(on_interrupt);
    }
    ServerCall(const ServerCall&) = delete;
    ServerCall& operator=(const ServerCall&) = delete;

    // False, with an exception pending, if the script is being terminated or has left too little stack for
    // the server's own JavaScript.
    [[nodiscard]] bool may_proceed() const;

   private:
    ScriptWatchdog& watchdog_;
    bool was_in_script_;
  };

  // Smaller allocations are left to the periodic check.
  static constexpr size_t kUncheckedBytes = 4 << 20;

 private:
  static void on_interrupt(void* isolate, void* data);
  void start_timer();
  void run_timer();
  // Returns nullptr if the method threw, as it does on a stack overflow.
  napi_value ask_supervisor(const char* method, size_t argument) const;
  bool is_true(napi_value value) const;

  Napi::Env env_;
  V8Isolate isolate_;
  Napi::ObjectReference supervisor_;
  Napi::FunctionReference stack_probe_;
  uintptr_t stack_base_ = 0;  // of the innermost watch()
  bool in_script_ = false;
  bool terminating_ = false;

  // Shared with the timer thread.
  std::atomic<bool> watching_ = false;
  std::atomic<bool> interrupt_due_ = false;
  std::atomic<bool> timer_idle_ = true;
  std::mutex mutex_;
  std::condition_variable wake_;
  bool closing_ = false;  // guarded by mutex_
  std::thread timer_;     // started by the first script
};

}  // namespace kvasir
