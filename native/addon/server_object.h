// The JavaScript face of one server's data plane: class NativeServer (src/native/addon.ts describes it).
#pragma once

#include <napi.h>

#include <memory>
#include <optional>
#include <string>

#include "base/memory_account.h"
#include "bindings/generated.h"
#include "engine/engine.h"
#include "epoll_poller.h"
#include "net/reactor.h"
#include "program_values.h"
#include "script_watchdog.h"

namespace kvasir {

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
  friend struct js::ScriptsBinding;

  // Adds one property per binding to the JavaScript object.
  void attach_bindings(Napi::Object self);
  // Every binding method is called through here. Throws after stop().
  Napi::Value call_binding(const js::Method<js::BindingContext>& method, bool wakes_loop,
                           const Napi::CallbackInfo& info);
  Napi::Value stop(const Napi::CallbackInfo& info);

  // server_script.cc
  Napi::Value script_caller(bool text);
  void name_commands();  // fills program_words_
  bool add_by_number(napi_env env, napi_value value, bool is_name);
  template <bool kText>
  static napi_value call_from_script(napi_env env, napi_callback_info info);
  // Replies with an error and returns false if the arguments are too large for the JavaScript heap.
  bool check_argument_size(Call& call);
  void enter_program(Call& call, const ProgramCall& program);

  void enter_handler(Call& call);
  // The arguments from `first` on as one string; ends_ has where each of them ends. text: as base/text.h
  // decodes them. nullptr: it cannot be, and the client has been told why.
  napi_value join_arguments(Call& call, int first, bool text);
  // nullptr: it has thrown, and command_threw() has dealt with that.
  napi_value enter(const Napi::FunctionReference& function, std::span<const napi_value> args, Call& call);
  void turn();
  // The scope in which JavaScript is entered: opened by the first entry of a turn, closed after the turn, so
  // that promise reactions run outside of it. Outside a turn there is nothing to open: we were called from
  // JavaScript.
  void enter_js();
  // Lets the client wait for the reply that an upcall has promised.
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
  Napi::FunctionReference on_upcall_, on_program_, on_task_, on_log_, on_event_;
  Napi::Reference<Napi::Int32Array> offsets_;
  std::span<int32_t> ends_;  // what is in offsets_
  std::string argument_bytes_;
  std::vector<std::string> program_words_;  // names of commands, as programs may write them
  ProgramStrings program_strings_;          // arguments of the command that a program runs, or its result
  std::unique_ptr<ReplyConstants> reply_constants_;
  std::unique_ptr<ScriptWatchdog> watchdog_;
  Napi::AsyncContext async_;
  bool in_turn_ = false;
  std::optional<Napi::HandleScope> handles_;
  std::optional<Napi::CallbackScope> scope_;
};

// An encoded reply.
void write_reply(Reply& reply, Slice bytes);

}  // namespace kvasir
