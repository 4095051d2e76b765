// Files of the dataset: what src/persistence asks of the data plane.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <optional>

#include "addon_values.h"
#include "interrupt.h"
#include "keyspace/memory.h"
#include "persist/aof_save.h"
#include "persist/rdb_save.h"
#include "server_object.h"

namespace kvasir {

namespace {

bool flag(const Napi::Object& o, const char* name) { return o.Get(name).ToBoolean().Value(); }

RdbAccess access_kind(const EvictionRule& rule) {
  if (rule.order == EvictionOrder::kLru) return RdbAccess::kIdle;
  return rule.order == EvictionOrder::kLfu ? RdbAccess::kFrequency : RdbAccess::kNone;
}

// rdb-key-save-delay: µs after every key; negative: one for every so many keys.
void delay(int64_t us) {
  if (us > 0) {
    usleep(static_cast<useconds_t>(us));
  } else if (us < 0 && std::rand() % -us == 0) {  // NOLINT: any number will do
    usleep(1);
  }
}

FileWriter::Options file_options(const Core& core, const Napi::Object& how) {
  FileWriter::Options options;
  const bool rdb = !flag(how, "commands");
  options.compress = rdb && core.settings.rdb_compression;
  options.checksum = rdb && core.settings.rdb_checksum && !flag(how, "skipChecksum");
  options.sync_as_it_goes = flag(how, "incrementalFsync");
  options.memory = &core.keyspace.snapshot_memory();
  options.keep_cache = flag(how, "keepCache");
  if (how.Get("installAs").IsString()) options.install_as = latin1_bytes(how.Get("installAs"));
  if (how.Get("cpus").IsArray()) options.cpus = integers(how.Get("cpus").As<Napi::Array>());
  return options;
}

ChangingSlots changing_slots(const Napi::Object& how) {
  ChangingSlots slots;
  if (how.Get("openSlots").IsString()) slots.open = latin1_bytes(how.Get("openSlots"));
  if (!how.Get("slotImports").IsArray()) return slots;
  const Napi::Array imports = how.Get("slotImports").As<Napi::Array>();
  for (uint32_t i = 0; i < imports.Length(); i++) {
    const Napi::Object one = imports.Get(i).As<Napi::Object>();
    const std::vector<int> ends = integers(one.Get("slots").As<Napi::Array>());
    SlotImport import{latin1_bytes(one.Get("name")), {}};
    for (size_t k = 0; k + 1 < ends.size(); k += 2) import.ranges.emplace_back(ends[k], ends[k + 1]);
    slots.imports.push_back(std::move(import));
  }
  return slots;
}

RdbFileTarget::Options target_options(const Core& core, const Napi::Object& how) {
  RdbFileTarget::Options to;
  to.header.aof_base = flag(how, "aofBase");
  to.header.server_version = core.settings.server_version;
  to.header.time_s = wall_ms() / 1000;
  to.header.used_memory = used_memory();
  to.header.libraries = core.libraries;
  to.header.slots = changing_slots(how);
  to.access = access_kind(core.settings.eviction);
  if (how.Get("version").IsNumber()) {
    to.header.version = static_cast<uint16_t>(how.Get("version").ToNumber().Uint32Value());
  }
  if (how.Get("replicationId").IsString()) {
    to.header.replication = RdbReplication{how.Get("streamDb").ToNumber().Int32Value(),
                                           how.Get("replicationId").ToString().Utf8Value(),
                                           how.Get("replicationOffset").ToNumber().Int64Value()};
  }
  if (flag(how, "withoutFunctions")) to.header.libraries = {};
  return to;
}

}  // namespace

Napi::Object save_failure(Napi::Env env, const char* operation, int number) {
  Napi::Object o = Napi::Object::New(env);
  o.Set("operation", Napi::String::New(env, operation));
  o.Set("error", Napi::String::New(env, strerror(number)));
  return o;
}

BackgroundSaves::Options save_options(const Engine& engine, const Napi::Object& how) {
  BackgroundSaves::Options options;
  options.file = file_options(engine.core, how);
  options.rdb = target_options(engine.core, how);
  options.key_delay_us = engine.core.settings.rdb_key_save_delay_us;
  options.without_data = flag(how, "withoutData");
  if (flag(how, "commands")) options.form = BackgroundSaves::Form::kCommands;
  return options;
}

// saveNow(path, {aofBase, keepCache, incrementalFsync, commands, interrupt}): writes all databases into that
// file while the loop stands still. interrupt, {logfile, before, after}: SIGINT ends the process meanwhile.
// undefined, or which operation failed and why.
Napi::Value ServerObject::save_now(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  Engine& e = engine(info);
  Core& core = e.core;
  const std::string path = latin1_bytes(info[0]);
  const Napi::Object how = info[1].As<Napi::Object>();
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
  if (fd < 0) return save_failure(env, "open", errno);
  std::optional<ExitOnInterrupt> interrupt;
  if (how.Get("interrupt").IsObject()) {
    const Napi::Object line = how.Get("interrupt").As<Napi::Object>();
    interrupt.emplace(
        ExitOnInterrupt::Line{latin1_bytes(line.Get("logfile")), latin1_bytes(line.Get("before")),
                              latin1_bytes(line.Get("after"))},
        path);
  }
  FileWriter::Options to_file = file_options(core, how);
  to_file.path = path;
  FileWriter writer(fd, to_file);
  std::unique_ptr<SnapshotTarget> target;
  RdbFileTarget::Options to = target_options(core, how);
  if (flag(how, "commands")) {
    const int64_t annotation = e.aof.timestamps ? wall_ms() / 1000 : 0;
    target =
        std::make_unique<AofFileTarget>(&writer, core.libraries, to.header.slots.imports, annotation, true);
  } else {
    to.wait = true;
    target = std::make_unique<RdbFileTarget>(&core.keyspace, &writer, to);
  }
  const int64_t pause_us = core.settings.rdb_key_save_delay_us;
  deliver_all(core.keyspace, *target, [&] {
    if (pause_us != 0) delay(pause_us);
  });
  // After a failure as well.
  writer.finish();
  writer.wait();
  const FileWriter::Error error = writer.error();
  if (error.operation == nullptr) return env.Undefined();
  return save_failure(env, error.operation, error.number);
}

// loadRdb(path, options): {error} if it cannot be opened, '' where there is no such file; {result} otherwise:
// how it ended, or '' when it is under way ("loaded" follows), which options.now rules out.
Napi::Value ServerObject::load_rdb(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  Engine& e = engine(info);
  const Napi::Object how = info[1].As<Napi::Object>();
  RdbLoadOptions options;
  options.empty_first = flag(how, "empty");
  options.empty_lazily = flag(how, "emptyLazily");
  options.replace_duplicates = flag(how, "merge");
  options.drop_expired = !e.core.keyspace.is_replica && !flag(how, "aofBase");
  options.propagate_expired = flag(how, "propagate");
  options.from_primary = flag(how, "fromPrimary");
  const int number = e.loading.begin(latin1_bytes(info[0]), options);
  Napi::Object answer = Napi::Object::New(env);
  if (number != 0) {
    answer.Set("error", Napi::String::New(env, number == ENOENT ? "" : strerror(number)));
    return answer;
  }
  const bool now = flag(how, "now");
  if (now) e.loading.run_to_end();
  const bool done = now || e.loading.run_first();
  if (!done) poller_->wake();
  answer.Set("result", Napi::String::New(env, done ? load_result_name(e.loading.result()) : ""));
  return answer;
}

// loading(): the load that is going on, or was last.
Napi::Value ServerObject::load_figures(const Napi::CallbackInfo& info) {
  const Engine& e = engine(info);
  const LoadProgress& p = e.loading.progress();
  Fields f(info.Env());
  f("startTime", e.loading.began_s())("totalBytes", p.total_bytes)("loadedBytes", p.loaded_bytes)(
      "usedMemory", p.used_memory)("keysLoaded", p.keys_loaded)("keysExpired", p.keys_expired);
  Napi::Object o = f.object();
  o.Set("active", Napi::Boolean::New(info.Env(), e.core.loading));
  o.Set("aside", Napi::Boolean::New(info.Env(), e.core.loading_aside));
  const RdbReplication& r = e.loading.replication();
  o.Set("replicationId", latin1(info.Env(), r.id));
  o.Set("replicationOffset", Napi::Number::New(info.Env(), static_cast<double>(r.offset)));
  o.Set("streamDb", Napi::Number::New(info.Env(), r.stream_db));
  return o;
}

// saved(changes): that many changes are on disk.
Napi::Value ServerObject::saved(const Napi::CallbackInfo& info) {
  Keyspace& ks = engine(info).core.keyspace;
  ks.dirty -= std::min<uint64_t>(ks.dirty, static_cast<uint64_t>(info[0].ToNumber().Int64Value()));
  return info.Env().Undefined();
}

// beginSave(path, options as in saveNow): begins to write what all databases hold now while the loop goes on.
// Its number, by which "saved" will name it; or what failed and why.
Napi::Value ServerObject::begin_save(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  Engine& e = engine(info);
  const Napi::Object how = info[1].As<Napi::Object>();
  const BackgroundSaves::Options options = save_options(e, how);
  int id = 0;
  const int number = e.saves.begin(latin1_bytes(info[0]), options, &id);
  if (number != 0) return save_failure(env, "open", number);
  poller_->wake();
  return Napi::Number::New(env, id);
}

// cancelSave(number)
Napi::Value ServerObject::cancel_save(const Napi::CallbackInfo& info) {
  engine(info).saves.cancel(info[0].ToNumber().Int32Value());
  return info.Env().Undefined();
}

// saveProgress(number): {keys, delivered} of a save that is under way.
Napi::Value ServerObject::save_progress(const Napi::CallbackInfo& info) {
  const BackgroundSaves::Progress p = engine(info).saves.progress(info[0].ToNumber().Int32Value());
  Fields f(info.Env());
  f("keys", p.keys)("delivered", p.delivered);
  return f.object();
}

}  // namespace kvasir
