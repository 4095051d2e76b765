// Implements src/native/scripts.ts.
#include <algorithm>

#include "../server_object.h"
#include "commands/generic/dump.h"
#include "generated.h"

namespace kvasir::js {

namespace {

// Libraries are part of the RDB file. Outside a write command they change only when a load has ended, which
// replaces them with the same ones, compiled.
void count_library_changes(Core& core, size_t count) {
  const Call* const call = core.running_call();
  if (call != nullptr && (call->command.flags & kCmdWrite) != 0) core.keyspace.count_unsaved(count);
}

}  // namespace

namespace {

ProgramNames& names_of(Engine& engine, ProgramKind kind) {
  return kind == ProgramKind::kScript ? engine.scripts.by_digest : engine.scripts.functions;
}

}  // namespace

Napi::Value ScriptsBinding::bytes_caller() { return server.script_caller(false); }

Napi::Value ScriptsBinding::text_caller() { return server.script_caller(true); }

std::vector<std::string> ScriptsBinding::command_names() {
  if (server.program_words_.empty()) server.name_commands();
  return server.program_words_;
}

void ScriptsBinding::supervise(const Napi::Value& supervisor) {
  server.watchdog_ = std::make_unique<ScriptWatchdog>(supervisor.As<Napi::Object>());
}

Napi::Value ScriptsBinding::watch(const Napi::Value& work) {
  const HeapGrowthScope growth;
  return {env, server.watchdog_->watch(work, {}).value_or(env.Undefined())};
}

void ScriptsBinding::grow_heap() { V8Isolate().begin_heap_growth(); }

void ScriptsBinding::set_retained_bytes(uint64_t bytes) { server.account_->control_plane_bytes = bytes; }

bool ScriptsBinding::is_replaying() {
  return core.is_loading() || (core.execution != nullptr && core.execution->is_replay());
}

void ScriptsBinding::declare(const ProgramKind& kind, const std::string& name, int id, int64_t flags) {
  names_of(engine, kind).declare(name, {.number = id, .flags = static_cast<uint32_t>(flags)});
}

void ScriptsBinding::forget(const ProgramKind& kind, const std::string& name) {
  names_of(engine, kind).forget(name);
}

void ScriptsBinding::set_resp(int64_t version) { engine.scripts.set_resp(static_cast<uint8_t>(version)); }

void ScriptsBinding::replicate_to(int64_t targets) {
  engine.scripts.replicate_to(static_cast<uint8_t>(targets));
}

std::optional<bool> ScriptsBinding::may_run(const std::vector<std::string>& argv) {
  return engine.scripts.may_run(std::vector<Slice>(argv.begin(), argv.end()));
}

ScriptState ScriptsBinding::state() {
  const Client* caller = engine.scripts.caller();
  return {.written = engine.scripts.has_written() && kept.dry_run == nullptr,
          .from_primary = caller != nullptr && caller->client_class() == ClientClass::kPrimary};
}

std::optional<std::vector<std::string>> ScriptsBinding::called_by() {
  if (!engine.scripts.running()) return std::nullopt;
  std::vector<std::string> argv;
  for (const Slice& argument : engine.scripts.called_by()) argv.push_back(argument.str());
  return argv;
}

void ScriptsBinding::serve_while_busy(const ProgramKind& kind) {
  const ScriptWatchdog::ServerCall server_call(server.watchdog_.get());
  if (!server_call.may_proceed()) return;
  core.busy =
      kind == ProgramKind::kScript
          ? "BUSY Valkey is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
          : "BUSY Valkey is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.";
  reactor.serve_while_busy();
}

void ScriptsBinding::end_busy() {
  core.busy = nullptr;
  reactor.end_busy();
}

std::vector<std::string> ScriptsBinding::libraries() { return core.libraries; }

void ScriptsBinding::clear_libraries() {
  count_library_changes(core, core.libraries.size());
  core.libraries.clear();
}

void ScriptsBinding::add_library(const std::string& source) {
  count_library_changes(core, 1);
  core.libraries.push_back(source);
}

void ScriptsBinding::remove_library(const std::string& source) {
  const auto it = std::ranges::find(core.libraries, source);
  if (it == core.libraries.end()) return;
  count_library_changes(core, 1);
  core.libraries.erase(it);
}

std::string ScriptsBinding::dump() { return dump_libraries(core); }

std::variant<std::vector<std::string>, std::string> ScriptsBinding::parse_dump(const std::string& payload) {
  std::vector<std::string> sources;
  std::string problem = undump_libraries(core, payload, &sources);
  if (!problem.empty()) return problem;
  return sources;
}

}  // namespace kvasir::js
