#include "server_object.h"

#include <unordered_map>

#include "addon_values.h"
#include "base/clock.h"
#include "base/text.h"
#include "commands/handlers.h"
#include "crash_report.h"
#include "keyspace/lazyfree.h"
#include "state/client_info.h"

namespace kvasir {

namespace {

Program program_of(const std::string& command) {
  if (command == "eval" || command == "eval_ro") return Program::kSource;
  if (command == "evalsha" || command == "evalsha_ro") return Program::kDigest;
  return command == "fcall" || command == "fcall_ro" ? Program::kFunction : Program::kNone;
}

// A command whose handler is in TypeScript. One that could not be answered at once has its reply now.
void run_upcall(Call& call) {
  if (call.client.task == nullptr) return call.core.hooks->upcall(call);
  const std::unique_ptr<Task> task = std::move(call.client.task);
  write_reply(call.reply(), task->answer);
}

// False once the thread is being terminated (worker.terminate(), process.exit()). Node-API has no query for
// this, but then refuses every call that could run JavaScript.
bool can_run_js(Napi::Env env) {
  bool equal = false;
  return napi_strict_equals(env, env.Undefined(), env.Undefined(), &equal) == napi_ok;
}

}  // namespace

void write_reply(Reply& reply, const std::string& bytes) {
  if (bytes.empty()) return;
  if (bytes[0] == '-') {
    // Through error(), so that it is counted.
    reply.error({bytes.data() + 1, bytes.size() - 3});
  } else {
    reply.raw(bytes);
  }
}

Napi::Function ServerObject::define(Napi::Env env) {
  return DefineClass(env, "NativeServer",
                     {
                         InstanceMethod<&ServerObject::load_commands>("loadCommands"),
                         InstanceMethod<&ServerObject::rename_command>("renameCommand"),
                         InstanceMethod<&ServerObject::setting>("setting"),
                         InstanceMethod<&ServerObject::listen_tcp>("listenTcp"),
                         InstanceMethod<&ServerObject::listen_unix>("listenUnix"),
                         InstanceMethod<&ServerObject::close_listeners>("closeListeners"),
                         InstanceMethod<&ServerObject::cron>("cron"),
                         InstanceMethod<&ServerObject::changes>("changes"),
                         InstanceMethod<&ServerObject::redact>("redact"),
                         InstanceMethod<&ServerObject::stop>("stop"),
                         InstanceMethod<&ServerObject::save_now>("saveNow"),
                         InstanceMethod<&ServerObject::load_rdb>("loadRdb"),
                         InstanceMethod<&ServerObject::load_figures>("loading"),
                         InstanceMethod<&ServerObject::saved>("saved"),
                         InstanceMethod<&ServerObject::begin_save>("beginSave"),
                         InstanceMethod<&ServerObject::cancel_save>("cancelSave"),
                         InstanceMethod<&ServerObject::save_progress>("saveProgress"),
                         InstanceMethod<&ServerObject::stats>("stats"),
                         InstanceMethod<&ServerObject::reset_stats>("resetStats"),
                         InstanceMethod<&ServerObject::command_stats>("commandStats"),
                         InstanceMethod<&ServerObject::keyspace>("keyspace"),
                         InstanceMethod<&ServerObject::commandlog>("commandlog"),
                         InstanceMethod<&ServerObject::latency>("latency"),
                         InstanceMethod<&ServerObject::histograms>("histograms"),
                         InstanceMethod<&ServerObject::client_stats>("clientStats"),
                         InstanceMethod<&ServerObject::memory>("memory"),
                         InstanceMethod<&ServerObject::purge>("purge"),
                         InstanceMethod<&ServerObject::collate>("collate"),
                         InstanceMethod<&ServerObject::identity>("identity"),
                         InstanceMethod<&ServerObject::answer_task>("answerTask"),
                         InstanceMethod<&ServerObject::halt>("halt"),
                         InstanceMethod<&ServerObject::drop_connections>("dropConnections"),
                         InstanceMethod<&ServerObject::connect_local>("connectLocal"),
                         InstanceMethod<&ServerObject::debug>("debug"),
                         InstanceMethod<&ServerObject::aof>("aof"),
                         InstanceMethod<&ServerObject::load_aof_begin>("loadAofBegin"),
                         InstanceMethod<&ServerObject::load_aof_run>("loadAofRun"),
                         InstanceMethod<&ServerObject::replication>("replication"),
                         InstanceMethod<&ServerObject::begin_sync>("beginSync"),
                         InstanceMethod<&ServerObject::link>("link"),
                         InstanceMethod<&ServerObject::cluster>("cluster"),
                         InstanceMethod<&ServerObject::script>("script"),
                         InstanceMethod<&ServerObject::script_caller>("scriptCaller"),
                         InstanceMethod<&ServerObject::debugger>("debugger"),
                         InstanceMethod<&ServerObject::acl>("acl"),
                         InstanceMethod<&ServerObject::tls>("tls"),
                     });
}

ServerObject::ServerObject(const Napi::CallbackInfo& info)
    : Napi::ObjectWrap<ServerObject>(info), async_(info.Env(), "kvasir") {
  const Napi::Env env = info.Env();
  const Napi::Object options = info[0].As<Napi::Object>();
  const Napi::Object callbacks = info[1].As<Napi::Object>();
  on_upcall_ = Napi::Persistent(callbacks.Get("upcall").As<Napi::Function>());
  on_program_ = Napi::Persistent(callbacks.Get("program").As<Napi::Function>());
  on_task_ = Napi::Persistent(callbacks.Get("task").As<Napi::Function>());
  on_log_ = Napi::Persistent(callbacks.Get("log").As<Napi::Function>());
  on_control_ = Napi::Persistent(callbacks.Get("control").As<Napi::Function>());
  Napi::Int32Array offsets = callbacks.Get("offsets").As<Napi::Int32Array>();
  offsets_ = Napi::Persistent(offsets);
  ends_ = {offsets.Data(), offsets.ElementLength()};
  engine_ = std::make_unique<Engine>(options.Get("databases").ToNumber().Int32Value(),
                                     options.Get("clustered").ToBoolean().Value(), this);
  uv_loop_t* loop = nullptr;
  napi_get_uv_event_loop(env, &loop);
  poller_ =
      std::make_unique<EpollPoller>(loop, options.Get("ownsThread").ToBoolean().Value(), [this] { turn(); });
  reactor_ = std::make_unique<Reactor>(engine_.get(), poller_.get());
  reactor_->secure(&tls_);
  engine_->load.sample_memory();
  startup_memory_ = engine_->load.note_used();
  set_crash_subject(&engine_->core);
}

ServerObject::~ServerObject() {
  if (engine_ && crash_subject() == &engine_->core) set_crash_subject(nullptr);
  aof_loader_.reset();
  reactor_.reset();
  poller_.reset();
}

// ------------------------------------------------------------------ entering JavaScript

void ServerObject::turn() {
  in_turn_ = true;
  reactor_->turn();
  in_turn_ = false;
  if (scope_) {
    scope_.reset();
    handles_.reset();
  }
}

void ServerObject::enter_js() {
  if (!in_turn_ || scope_) return;
  handles_.emplace(Env());
  scope_.emplace(Env(), async_);
  // What has been promised is kept when the scope ends.
  poller_->js_follows();
}

template <class Notify>
void ServerObject::notify_js(const Notify& notify) {
  const HeapGrowthScope growth;
  enter_js();
  const Napi::HandleScope inner(Env());
  try {
    notify(Env());
  } catch (const Napi::Error&) {  // NOLINT(bugprone-empty-catch)
    // The callbacks handle their own errors, so JavaScript could not run at all and cannot be told.
  }
}

void ServerObject::upcall(Call& call) {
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
    // A script may have stopped halfway. As after a crash, its writes reach no client, replica or file.
    reactor_->drop_connections();
    engine_->aof.discard();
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
  napi_value args[8];
  napi_create_int32(env, call.command.id, &args[0]);
  napi_create_int64(env, static_cast<int64_t>(call.client.id), &args[1]);
  napi_create_int32(env, call.client.reply.resp, &args[2]);
  napi_create_int32(env, call.client.db, &args[3]);
  napi_get_boolean(env, call.client.peer_is_loopback(), &args[4]);
  napi_get_boolean(env, call.may_block(), &args[5]);
  napi_create_int32(env, call.argc(), &args[6]);
  args[7] = join_arguments(call, 0, false);
  if (args[7] == nullptr) return;
  const napi_value result = enter(on_upcall_, args, call);
  if (result == nullptr) return;
  napi_valuetype type;
  napi_typeof(env, result, &type);
  // Nothing: the reply comes later, as the answer to a task.
  if (type != napi_string) return await_reply(call);
  write_reply(call.reply(), latin1_bytes(Napi::Value(env, result)));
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
  if (argument_bytes_.size() > ScriptWatchdog::kUncheckedBytes) std::string().swap(argument_bytes_);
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

void ServerObject::control(const char* event, Slice detail) {
  notify_js([&](Napi::Env env) { on_control_.Call({Napi::String::New(env, event), latin1(env, detail)}); });
}

// ------------------------------------------------------------------ set-up

// loadCommands(list): NativeCommand[] of src/commands/registry.ts; returns the problems found (missing and
// surplus handlers).
Napi::Value ServerObject::load_commands(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  const Napi::Array list = info[0].As<Napi::Array>();
  HandlerMap handlers = all_handlers();
  std::vector<std::string> problems;
  std::unordered_map<int, Command*> by_id;
  for (uint32_t i = 0; i < list.Length(); i++) {
    const Napi::Object o = list.Get(i).As<Napi::Object>();
    auto c = std::make_unique<Command>();
    c->id = o.Get("id").ToNumber().Int32Value();
    c->name = o.Get("name").ToString().Utf8Value();
    c->fullname = o.Get("fullName").ToString().Utf8Value();
    c->arity = o.Get("arity").ToNumber().Int32Value();
    c->flags = static_cast<uint64_t>(o.Get("flags").ToNumber().Int64Value());
    c->acl_categories = static_cast<uint64_t>(o.Get("categories").ToNumber().Int64Value());
    c->first_key = o.Get("firstKey").ToNumber().Int32Value();
    c->last_key = o.Get("lastKey").ToNumber().Int32Value();
    c->key_step = o.Get("keyStep").ToNumber().Int32Value();
    c->element = o.Get("element").ToNumber().Int32Value();
    const Napi::Array specs = o.Get("keySpecs").As<Napi::Array>();
    for (uint32_t k = 0; k < specs.Length(); k++)
      c->key_specs.push_back(specs.Get(k).ToNumber().Int32Value());
    c->key_rule = static_cast<KeyRule>(o.Get("keyRule").ToNumber().Int32Value());
    c->db_args = static_cast<DbArgs>(o.Get("dbArgs").ToNumber().Int32Value());
    const int parent = o.Get("parentId").ToNumber().Int32Value();
    if (parent >= 0) {
      const auto it = by_id.find(parent);
      if (it == by_id.end()) {
        problems.push_back("subcommand '" + c->fullname + "' comes before its container");
        continue;
      }
      c->parent = it->second;
    }
    const std::string symbol = o.Get("symbol").ToString().Utf8Value();
    if (symbol.empty()) {
      c->handler = run_upcall;
    } else {
      const auto it = handlers.find(symbol);
      if (it == handlers.end()) {
        problems.push_back("command '" + c->fullname + "' names the native handler '" + symbol +
                           "', which does not exist");
        continue;
      }
      c->handler = it->second;
      handlers.erase(it);
    }
    c->program = program_of(c->fullname);
    const int id = c->id;
    by_id[id] = engine(info).core.table.add(std::move(c));
  }
  for (const auto& [symbol, handler] : handlers) {
    problems.push_back("native handler '" + symbol + "' belongs to no command of the table");
  }
  Napi::Array out = Napi::Array::New(env, problems.size());
  for (uint32_t i = 0; i < problems.size(); i++) out.Set(i, Napi::String::New(env, problems[i]));
  return out;
}

Napi::Value ServerObject::rename_command(const Napi::CallbackInfo& info) {
  const bool ok =
      engine(info).core.table.rename(info[0].ToString().Utf8Value(), info[1].ToString().Utf8Value());
  return Napi::Boolean::New(info.Env(), ok);
}

Napi::Value ServerObject::setting(const Napi::CallbackInfo& info) {
  const bool known = apply_setting(engine(info), info[0].ToString().Utf8Value(), info[1]);
  return Napi::Boolean::New(info.Env(), known);
}

// collate(locale): see Collation::select().
Napi::Value ServerObject::collate(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), engine(info).core.collation.select(latin1_bytes(info[0])));
}

