// The JavaScript face of one server's data plane: class NativeServer (src/native/addon.ts describes it).
#pragma once

#include <napi.h>

#include <memory>
#include <optional>
#include <string>

#include "base/alloc.h"
#include "base/control_plane_memory.h"
#include "base/file_lock.h"
#include "engine/aof_loader.h"
#include "engine/engine.h"
#include "engine/rehearsal.h"
#include "epoll_poller.h"
#include "net/reactor.h"
#include "program_values.h"
#include "script_watchdog.h"
#include "tls_contexts.h"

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
  void control(const char* event, Slice detail) override;

 private:
  Napi::Value load_commands(const Napi::CallbackInfo& info);
  Napi::Value rename_command(const Napi::CallbackInfo& info);
  Napi::Value setting(const Napi::CallbackInfo& info);
  Napi::Value listen_tcp(const Napi::CallbackInfo& info);
  Napi::Value listen_unix(const Napi::CallbackInfo& info);
  Napi::Value close_listeners(const Napi::CallbackInfo& info);
  Napi::Value cron(const Napi::CallbackInfo& info);
  Napi::Value changes(const Napi::CallbackInfo& info);
  Napi::Value redact(const Napi::CallbackInfo& info);
  Napi::Value stop(const Napi::CallbackInfo& info);
  Napi::Value save_now(const Napi::CallbackInfo& info);
  Napi::Value load_rdb(const Napi::CallbackInfo& info);
  Napi::Value load_figures(const Napi::CallbackInfo& info);
  Napi::Value saved(const Napi::CallbackInfo& info);
  Napi::Value begin_save(const Napi::CallbackInfo& info);
  Napi::Value cancel_save(const Napi::CallbackInfo& info);
  Napi::Value save_progress(const Napi::CallbackInfo& info);
  Napi::Value stats(const Napi::CallbackInfo& info);
  Napi::Value reset_stats(const Napi::CallbackInfo& info);
  Napi::Value command_stats(const Napi::CallbackInfo& info);
  Napi::Value keyspace(const Napi::CallbackInfo& info);
  Napi::Value commandlog(const Napi::CallbackInfo& info);
  Napi::Value latency(const Napi::CallbackInfo& info);
  Napi::Value histograms(const Napi::CallbackInfo& info);
  Napi::Value client_stats(const Napi::CallbackInfo& info);
  Napi::Value memory(const Napi::CallbackInfo& info);
  Napi::Value purge(const Napi::CallbackInfo& info);
  Napi::Value collate(const Napi::CallbackInfo& info);
  Napi::Value identity(const Napi::CallbackInfo& info);
  Napi::Value answer_task(const Napi::CallbackInfo& info);
  Napi::Value halt(const Napi::CallbackInfo& info);
  Napi::Value drop_connections(const Napi::CallbackInfo& info);
  Napi::Value connect_local(const Napi::CallbackInfo& info);
  Napi::Value debug(const Napi::CallbackInfo& info);  // server_debug.cc
  // server_aof.cc
  Napi::Value aof(const Napi::CallbackInfo& info);
  Napi::Value load_aof_begin(const Napi::CallbackInfo& info);
  Napi::Value load_aof_run(const Napi::CallbackInfo& info);
  // server_replication.cc
  Napi::Value replication(const Napi::CallbackInfo& info);
  Napi::Value begin_sync(const Napi::CallbackInfo& info);
  Napi::Value link(const Napi::CallbackInfo& info);     // server_link.cc
  Napi::Value cluster(const Napi::CallbackInfo& info);  // server_cluster.cc
  // server_script.cc
  Napi::Value script(const Napi::CallbackInfo& info);
  Napi::Value script_caller(const Napi::CallbackInfo& info);
  void name_commands();  // fills program_words_
  bool add_by_number(napi_env env, napi_value value, bool is_name);
  template <bool kText>
  static napi_value call_from_script(napi_env env, napi_callback_info info);
  // Replies with an error and returns false if the arguments are too large for the JavaScript heap.
  bool check_argument_size(Call& call);
  void enter_program(Call& call, const ProgramCall& program);
  Napi::Value debugger(const Napi::CallbackInfo& info);  // server_debugger.cc
  Napi::Value acl(const Napi::CallbackInfo& info);       // server_acl.cc
  Napi::Value tls(const Napi::CallbackInfo& info);       // server_tls.cc

  // What methods work on; a method called after stop() throws.
  Engine& engine(const Napi::CallbackInfo& info) {
    if (!engine_) throw Napi::Error::New(info.Env(), "the server is closed");
    return *engine_;
  }
  Reactor& reactor(const Napi::CallbackInfo& info) {
    if (!reactor_) throw Napi::Error::New(info.Env(), "the server is closed");
    return *reactor_;
  }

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

  HeapScope heap_;
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<EpollPoller> poller_;
  TlsContexts tls_;
  std::unique_ptr<Reactor> reactor_;
  std::unique_ptr<AofLoader> aof_loader_;  // while a file is loaded
  Napi::FunctionReference on_upcall_, on_program_, on_task_, on_log_, on_control_;
  Napi::Reference<Napi::Int32Array> offsets_;
  std::span<int32_t> ends_;  // what is in offsets_
  std::string argument_bytes_;
  std::vector<std::string> program_words_;  // names of commands, as programs may write them
  ProgramStrings program_strings_;          // arguments of the command that a program runs, or its result
  Napi::ObjectReference ok_;                // { ok: 'OK' }
  std::unique_ptr<Rehearsal> rehearsal_;    // while a script is debugged whose changes shall not stay
  std::unique_ptr<ScriptWatchdog> watchdog_;
  ControlPlaneMemory control_plane_memory_;
  Napi::AsyncContext async_;
  bool in_turn_ = false;
  FileLock cluster_lock_;
  size_t startup_memory_ = 0;  // used_memory() of the server before it held anything
  std::optional<Napi::HandleScope> handles_;
  std::optional<Napi::CallbackScope> scope_;
};

// server_persist.cc: how files of the dataset are to be written, as JavaScript says it, and why one was not.
BackgroundSaves::Options save_options(const Engine& engine, const Napi::Object& how);
Napi::Object save_failure(Napi::Env env, const char* operation, int number);

// settings.cc: sets one value of Settings (or what depends on it) by its configuration name. False: unknown
// name.
bool apply_setting(Engine& engine, const std::string& name, const Napi::Value& value);

// An encoded reply.
void write_reply(Reply& reply, const std::string& bytes);

}  // namespace kvasir
