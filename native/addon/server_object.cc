#include "server_object.h"

#include "addon_values.h"
#include "base/memory/alloc.h"
#include "base/strings/text.h"
#include "base/system/clock.h"
#include "crash_report.h"
#include "deferred_calls.h"
#include "state/events.h"

namespace kvasir {

namespace {

// False once the thread is being terminated (worker.terminate(), process.exit()). Node-API has no query for
// this, but then refuses every call that could run JavaScript.
bool can_run_js(Napi::Env env) {
  bool equal = false;
  return napi_strict_equals(env, env.Undefined(), env.Undefined(), &equal) == napi_ok;
}

// Writes an encoded reply from a JavaScript string. Returns false if `value` is not a string. Unlike
// latin1_bytes(), it does not zero a buffer first, which matters for COMMAND and CLUSTER SLOTS, whose main
// cost is copying the reply. Not inlined, so that its buffer is not on the stack while a handler runs.
[[gnu::noinline]] bool write_string_reply(napi_env env, napi_value value, Reply& reply) {
  char buffer[8192];  // enough for INFO
  size_t size = 0;
  const napi_status status = napi_get_value_string_latin1(env, value, nullptr, 0, &size);
  if (status == napi_string_expected) return false;
  check_status(env, status);
  if (size < sizeof buffer) {
    check_status(env, napi_get_value_string_latin1(env, value, buffer, sizeof buffer, &size));
    write_reply(reply, {buffer, size});
    return true;
  }
  // The string is a rope, whose bytes V8 allocates only when they are read.
  // A muted client is not charged for what it is never sent.
  if (reply.muted ? reply.first_error == nullptr : !reply.charge(size)) return true;
  const std::unique_ptr<char[]> bytes(new char[size + 1]);
  check_status(env, napi_get_value_string_latin1(env, value, bytes.get(), size + 1, &size));
  write_reply(reply, {bytes.get(), size});
  return true;
}

}  // namespace

void write_reply(Reply& reply, Slice bytes) {
  if (bytes.size == 0) return;
  if (bytes[0] == '-') {
    // Written through error(), so that the error statistics count it.
    reply.error({bytes.data + 1, bytes.size - 3});
  } else {
    reply.raw(bytes);
  }
}

Napi::Function ServerObject::define(Napi::Env env) {
  return DefineClass(
      env, "NativeServer",
      {InstanceMethod<&ServerObject::stop>("stop"), InstanceMethod<&ServerObject::open_pipe>("openPipe"),
       InstanceMethod<&ServerObject::make_caller>("makeCaller"),
       InstanceMethod<&ServerObject::close_direct_clients>("closeDirectClients")});
}

namespace {

// Tools that list open handles, such as Jest, ask each async resource whether it keeps the process alive.
Napi::Object unreferenced_resource(Napi::Env env) {
  Napi::Object resource = Napi::Object::New(env);
  resource.Set("hasRef", Napi::Function::New(env, [](const Napi::CallbackInfo& info) -> Napi::Value {
                 return Napi::Boolean::New(info.Env(), false);
               }));
  return resource;
}

}  // namespace

ServerObject::ServerObject(const Napi::CallbackInfo& info)
    : Napi::ObjectWrap<ServerObject>(info), async_(info.Env(), "kvasir", unreferenced_resource(info.Env())) {
  const AccountScope account(*account_);
  const Napi::Env env = info.Env();
  const Napi::Object options = info[0].As<Napi::Object>();
  const Napi::Object callbacks = info[1].As<Napi::Object>();
  on_upcall_ = Napi::Persistent(callbacks.Get("upcall").As<Napi::Function>());
  on_program_ = Napi::Persistent(callbacks.Get("program").As<Napi::Function>());
  on_task_ = Napi::Persistent(callbacks.Get("task").As<Napi::Function>());
  on_log_ = Napi::Persistent(callbacks.Get("log").As<Napi::Function>());
  on_event_ = Napi::Persistent(callbacks.Get("event").As<Napi::Function>());
  Napi::Int32Array offsets = callbacks.Get("offsets").As<Napi::Int32Array>();
  offsets_ = Napi::Persistent(offsets);
  ends_ = {offsets.Data(), offsets.ElementLength()};
  // An idle server leaves its I/O buffers mostly untouched, but huge pages would make them resident.
  const SmallPageScope small_pages;
  engine_ = std::make_unique<Engine>(options.Get("databases").ToNumber().Int32Value(),
                                     options.Get("clustered").ToBoolean().Value(), this);
  uv_loop_t* loop = nullptr;
  check_status(env, napi_get_uv_event_loop(env, &loop));
  poller_ =
      std::make_unique<EpollPoller>(loop, options.Get("ownsThread").ToBoolean().Value(), [this] { turn(); });
  reactor_ = std::make_unique<Reactor>(engine_.get(), poller_.get());
  reactor_->secure(&kept_.tls);
  if (options.Get("embedded").ToBoolean().Value()) reactor_->force_aof_writes();
  engine_->load.sample_memory();
  kept_.startup_memory = engine_->load.note_used();
  set_crash_subject(&engine_->core);
  attach_bindings(info.This().As<Napi::Object>());
}

ServerObject::~ServerObject() {
  if (!account_) return;
  is_destroyed_ = true;
  const AccountScope account(*account_);
  if (engine_ && crash_subject() == &engine_->core) set_crash_subject(nullptr);
  kept_.aof_loader.reset();
  direct_.reset();
  reactor_.reset();
  kept_.bus.reset();
  poller_.reset();
  supervisor_.reset();
  drop_deferred_calls(this);
  kept_.dry_run.reset();
  engine_.reset();
}

// ------------------------------------------------------------------ entering JavaScript

void ServerObject::turn() {
  in_turn_ = true;
  {
    const ServerAtWork at_work;
    if (kept_.reports_turns) [[unlikely]]
      emit(TurnEvent{});
    if (direct_ != nullptr) direct_->before_turn();
    reactor_->turn();
    if (direct_ != nullptr && direct_->take_news()) report_pipe_news();
  }
  in_turn_ = false;
  if (scope_ != nullptr) {
    const napi_status closed = napi_close_callback_scope(Env(), scope_);
    CHECK(closed != napi_callback_scope_mismatch);
    scope_ = nullptr;
    handles_.reset();
  }
}

void ServerObject::enter_js() {
  DCHECK(!in_v8_interrupt());
  if (!in_turn_ || scope_ != nullptr) return;
  handles_.emplace(Env());
  // Napi::CallbackScope would create a resource object, which Node ignores.
  check_status(Env(), napi_open_callback_scope(Env(), Env().Undefined(), async_, &scope_));
}

template <class Notify>
void ServerObject::notify_js(const Notify& notify) {
  if (is_destroyed_) return;
  const HeapGrowthScope growth;
  enter_js();
  const Napi::HandleScope inner(Env());
  try {
    notify(Env());
  } catch (const Napi::Error&) {  // NOLINT(bugprone-empty-catch)
    // The callbacks catch their own errors, so an exception means that JavaScript could not run at all. There
    // is nowhere to report it.
  }
}

void ServerObject::upcall(Call& call) {
  if (engine_->core.busy != nullptr && in_v8_interrupt()) [[unlikely]]
    return supervisor_->answer_in_interrupt(call);
  const HeapGrowthScope growth;
  std::optional<ProgramCall> program;
  if (call.command.program != Program::kNone) {
    program = engine_->scripts.begin(call);
    if (!program) return;
  }
  try {
    if (program) {
      enter_program(call, *program);
    } else {
      enter_handler(call);
    }
  } catch (const Napi::Error& error) {
    command_threw(call, error);
  }
  if (program) engine_->scripts.end();
}

void ServerObject::command_threw(Call& call, const Napi::Error& error) {
  if (!can_run_js(Env())) {
    // The thread is being terminated, so a script may have stopped halfway. As after a crash, the script's
    // writes must reach no client, replica or file.
    reactor_->drop_connections();
    engine_->aof.discard();
    engine_->journal.discard();
    return;
  }
  const std::string& text = error.Message();
  engine_->core.log(LogLevel::kWarning, "Command '%s' failed: %s", call.command.fullname.c_str(),
                    text.c_str());
  call.reply().error("ERR internal error: " + text);
}

void ServerObject::enter_handler(Call& call) {
  enter_js();
  const Napi::Env env = Env();
  const Napi::HandleScope inner(env);
  napi_value args[10];
  check_status(env, napi_create_int32(env, call.command.id, &args[0]));
  check_status(env, napi_create_int64(env, static_cast<int64_t>(call.client.id), &args[1]));
  check_status(env, napi_create_int32(env, call.client.reply.resp, &args[2]));
  check_status(env, napi_create_int32(env, call.client.db, &args[3]));
  check_status(env, napi_get_boolean(env, call.client.peer_is_loopback(), &args[4]));
  check_status(env, napi_get_boolean(env, call.may_block(), &args[5]));
  const Client* const peer = call.client.flags.fake ? engine_->scripts.caller() : &call.client;
  check_status(env, napi_get_boolean(env, peer != nullptr && peer->over_tls(), &args[6]));
  check_status(env, napi_get_boolean(env, peer != nullptr && peer->over_ipv6(), &args[7]));
  check_status(env, napi_create_int32(env, call.argc(), &args[8]));
  args[9] = join_arguments(call, 0, false);
  if (args[9] == nullptr) return;
  const napi_value result = enter(on_upcall_, args, call);
  if (result == nullptr) return;
  // A result that is not a string means that the handler is asynchronous: the reply comes later, as the
  // answer to a task (state/waiting/task.h).
  if (!write_string_reply(env, result, call.reply())) await_reply(call);
}

napi_value ServerObject::join_arguments(Call& call, int first, bool text) {
  const std::span<const Slice> argv = call.argv.subspan(first);
  if (argv.size() > ends_.size()) {
    call.reply().error("ERR too many arguments");
    return nullptr;
  }
  if (!check_argument_size(call)) return nullptr;
  argument_bytes_.clear();
  auto end = ends_.begin();
  for (const Slice& s : argv) {
    argument_bytes_.append(s.data, s.size);
    *end++ = static_cast<int32_t>(argument_bytes_.size());
  }
  napi_value joined = nullptr;
  napi_status status;
  if (text && !is_ascii(argument_bytes_)) {
    std::u16string units;
    end = ends_.begin();
    for (const Slice& s : argv) {
      decode_text(s, &units);
      *end++ = static_cast<int32_t>(units.size());
    }
    status = napi_create_string_utf16(Env(), units.data(), units.size(), &joined);
  } else {
    status = napi_create_string_latin1(Env(), argument_bytes_.data(), argument_bytes_.size(), &joined);
  }
  if (argument_bytes_.size() > ScriptSupervisor::kUncheckedBytes) std::string().swap(argument_bytes_);
  if (status == napi_ok) return joined;
  // V8's strings have at most 2^29 characters.
  call.reply().error("ERR the total size of the arguments is too large for this command");
  return nullptr;
}

napi_value ServerObject::enter(const Napi::FunctionReference& function, std::span<const napi_value> args,
                               Call& call) {
  const Napi::Env env = Env();
  napi_value result = nullptr;
  if (napi_call_function(env, env.Undefined(), function.Value(), args.size(), args.data(), &result) ==
      napi_ok) {
    return result;
  }
  command_threw(call, Napi::Error::New(env));
  return nullptr;
}

void ServerObject::log(LogLevel level, Slice message) {
  if (in_v8_interrupt()) return defer_log(this, level, message);
  notify_js([&](Napi::Env env) {
    on_log_.Call({Napi::Number::New(env, static_cast<int>(level)), latin1(env, message)});
  });
}

void ServerObject::await_reply(const Call& call) {
  call.start_task();
  const Client& c = call.client;
  enter_js();
  const Napi::Env env = Env();
  const Napi::HandleScope inner(env);
  on_task_.Call({Napi::Number::New(env, static_cast<double>(c.id)),
                 Napi::Number::New(env, static_cast<double>(c.task->id))});
}

void ServerObject::close(Client& c) { reactor_->connections().close(static_cast<Connection&>(c)); }

void ServerObject::emit(const Event& event) {
  if (in_v8_interrupt()) {
    // These end the server, which must not wait for the script.
    if (std::holds_alternative<AofFailedEvent>(event) || std::holds_alternative<PanicEvent>(event))
      supervisor_->abandon();
    return defer_event(this, event);
  }
  notify_js([&](Napi::Env env) { on_event_.Call({js::event_to_js(env, event)}); });
}

// ------------------------------------------------------------------ calls from JavaScript

void ServerObject::attach_bindings(Napi::Object self) {
  for (const js::ServerBinding& binding : js::server_bindings()) {
    Napi::Object object = Napi::Object::New(Env());
    for (const auto& method : binding.methods) {
      const auto call = [this, method, wakes_loop = binding.wakes_loop](const Napi::CallbackInfo& info) {
        return call_binding(method, wakes_loop, info);
      };
      Napi::Function function = Napi::Function::New(Env(), call, method.name);
      // Keeps this object alive for as long as the function can be called.
      function.Set("server", self);
      object.Set(method.name, function);
    }
    self.Set(binding.name, object);
  }
}

Napi::Value ServerObject::call_binding(const js::Method<js::BindingContext>& method, bool wakes_loop,
                                       const Napi::CallbackInfo& info) {
  if (!reactor_) throw Napi::Error::New(Env(), "the server is closed");
  const AccountScope account(*account_);
  const ServerAtWork at_work;
  poller_->note_call();
  const Napi::Value result = method.invoke({Env(), *this, *engine_, engine_->core, *reactor_, kept_}, info);
  if (wakes_loop) poller_->wake();
  return result;
}

// Stops the server permanently: closes listeners and connections, and detaches from the event loop.
Napi::Value ServerObject::stop(const Napi::CallbackInfo& info) {
  if (reactor_) {
    const AccountScope account(*account_);
    kept_.aof_loader.reset();
    reactor_->shutdown();
    direct_.reset();
    reactor_.reset();
    kept_.bus.reset();
    poller_.reset();
    // The callbacks indirectly refer to this object. Without a reset, the cycle would never be collected.
    on_upcall_.Reset();
    on_program_.Reset();
    on_terminated_.Reset();
    supervisor_.reset();
    drop_deferred_calls(this);
    on_task_.Reset();
    on_log_.Reset();
    on_event_.Reset();
    on_pipe_news_.Reset();
    offsets_.Reset();
    reply_constants_.reset();
    if (crash_subject() == &engine_->core) set_crash_subject(nullptr);
    kept_.dry_run.reset();
    engine_.reset();
    kept_.cluster_lock.release();
    kept_.emergency_log.set_file("");
    account_.reset();
  }
  return info.Env().Undefined();
}

}  // namespace kvasir