static Napi::Value listen_result(Napi::Env env, const ListenResult& r) {
  Napi::Object o = Napi::Object::New(env);
  o.Set("port", Napi::Number::New(env, r.port));
  o.Set("error", Napi::String::New(env, r.error));
  o.Set("errno", Napi::Number::New(env, -r.error_number));
  o.Set("familyMissing", Napi::Boolean::New(env, r.family_missing));
  o.Set("addressMissing", Napi::Boolean::New(env, r.address_missing));
  return o;
}

Napi::Value ServerObject::listen_tcp(const Napi::CallbackInfo& info) {
  return listen_result(info.Env(), reactor(info).listeners().listen_tcp(
                                       info[0].ToString().Utf8Value(), info[1].ToNumber().Int32Value(),
                                       info[2].ToNumber().Int32Value(), info[3].ToBoolean().Value(),
                                       info[4].ToNumber().Uint32Value(), info[5].ToBoolean().Value()));
}

Napi::Value ServerObject::listen_unix(const Napi::CallbackInfo& info) {
  return listen_result(info.Env(), reactor(info).listeners().listen_unix(
                                       latin1_bytes(info[0]), info[1].ToNumber().Int32Value(),
                                       info[2].ToString().Utf8Value(), info[3].ToNumber().Int32Value()));
}

