#include "engine/persistence/aof_loader.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/math/numbers.h"
#include "base/system/clock.h"
#include "commands/cold_keys.h"
#include "commands/json_marks.h"

namespace kvasir {

namespace {

// The highest database that a command names, or -1.
int64_t highest_database_named(const Pending& p) {
  const std::span<const Slice> argv = p.args();
  const auto number = [&](size_t i) {
    int64_t db = 0;
    return parse_i64(argv[i], &db) ? db : -1;
  };
  int64_t highest = -1;
  switch (p.command->db_args) {
    case DbArgs::kNone:
      break;
    case DbArgs::kSelect:
      return number(1);
    case DbArgs::kSwapdb:
      return std::max(number(1), number(2));
    case DbArgs::kMove:
      return number(2);
    case DbArgs::kCopy:
      for (size_t i = 3; i < argv.size(); i++) highest = std::max(highest, number(i));
  }
  return highest;
}

// The server itself logs commands such as SELECT and DEL, and a command may have been renamed or removed
// since it was logged.
void prepare_renamed(const Core& core, Pending* p) {
  const std::span<const Slice> argv = p->args();
  if (argv.empty()) return;
  p->command = core.table.find_declared(argv[0]);
  if (p->command != nullptr && p->command->is_container && argv.size() > 1) {
    if (Command* sub = CommandTable::find_sub(p->command, argv[1])) p->command = sub;
  }
  p->hash_first_key(core.keyspace.clustered());
}

}  // namespace

AofLoader::AofLoader(Engine* engine, int fd, uint64_t offset, AofReader::Options options)
    : engine_(engine),
      reader_(fd, offset, options),
      client_(kClientId, &replies_),
      valid_up_to_(offset),
      before_multi_(offset) {
  client_.flags.authenticated = true;
  client_.flags.fake = true;
  client_.flags.no_blocking = true;
  client_.reply.muted = true;
}

AofLoader::~AofLoader() { engine_->forget(client_); }

AofLoader::Status AofLoader::read_batch() {
  argv_.clear();
  batch_.clear();
  while (batch_.size() < kBatch) {
    const size_t before = argv_.size();
    switch (reader_.next(&argv_)) {
      case AofReader::Next::kCommand:
        batch_.push_back({before, argv_.size() - before, reader_.offset(), reader_.last_annotation(), {}});
        break;
      case AofReader::Next::kBadFormat:
        return batch_.empty() ? Status::kBadFormat : Status::kMore;
      case AofReader::Next::kDamaged:
        batch_.clear();
        return Status::kDamaged;
      case AofReader::Next::kMore:
        // The batch points into the read buffer, which a refill would overwrite.
        if (!batch_.empty()) return Status::kMore;
        apply(reader_.last_annotation());
        switch (reader_.refill()) {
          case AofReader::Refill::kMore:
            break;
          case AofReader::Refill::kEnd:
            valid_up_to_ = reader_.offset();
            return client_.transaction != nullptr ? Status::kTorn : Status::kDone;
          case AofReader::Refill::kTorn:
            return Status::kTorn;
          case AofReader::Refill::kError:
            error_ = strerror(errno);
            return Status::kReadError;
        }
        break;
    }
  }
  return Status::kMore;
}

bool AofLoader::check(const Item& item) {
  error_ = malformed_request_error(item.pending.request, item.pending.command);
  if (!error_.empty()) return false;
  // The command would fail, and those after it would change the wrong database.
  const int64_t db = highest_database_named(item.pending);
  if (db < engine_->core.keyspace.databases()) return true;
  error_ = "it uses database " + std::to_string(db) + ". Restart with more databases.";
  return false;
}

void AofLoader::note_dialect_guess(const Pending& p) {
  const ModuleDialects& dialects = engine_->core.dialects;
  if (p.command->db_args == DbArgs::kSelect) {
    selects_++;
  } else if (dialects.of_file.value_or(dialects.chosen) == ModuleDialect::kRedis &&
             (p.command->flags & kCmdWrite) != 0 && json::can_be_marked(p.command->fullname) &&
             !json::mark_of(p.args()[0])) {
    selects_before_guess_ = static_cast<int64_t>(selects_);
  }
}

void AofLoader::apply(AofReader::OffsetAnnotation annotation) {
  if (annotation.end <= valid_up_to_ || in_transaction()) return;
  replication_offset_ = annotation.replication_offset;
  valid_up_to_ = annotation.end;
}

AofLoader::Status AofLoader::finish_compression(uint64_t until_us) {
  Core& core = engine_->core;
  while (core.compression != nullptr && core.compression->finish_load(core.keyspace)) {
    if (mono_us() >= until_us) return Status::kMore;
  }
  return Status::kDone;
}

AofLoader::Status AofLoader::run(uint64_t us) {
  engine_->core.update_clock();
  const uint64_t end = mono_us() + us;
  do {
    const Status status = read_batch();
    if (batch_.empty()) return status == Status::kDone ? finish_compression(end) : status;
    for (Item& item : batch_) {
      item.pending.request.argv = argv_.data() + item.argv;
      item.pending.request.argc = static_cast<uint32_t>(item.argc);
      engine_->dispatcher.prepare(&item.pending, nullptr);
      engine_->dispatcher.prepare_logged(&item.pending);
      if (item.pending.command == nullptr) prepare_renamed(engine_->core, &item.pending);
    }
    for (const Item& item : batch_) engine_->prefetch.bucket(item.pending, client_.db);
    for (const Item& item : batch_) engine_->prefetch.entry(item.pending, client_.db);
    for (const Item& item : batch_) {
      if (engine_->core.tier != nullptr && item.pending.command != nullptr)
        prefetch_cold_values(engine_->core, client_.db, *item.pending.command, item.pending.args());
    }
    for (Item& item : batch_) {
      apply(item.annotation);
      if (!check(item)) return Status::kBadCommand;
      note_dialect_guess(item.pending);
      const Command& command = *item.pending.command;
      if (command.db_args != DbArgs::kSelect && !command.has(Trait::kSkipsQueue)) writes_++;
      const bool had_transaction = client_.transaction != nullptr;
      engine_->dispatcher.replay(client_, item.pending);
      if (!had_transaction && client_.transaction != nullptr) before_multi_ = valid_up_to_;
      valid_up_to_ = item.end;
    }
    client_.out.clear();
    replies_.reset();
  } while (mono_us() < end);
  return Status::kMore;
}

}  // namespace kvasir
