#include "engine/replication/primary_stream.h"

#include <climits>

#include "base/math/numbers.h"
#include "commands/json_marks.h"
#include "commands/source_rules.h"
#include "engine/persistence/disk_log.h"
#include "engine/replication/committer.h"
#include "engine/replication/propagator.h"
#include "engine/replication/receiver_state.h"
#include "persist/aof/aof_object.h"
#include "replog/replication_log.h"
#include "state/core.h"

namespace kvasir {

namespace {
// The buffer is freed after a transaction larger than this.
constexpr size_t kKeptTransactionBytes = 64 * 1024;

// Empty if the name stays as it is.
std::string name_to_log(const ModuleDialects& dialects, Slice name) {
  return json::can_be_marked(name) ? json::forwarded_name(dialects, name) : marked_as_fixed(dialects, name);
}
}  // namespace

PrimaryStream::PrimaryStream(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

void PrimaryStream::applied(const Client& primary, const Pending& p, int db_before, bool changed) {
  if (p.command != nullptr && p.command->replica_needs != 0) [[unlikely]]
    core_.replication.note_needs(p.command->replica_needs);
  std::span<const Slice> argv = p.args();
  const std::string name = argv.empty() ? std::string() : name_to_log(core_.dialects, argv[0]);
  std::vector<Slice> marked;
  if (!name.empty()) {
    marked.assign(argv.begin(), argv.end());
    marked[0] = name;
    argv = marked;
  }
  const bool in_transaction = primary.transaction != nullptr || !transaction_.empty();
  if (in_transaction) {
    AofCommands commands(&transaction_);
    commands.begin(p.request.argc);
    for (const Slice& arg : argv) commands.arg(arg);
    if (primary.transaction != nullptr) return;
  }
  ReplicationLog& stream = parts_.stream;
  const uint64_t begin = stream.offset();
  if (changed) parts_.propagator.note_time();
  if (!in_transaction) stream.append(-1, argv);
  stream.append_raw(transaction_, primary.db);
  if (changed && !logs_effects_) parts_.disk.append_replicated(begin, db_before, primary.db);
  if (core_.commits.enabled) {
    const Replication& replication = core_.replication;
    if (!changed) core_.commits.skip(replication.offset_of(begin), replication.offset());
    core_.replication.ack_due = true;
  }
  transaction_.clear();
  if (transaction_.capacity() > kKeptTransactionBytes) std::string().swap(transaction_);
}

// A SELECT of a missing database is detected on arrival. Inside a transaction it would fail only at EXEC,
// when the writes after it are already queued.
bool PrimaryStream::admit(Client& primary, const Pending& p) {
  if (p.command == nullptr) return true;
  logs_effects_ =
      (logs_effects_ && primary.transaction != nullptr) ||
      (parts_.disk.active() && core_.is_replica() && depends_on_receiver(core_, *p.command, p.args()));
  Replication& replication = core_.replication;
  if (p.command->db_args == DbArgs::kSelect) {
    int64_t db = -1;
    const bool valid = p.request.argc == 2 && parse_i64(p.request.argv[1], &db) && db >= 0 && db <= INT_MAX;
    replication.missing_db.reset();
    if (!valid || db >= core_.keyspace.databases())
      replication.missing_db = valid ? static_cast<int>(db) : INT_MAX;
    return true;
  }
  if (!replication.missing_db || (p.command->flags & kCmdWrite) == 0) return true;
  core_.log(
      LogLevel::kWarning,
      "The primary writes to database %d, but this replica has only %d. Replication stops until a full sync "
      "succeeds. Restart with more databases.",
      *replication.missing_db, core_.keyspace.databases());
  replication.failed_commands++;
  replication.mark_diverged();
  primary.flags.protocol_error = primary.flags.close_after_reply = true;
  return false;
}

void PrimaryStream::failed(const Pending& p, bool changed) {
  if (changed && !logs_effects_) parts_.disk.pause_journal();
  // The data has diverged only if the command could have changed it, which CLUSTER SETSLOT, for example,
  // cannot.
  if (p.command == nullptr || (p.command->flags & kCmdWrite) != 0 || p.command->has(Trait::kSkipsQueue) ||
      p.command->program != Program::kNone) {
    core_.replication.mark_diverged();
  }
}

void PrimaryStream::reset() {
  std::string().swap(transaction_);
  core_.replication.ack_due = false;
}

void PrimaryStream::acknowledge() {
  core_.replication.ack_due = false;
  Client* primary = core_.replication.primary;
  if (primary == nullptr || primary->flags.close_asap) return;
  std::string text;
  AofCommands out(&text);
  const std::optional<AofWriter::Position> durable = parts_.disk.durable();
  const CommitOffsets& commits = core_.commits;
  const bool awaits = commits.enabled && commits.awaited > commits.committed();
  const bool opts_out = core_.settings.replica_priority == 0;
  out.begin(3 + (durable ? 2 : 0) + (commits.enabled ? 2 : 0) + (awaits ? 2 : 0) + (opts_out ? 2 : 0));
  out.arg(Slice("REPLCONF"));
  out.arg(Slice("ACK"));
  out.arg(core_.replication.confirmable(parts_.committer.acknowledgeable()));
  if (durable) {
    out.arg(Slice("FACK"));
    out.arg(core_.replication.confirmable(core_.replication.offset_of(durable->offset)));
  }
  if (commits.enabled) {
    out.arg(Slice("COPY"));
    out.arg(static_cast<int64_t>(parts_.committer.copy_id));
  }
  if (awaits) {
    out.arg(Slice("AWAIT"));
    out.arg(commits.awaited);
  }
  if (opts_out) {
    out.arg(Slice("PRIORITY"));
    out.arg(core_.settings.replica_priority);
  }
  primary->reply.muted = false;
  primary->reply.raw(text);
  primary->reply.muted = true;
  primary->output_added();
}

}  // namespace kvasir