Napi::Value ServerObject::close_listeners(const Napi::CallbackInfo& info) {
  const std::string kind = info[0].ToString().Utf8Value();
  reactor(info).listeners().close(kind == "tls" ? ListenerKind::kTls : ListenerKind::kTcp);
  return info.Env().Undefined();
}

Napi::Value ServerObject::cron(const Napi::CallbackInfo& info) {
  reactor(info).cron(info[0].ToNumber().Int64Value());
  return info.Env().Undefined();
}

Napi::Value ServerObject::changes(const Napi::CallbackInfo& info) {
  const Core& core = engine(info).core;
  if (core.debug.cron_paused) return info.Env().Undefined();
  if (core.loading || core.loading_aside) return info.Env().Null();
  return Napi::Number::New(info.Env(), static_cast<double>(core.keyspace.dirty));
}

// answerTask(client, task, reply): see Engine::answer().
Napi::Value ServerObject::answer_task(const Napi::CallbackInfo& info) {
  engine(info).answer(static_cast<uint64_t>(info[0].ToNumber().Int64Value()),
                      static_cast<uint64_t>(info[1].ToNumber().Int64Value()), latin1_bytes(info[2]));
  poller_->wake();
  return info.Env().Undefined();
}

Napi::Value ServerObject::halt(const Napi::CallbackInfo& info) {
  reactor(info).halt();
  return info.Env().Undefined();
}

Napi::Value ServerObject::drop_connections(const Napi::CallbackInfo& info) {
  reactor(info).drop_connections();
  return info.Env().Undefined();
}

Napi::Value ServerObject::connect_local(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), reactor(info).connections().connect_local());
}

Napi::Value ServerObject::redact(const Napi::CallbackInfo& info) {
  engine(info).core.redact(info[0].ToNumber().Int32Value());
  return info.Env().Undefined();
}

// Ends serving for good: closes listeners and connections and lets go of the loop.
Napi::Value ServerObject::stop(const Napi::CallbackInfo& info) {
  if (reactor_) {
    aof_loader_.reset();
    reactor_->shutdown();
    reactor_.reset();
    poller_.reset();
    // The callbacks refer to what refers to this object: without this, neither would ever be collected.
    on_upcall_.Reset();
    on_program_.Reset();
    watchdog_.reset();
    control_plane_memory_.set(0);
    on_task_.Reset();
    on_log_.Reset();
    on_control_.Reset();
    offsets_.Reset();
    ok_.Reset();
    if (crash_subject() == &engine_->core) set_crash_subject(nullptr);
    engine_.reset();
    cluster_lock_.release();
  }
  return info.Env().Undefined();
}

}  // namespace kvasir
