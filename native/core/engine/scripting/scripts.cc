#include "engine/scripting/scripts.h"

#include <algorithm>

#include "commands/memory_room.h"
#include "engine/admission.h"
#include "engine/cluster/group.h"
#include "engine/cluster/redirect.h"
#include "engine/database_ports.h"
#include "engine/dispatcher.h"
#include "engine/memory/database_limits.h"
#include "engine/stats/command_stats.h"
#include "state/clients/acl.h"
#include "state/core.h"

namespace kvasir {

namespace {

constexpr uint64_t kClientId = UINT64_MAX - 1;
constexpr const char* kNonLocal = "ERR Attempted to access a non local key in a cluster node";
constexpr const char* kOtherSlot = "ERR Script attempted to access keys that do not hash to the same slot";
const std::string kDenied = "ERR ACL failure in script: ";
constexpr const char* kReadOnly = "ERR Write commands are not allowed from read-only scripts.";

struct FlagName {
  Slice name;
  uint32_t flag;
};
constexpr size_t kFlagNames = 5;
const FlagName kNames[kFlagNames] = {{Slice("no-writes"), kProgramNoWrites},
                                     {Slice("allow-oom"), kProgramAllowOom},
                                     {Slice("allow-stale"), kProgramAllowStale},
                                     {Slice("no-cluster"), kProgramNoCluster},
                                     {Slice("allow-cross-slot-keys"), kProgramAllowCrossSlot}};

// Parses the flags of a source that begins with "#!". Errors in that line are reported at compile time.
uint32_t declared_in(Slice source) {
  const char* end = static_cast<const char*>(memchr(source.data, '\n', source.size));
  const Slice line(source.data, end == nullptr ? source.size : static_cast<size_t>(end - source.data));
  std::string storage(line.size, '\0');
  std::vector<Slice> words;
  if (!split_args(line, storage.data(), &words)) return 0;
  constexpr std::string_view kKey = "flags=";
  uint32_t flags = 0;
  for (const Slice& word : words) {
    if (!word.view().starts_with(kKey)) continue;
    for (const char* at = word.begin() + kKey.size(); at < word.end();) {
      const char* stop = std::find(at, word.end(), ',');
      for (const FlagName& f : kNames) {
        if (f.name == Slice(at, static_cast<size_t>(stop - at))) flags |= f.flag;
      }
      at = stop < word.end() ? stop + 1 : stop;
    }
  }
  return flags;
}

std::string lower_case(Slice name) {
  std::string lower = name.str();
  for (char& c : lower) c = ascii_lower(c);
  return lower;
}

std::optional<ProgramCall> refuse(const Call& call, Slice why) {
  call.reply().error(why);
  return {};
}

}  // namespace

Scripts::Runner::Runner(const Reply::Limit* has_room) : client(kClientId, &replies) {
  client.reply.set_limit([this, has_room](size_t bytes) {
    if (*has_room && !(*has_room)(client.out.total_memory() + bytes)) client.flags.output_dropped = true;
    return !client.flags.output_dropped;
  });
  // The script consumes each reply at once, so values are copied rather than referenced.
  replies.reference_from = 0;
  client.flags.fake = true;
  client.flags.authenticated = true;
  client.flags.no_blocking = true;
}

Scripts::Scripts(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

void ProgramNames::declare(Slice name, DeclaredProgram program) {
  last_ = nullptr;
  by_name_[lower_case(name)] = program;
}

void ProgramNames::forget(Slice name) {
  last_ = nullptr;
  by_name_.erase(lower_case(name));
}

const DeclaredProgram* ProgramNames::find(Slice name) const {
  if (last_ != nullptr && name == Slice(last_name_.data(), last_name_.size())) return last_;
  const auto it = by_name_.find(lower_case(name));
  if (it == by_name_.end()) return nullptr;
  last_name_.assign(name.data, name.size);
  last_ = &it->second;
  return last_;
}

const DeclaredProgram* Scripts::find(const Command& command, Slice name) const {
  return (command.program == Program::kFunction ? functions : by_digest).find(name);
}

uint32_t Scripts::flags_of(const Command& command, std::span<const Slice> argv) const {
  if (argv.size() < 2) return kProgramSilent;
  if (command.program == Program::kSource) {
    const Slice source = argv[1];
    return source.size > 2 && source.data[0] == '#' && source.data[1] == '!' ? declared_in(source)
                                                                             : uint32_t{kProgramSilent};
  }
  const DeclaredProgram* program = find(command, argv[1]);
  return program == nullptr ? uint32_t{kProgramSilent} : program->flags;
}

uint64_t Scripts::command_flags(const Command& command, std::span<const Slice> argv) const {
  const uint32_t declared = flags_of(command, argv);
  if ((declared & kProgramSilent) != 0) return command.flags;
  uint64_t flags = command.flags & ~(kCmdStale | kCmdDenyoom | kCmdWrite | kCmdMayReplicate);
  if ((declared & kProgramNoWrites) == 0) flags |= kCmdWrite;
  if ((declared & (kProgramAllowOom | kProgramNoWrites)) == 0) flags |= kCmdDenyoom;
  if ((declared & kProgramAllowStale) != 0) flags |= kCmdStale;
  return flags;
}

// Returns the error that prevents a script from starting, or "". Admission has already made similar checks on
// client requests, through command_flags(). These checks matter for scripts with declared flags and inside
// transactions.
std::string Scripts::state_error(const Call& call) const {
  const Execution& execution = call.execution;
  const bool silent = (flags_ & kProgramSilent) != 0;
  const bool replaying = execution.is_replay();
  const int db = execution.client.db;
  if (!silent && (flags_ & kProgramNoCluster) != 0 && core_.keyspace.clustered() &&
      !core_.keyspace.whole.contains(db)) {
    return "ERR Can not run script on cluster, 'no-cluster' flag is set.";
  }
  if (core_.is_replica() && !core_.primary_alive && !core_.settings.replica_serve_stale_data && !replaying &&
      (flags_ & kProgramAllowStale) == 0) {
    return silent ? "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
                  : "MASTERDOWN Link with MASTER is down, replica-serve-stale-data is set to 'no' and "
                    "'allow-stale' flag is not set on the script.";
  }
  if (silent) return {};
  if ((flags_ & kProgramNoWrites) == 0) {
    if (read_only_) return "ERR Can not execute a script with write flag using *_ro command.";
    if (core_.is_replica() && core_.keyspace.replica_read_only && !replaying) {
      dismiss_from_group(core_, execution.client);
      return "READONLY Can not run script with write flag on readonly replica";
    }
  }
  if (execution.out_of_memory && !replaying && (flags_ & (kProgramAllowOom | kProgramNoWrites)) == 0) {
    return refuse_oom(call, MemoryLimit::kScriptFlags);
  }
  return {};
}

std::optional<ProgramCall> Scripts::begin(const Call& call) {
  // Monitors see the call before the commands that the script runs.
  if (core_.monitors.any() && !core_.is_loading())
    core_.monitors.feed(call.client, call.argv, call.redacted_args);
  const bool by_name = call.command.program != Program::kSource;
  const DeclaredProgram* program = by_name ? find(call.command, call.argv[1]) : nullptr;
  const bool is_function = call.command.program == Program::kFunction;
  if (is_function && program == nullptr) return refuse(call, "ERR Function not found");
  int64_t keys = 0;
  if (!parse_i64(call.argv[2], &keys)) {
    if (is_function) return refuse(call, "ERR Bad number of keys provided");
    call.not_an_integer();
    return {};
  }
  if (keys > static_cast<int64_t>(call.argv.size()) - 3) {
    return refuse(call, "ERR Number of keys can't be greater than number of args");
  }
  if (keys < 0) return refuse(call, "ERR Number of keys can't be negative");
  if (call.command.program == Program::kDigest && call.client.flags.debugs_scripts) {
    return refuse(call, "ERR Please use EVAL instead of EVALSHA for debugging");
  }
  if (by_name && program == nullptr) return refuse(call, "NOSCRIPT No matching script.");
  flags_ = by_name ? program->flags : flags_of(call.command, call.argv);
  read_only_ = (call.command.flags & kCmdReadonly) != 0;
  const std::string error = state_error(call);
  if (!error.empty()) return refuse(call, error);
  if ((flags_ & kProgramSilent) == 0 && (flags_ & kProgramNoWrites) != 0) read_only_ = true;
  execution_ = &call.execution;
  argv_ = call.argv;
  // The script's commands are propagated instead of the call.
  call.propagation().suppress();
  written_ = false;
  if (runner_ == nullptr) runner_ = std::make_unique<Runner>(&has_room);
  Client& c = runner_->client;
  c.db = call.client.db;
  c.user = call.client.user;
  const bool text = (flags_ & kProgramText) != 0;
  c.reply.resp = text ? 3 : 2;
  c.flags.readonly = call.client.flags.readonly;
  c.flags.asking = call.client.flags.asking;
  c.flags.no_touch = call.client.flags.no_touch;
  c.flags.on_database_port = call.client.flags.on_database_port;
  c.flags.import_source = call.client.flags.import_source;
  slot_ = core_.keyspace.clustered() ? slot_of_command(core_, c.db, call.argv) : -1;
  return ProgramCall{
      .number = by_name ? program->number : -1, .keys = static_cast<uint32_t>(keys), .text = text};
}

void Scripts::end() {
  CHECK(running());
  std::exchange(execution_, nullptr)->targets = kToAll;
  // The last reply would count against maxmemory until another script calls a command.
  runner_->client.out.clear();
  runner_->replies.reset();
}

std::string Scripts::redirect_error(const Pending& p) {
  if (!core_.keyspace.clustered() || execution_->is_replay()) return {};
  if (!kvasir::redirect_error(core_, *this, runner_->client, p).empty()) return kNonLocal;
  const int slot = slot_of_request(core_, runner_->client, p);
  if (slot < 0) return {};
  if ((flags_ & (kProgramSilent | kProgramAllowCrossSlot)) == 0 && slot_ >= 0 && slot_ != slot)
    return kOtherSlot;
  // Slot statistics charge the script to the slot of its keys, or to no slot if it uses several.
  if (core_.slot_stats.on() && slot_ != slot) {
    core_.slot_stats.slot = slot_ < 0 ? slot : SlotStats::kNoSlot;
  }
  slot_ = slot;
  return {};
}

MemoryVerdict Scripts::check_memory(const Command& command, std::span<const Slice> argv) const {
  if (execution_->is_replay()) return {};
  const int db = runner_->client.db;
  const bool allows_oom = (flags_ & kProgramAllowOom) != 0;
  // A script that has already written may exceed maxmemory, so that it is not aborted halfway.
  if (execution_->out_of_memory && !written_ && (command.flags & kCmdDenyoom) != 0 && !allows_oom)
    return exceeds(server_memory_limit(core_), db);
  if (core_.keyspace.limits_any_database() && !execution_->changed) {
    const MemoryVerdict verdict =
        parts_.limits.check_first_change(execution_->client, db, command, argv, allows_oom);
    if (!verdict) return verdict;
  }
  return check_ceilings(core_, *execution_, Nesting::kScript, command, db);
}

std::string Scripts::refusal(const Pending& p, std::span<const Slice> argv) {
  const Command* cmd = p.command;
  if (cmd == nullptr || (cmd->is_container && argv.size() > 1)) {
    return "ERR Unknown command called from script";
  }
  if (!cmd->accepts(argv.size())) {
    return "ERR Wrong number of args calling command from script";
  }
  if ((cmd->flags & kCmdNoscript) != 0 && !allow_all_commands) {
    return "ERR This Valkey command is not allowed from script";
  }
  const bool replaying = execution_->is_replay();
  if (core_.is_replica() && !core_.primary_alive && !core_.settings.replica_serve_stale_data && !replaying &&
      (cmd->flags & kCmdStale) == 0) {
    return "ERR Can not execute the command on a stale replica";
  }
  if (!replaying && execution_->client.user != nullptr && execution_->client.user->restricted) [[unlikely]] {
    const AclVerdict verdict = check_acl(core_, execution_->client.user, *cmd, argv, runner_->client.db);
    if (!verdict.allowed()) {
      return kDenied + acl_denied(core_, execution_->client, *cmd, argv, verdict, AclContext::kScript);
    }
  }
  if (runner_->client.flags.on_database_port) [[unlikely]] {
    if (std::string error = database_port_refusal(runner_->client, p); !error.empty()) return error;
  }
  if (read_only_ && (cmd->flags & (kCmdWrite | kCmdMayReplicate)) != 0) return kReadOnly;
  if ((cmd->flags & kCmdWrite) != 0 && !replaying) {
    if (core_.is_replica() && core_.keyspace.replica_read_only) {
      dismiss_from_group(core_, execution_->client);
      return "READONLY You can't write against a read only replica.";
    }
    // A script that has already written is allowed to finish.
    if (!written_ && parts_.admission.disk_failed()) return parts_.admission.disk_error();
    if (!written_ && !core_.enough_good_replicas()) return "NOREPLICAS Not enough good replicas to write.";
  }
  if (const MemoryVerdict memory = check_memory(*cmd, argv); !memory)
    return refuse_oom(core_, *cmd, memory.error());
  return redirect_error(p);
}

std::optional<bool> Scripts::may_run(std::span<const Slice> argv) const {
  const Command* cmd = core_.table.find(argv[0]);
  if (cmd != nullptr && cmd->is_container && argv.size() > 1) cmd = CommandTable::find_sub(cmd, argv[1]);
  if (cmd == nullptr) return {};
  const Execution* const execution = running() ? execution_ : core_.execution;
  if (execution == nullptr) return false;
  const int db = running() ? runner_->client.db : execution->client.db;
  return check_acl(core_, execution->client.user, *cmd, argv, db).allowed();
}

Slice Scripts::call(std::span<const Slice> argv) {
  CHECK(running() && core_.execution == execution_);
  Client& c = runner_->client;
  c.out.clear();
  c.reply.muted = c.flags.output_dropped = false;
  runner_->replies.reset();
  Pending p;
  p.request.argv = const_cast<Slice*>(argv.data());
  p.request.argc = static_cast<uint32_t>(argv.size());
  parts_.dispatcher.prepare(&p, nullptr);
  parts_.dispatcher.locate(&p, runner_->client.db);
  if (c.flags.on_database_port) [[unlikely]]
    confine_request(core_, c, &p);
  const std::string error = refusal(p, argv);
  if (!error.empty()) {
    if (p.command != nullptr) p.command->rejected++;
    if (error.starts_with(kDenied)) {
      // errorstats counts this as NOPERM, like other ACL errors.
      c.reply.error("NOPERM");
      c.out.clear();
      c.reply.raw("-" + error + "\r\n");
    } else {
      c.reply.error(error);
    }
    parts_.stats.count_errors(c, nullptr);
  } else {
    if ((p.command->flags & kCmdWrite) != 0) written_ = true;
    // WAIT applies to the caller's writes.
    c.write_offset = execution_->client.write_offset;
    // The time that the script has run since its previous command must not be charged to this one.
    core_.last_ticks = ticks();
    parts_.dispatcher.run_nested(c, p);
    execution_->client.commands++;
  }
  if (c.flags.output_dropped) {
    c.out.clear();
    runner_->replies.reset();
    return kNoRoomForReply;
  }
  iovec parts[2];
  const int n = c.out.peek(parts, 2);
  if (n == 1) return {static_cast<const char*>(parts[0].iov_base), parts[0].iov_len};
  // The reply has several segments: copy them into one buffer.
  const size_t size = c.out.bytes();
  char* whole = runner_->replies.reserve(size);
  size_t at = 0;
  while (at < size) {
    iovec part;
    c.out.peek(&part, 1);
    memcpy(whole + at, part.iov_base, part.iov_len);
    at += part.iov_len;
    c.out.consume(part.iov_len);
  }
  return {whole, size};
}

}  // namespace kvasir
