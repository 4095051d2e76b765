#include "engine/stats/command_stats.h"

#include <algorithm>
#include <string>

#include "engine/stats/commandlog.h"
#include "engine/stats/load_samples.h"
#include "engine/stats/loggable_error.h"
#include "persist/aof/aof_object.h"
#include "replog/replication_log.h"
#include "state/core.h"
#include "state/events.h"

namespace kvasir {

CommandStats::CommandStats(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

void CommandStats::count_ended_wait(Client& c, uint64_t run_ns) {
  if (auto* cmd = const_cast<Command*>(c.last_command)) {
    cmd->calls++;
    cmd->nsec += run_ns;
    if (core_.settings.latency_tracking) cmd->histogram.record(static_cast<int64_t>(run_ns));
  }
  count_errors(c, nullptr);
  c.commands++;
  core_.counters.commands_processed++;
  core_.database_stats.count_command(c.db);
}

void CommandStats::count_errors(Reply& reply, Command* command) {
  const uint64_t errors = reply.take_errors();
  if (errors == 0) return;
  core_.counters.total_error_replies += errors;
  // Scripts can invent any number of error codes.
  const bool from_script = command != nullptr && command->program != Program::kNone;
  core_.counters.errors.add(reply.last_error(), errors, from_script);
  if (command != nullptr) command->failed++;
}

void CommandStats::log_command(const Client& c, const Command& command, std::span<const Slice> argv,
                               uint64_t redacted_args, const CommandCost& cost) {
  if ((command.flags & kCmdSkipCommandlog) != 0) return;
  // An open web console would otherwise push the application's entries out of the log. Its connection has no
  // name after RESET, and a different name for a command that the user has typed, which HELLO sets.
  const bool polls =
      c.flags.http_service && (c.name.empty() || c.name == "kvasir-http" || command.fullname == "hello");
  if (polls && command.has(Trait::kMonitoring)) return;
  const Settings& s = core_.settings;
  const int64_t values[3] = {static_cast<int64_t>(cost.ns / 1000), static_cast<int64_t>(cost.request_bytes),
                             static_cast<int64_t>(cost.reply_bytes)};
  const int64_t limits[3] = {s.commandlog_execution_slower_than_us, s.commandlog_request_larger_than,
                             s.commandlog_reply_larger_than};
  const int64_t lengths[3] = {s.commandlog_slow_max_len, s.commandlog_large_request_max_len,
                              s.commandlog_large_reply_max_len};
  for (size_t i = 0; i < 3; i++) {
    if (limits[i] < 0 || lengths[i] == 0 || values[i] < limits[i]) continue;
    parts_.commandlog.push(static_cast<CommandLogType>(i), argv, redacted_args, values[i], core_.wall_s, c,
                           static_cast<size_t>(lengths[i]));
  }
}

void CommandStats::report_unexpected_error(Client& c, Slice error) {
  // The client is our primary, a replica, or else the AOF loader.
  const bool primary = c.flags.primary, replica = c.flags.replica;
  const char* from = primary ? "replica" : replica ? "primary" : "server";
  const char* to = primary ? "primary" : replica ? "replica" : "AOF-loading-client";
  const Slice name = c.last_command == nullptr ? Slice("<unknown>") : Slice(c.last_command->fullname);
  const std::string shown = loggable_error(error.view(), core_.settings.hide_user_data_from_log);
  core_.log(LogLevel::kWarning,
            "== CRITICAL == This %s is sending an error to its %s: '%s' after processing the command '%.*s'",
            from, to, shown.c_str(), static_cast<int>(name.size), name.data);
  core_.counters.unexpected_errors++;
  if (primary) core_.replication.failed_commands++;
  const bool panic =
      (primary && core_.keyspace.replica_read_only && core_.settings.panic_on_replication_error) ||
      (!primary && !replica && core_.settings.panic_on_aof_error);
  if (!panic) return;
  core_.log(LogLevel::kWarning,
            "This %s panicked sending an error to its %s after processing the command '%.*s'", from, to,
            static_cast<int>(name.size), name.data);
  core_.hooks->emit(PanicEvent{});
}

void CommandStats::count_slot_request(const Command& command, uint64_t wire_bytes) {
  // Includes the bytes of MULTI, whose slot was unknown when it arrived.
  constexpr uint64_t kMulti = sizeof "*1\r\n$5\r\nmulti\r\n" - 1;
  const uint64_t multi = command.has(Trait::kRunsTransaction) ? kMulti : 0;
  core_.slot_stats.add(core_.slot_stats.slot, {.bytes_in = wire_bytes + multi});
}

void CommandStats::count_slot_replication(uint64_t bytes, int db) {
  if (parts_.stream.database() != db) {
    // The log has a SELECT before the command. It belongs to no slot, so its bytes are subtracted.
    std::string select;
    AofCommands commands(&select);
    aof_write_select(commands, parts_.stream.database());
    bytes -= std::min<uint64_t>(bytes, select.size());
  }
  core_.slot_stats.add(core_.slot_stats.slot, {.bytes_out = bytes * core_.replication.replicas().size()});
}

}  // namespace kvasir
