// The JavaScript interface of one server's data plane: class NativeServer, declared in src/native/addon.ts.
#pragma once

#include <napi.h>

#include <memory>
#include <optional>
#include <string>

#include "base/memory/memory_account.h"
#include "bindings/generated.h"
#include "direct_values.h"
#include "engine/engine.h"
#include "epoll_poller.h"
#include "net/direct/direct_clients.h"
#include "net/reactor.h"
#include "program_values.h"
#include "script_supervisor.h"

namespace kvasir {

// Exists while a server is at work on this thread. Application code that runs meanwhile, such as a replaced
// `Date`, cannot run a command on any server, because the servers share NativeCallbacks::offsets.
class ServerAtWork {
 public:
  ServerAtWork() { depth_++; }
  ~ServerAtWork() { depth_--; }
  ServerAtWork(const ServerAtWork&) = delete;
  ServerAtWork& operator=(const ServerAtWork&) = delete;

  [[nodiscard]] bool is_nested() const { return depth_ > 1; }

 private:
  static inline thread_local int thread_depth = 0;
  int& depth_ = thread_depth;
};

class ServerObject final : public Napi::ObjectWrap<ServerObject>, public Hooks {
 public:
  static Napi::Function define(Napi::Env env);
  explicit ServerObject(const Napi::CallbackInfo& info);
  ~ServerObject() override;

  // Hooks
  void upcall(Call& call) override;
  void log(LogLevel level, Slice message) override;
  void close(Client& c) override;
  void emit(const Event& event) override;

 private:
  friend struct js::BusBinding;
  friend struct js::ScriptsBinding;

  // Adds one property per binding to the JavaScript object.
  void attach_bindings(Napi::Object self);
  // Every binding method is called through here. Throws after stop().
  Napi::Value call_binding(const js::Method<js::BindingContext>& method, bool wakes_loop,
                           const Napi::CallbackInfo& info);
  Napi::Value stop(const Napi::CallbackInfo& info);

  // Defined in server_direct.cc.
  struct Answer;
  struct Caller;
  DirectClients& direct();
  Napi::Value open_pipe(const Napi::CallbackInfo& info);
  Napi::Value make_caller(const Napi::CallbackInfo& info);
  Napi::Value close_direct_clients(const Napi::CallbackInfo& info);
  static napi_value call_synchronously(napi_env env, napi_callback_info info);
  Answer run_synchronously(Caller& caller, std::span<const napi_value> args);
  void report_pipe_news();

  // Defined in server_script.cc.
  Napi::Value script_caller(bool text);
  void name_commands();  // fills program_words_
  bool add_by_number(napi_env env, napi_value value, bool is_name);
  template <bool kText>
  static napi_value call_from_script(napi_env env, napi_callback_info info);
  // Replies with an error and returns false if the arguments are too large for the JavaScript heap.
  bool check_argument_size(Call& call);
  void enter_program(Call& call, const ProgramCall& program);

  void enter_handler(Call& call);
  // Joins the arguments from `first` on into one string, and stores their end offsets in ends_. text: decode
  // them with base/strings/text.h. Returns nullptr on failure, after replying with an error.
  napi_value join_arguments(Call& call, int first, bool text);
  // Returns nullptr if the function threw, after command_threw() has handled it.
  napi_value enter(const Napi::FunctionReference& function, std::span<const napi_value> args, Call& call);
  void turn();
  // Opens the callback scope on a turn's first call into JavaScript. It is closed after the turn, so that
  // promise reactions run outside the turn. Outside a turn no scope is needed: JavaScript has called us.
  void enter_js();
  // Blocks the client until an asynchronous upcall delivers its reply.
  void await_reply(const Call& call);
  // Runs `notify`, which calls a callback that returns nothing. No exception reaches the core.
  template <class Notify>
  void notify_js(const Notify& notify);
  // Handles an exception out of a command's handler or script.
  void command_threw(Call& call, const Napi::Error& error);

  std::shared_ptr<MemoryAccount> account_ = MemoryAccount::create();  // empty after stop()
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<EpollPoller> poller_;
  js::BindingState kept_;
  std::unique_ptr<Reactor> reactor_;
  std::unique_ptr<DirectClients> direct_;  // since the application's first call
  Napi::FunctionReference on_upcall_, on_program_, on_terminated_, on_task_, on_log_, on_event_,
      on_pipe_news_;
  Napi::Reference<Napi::Int32Array> offsets_;
  std::span<int32_t> ends_;  // the contents of offsets_
  std::string argument_bytes_;
  std::vector<std::string> program_words_;  // command names in lower and upper case, for scripts
  ProgramStrings program_strings_;  // arguments of the command that a script runs, or the script's result
  std::unique_ptr<ReplyConstants> reply_constants_;
  std::unique_ptr<ScriptSupervisor> supervisor_;
  Napi::AsyncContext async_;
  bool in_turn_ = false;
  // The destructor has begun. It runs for a live server only while Node frees the thread's JavaScript.
  bool is_destroyed_ = false;
  std::optional<Napi::HandleScope> handles_;
  napi_callback_scope scope_ = nullptr;
};

// Writes an already encoded reply.
void write_reply(Reply& reply, Slice bytes);

}  // namespace kvasir
