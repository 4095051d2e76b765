// Interrupts a running script every 10 ms, so that its limits hold even inside a built-in such as a regular
// expression. A timer thread requests a V8 interrupt, which V8 runs on the script's thread, on top of the
// script's stack. No JavaScript may run there.
#pragma once

#include <napi.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <span>
#include <thread>
#include <utility>

#include "v8_isolate.h"

namespace kvasir {

class ScriptWatchdog {
 public:
  // `check` runs in each interrupt, and returns true to terminate the script.
  ScriptWatchdog(Napi::Env env, std::function<bool()> check);
  ~ScriptWatchdog();
  ScriptWatchdog(const ScriptWatchdog&) = delete;
  ScriptWatchdog& operator=(const ScriptWatchdog&) = delete;

  // Calls a function with interrupts on. Returns nothing if it was terminated, and nullptr if it threw.
  std::optional<napi_value> watch(napi_value function, std::span<const napi_value> args);
  // Takes effect when the script next runs.
  void terminate();
  // False, with an exception pending, if the script is being terminated or has left too little stack for the
  // server's own JavaScript.
  [[nodiscard]] bool may_call_server() const;

  [[nodiscard]] bool can_interrupt() const { return can_interrupt_; }
  // Whether an interrupt is due that this Node cannot deliver. The script's ticks then do its work.
  bool take_missed_interrupt() { return !can_interrupt_ && interrupt_due_.exchange(false); }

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

   private:
    ScriptWatchdog& watchdog_;
    bool was_in_script_;
  };

 private:
  static void on_interrupt(void* isolate, void* data);
  void start_timer();
  void run_timer();

  Napi::Env env_;
  V8Isolate isolate_;
  const bool can_interrupt_ = isolate_.can_interrupt();
  std::function<bool()> check_;
  Napi::FunctionReference stack_probe_;
  uintptr_t stack_base_ = 0;  // of the innermost watch(); 0: none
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
