#include "engine/memory/database_limits.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "base/math/numbers.h"
#include "base/system/clock.h"
#include "commands/memory_room.h"
#include "engine/memory/eviction.h"
#include "engine/scripting/scripts.h"
#include "keyspace/adaptive/adaptive_policy.h"
#include "keyspace/plain_string.h"
#include "search/index/catalog.h"

namespace kvasir {

namespace {

constexpr size_t kOwedPerAddedByte = 2;
// Writes are refused while they owe this part of the limit.
constexpr size_t kLimitPerMaxDebt = 8;
// Above this part of maxmemory, scripts cannot write to a database that has twice its limit.
constexpr size_t kCrowdedPercent = 90;

// The database that the argument names, or `otherwise`.
int database_named(const Keyspace& ks, Slice argument, int otherwise) {
  int64_t db = 0;
  return parse_i64(argument, &db) && db >= 0 && db < ks.databases() ? static_cast<int>(db) : otherwise;
}

bool creates_index(const Command& command) {
  constexpr std::array<std::string_view, 4> kIndexing{"ft.create", "ft._createifnx", "ft.alter",
                                                      "ft._alterifnx"};
  return std::ranges::contains(kIndexing, command.fullname);
}

// Moving elements is never refused, so that a full queue can drain.
bool may_grow_database(const Command& command, uint64_t flags) {
  if (command.db_args == DbArgs::kMove || creates_index(command)) return true;
  return (flags & kCmdDenyoom) != 0 && !command.has(Trait::kMovesElements) && has_keys(command);
}

// A SET of the value that an expiring key already has. Without it, a worker would lose the job that it is
// running.
bool renews_lock(const Keyspace& ks, const Database& db, const Command& command,
                 std::span<const Slice> argv) {
  if (command.fullname != "set" || argv.size() == 3) return false;
  const Entry* const e = db.find(ks.ref(db, argv[1]));
  if (e == nullptr || e->expire_ms() == kNoExpiry || e->type() != Type::kString || e->is_cold()) return false;
  return e->string_size() == argv[2].size && PlainString(*e).bytes() == argv[2];
}

// The largest value that the command would store, as far as that is known before it runs.
size_t largest_value(Keyspace& ks, int db, const Command& command, std::span<const Slice> argv) {
  if (command.program != Program::kNone) return 0;
  if (command.db_args != DbArgs::kMove && command.db_args != DbArgs::kCopy)
    return std::ranges::max(argv, {}, &Slice::size).size;
  const Entry* const source = ks.db(db).find(ks.ref(db, argv[1]));
  return source == nullptr || source == ks.hold().target ? 0 : value_charge(*source);
}

}  // namespace

void DatabaseLimits::set(std::span<const uint64_t> limits) {
  Keyspace& ks = core_.keyspace;
  std::vector<Database*> lowered;
  for (int id = 0; id < ks.databases(); id++) {
    const size_t before = ks.db(id).limit(), after = limits[static_cast<size_t>(id)];
    if (after != 0 && (before == 0 || after < before)) lowered.push_back(&ks.db(id));
  }
  ks.limit_databases(limits);
  if (ks.limits_any_database()) debts_.resize(limits.size());
  if (core_.is_replica() || core_.is_loading()) return;
  core_.search->book_index_bytes();
  for (Database* const db : lowered) {
    debt_of(*db).of_lowering = db->bytes_over_limit();
    list_debtor(*db);
  }
}

Database& DatabaseLimits::target_of(int db, const Command& command, std::span<const Slice> argv) const {
  Keyspace& ks = core_.keyspace;
  if (command.db_args == DbArgs::kMove) db = database_named(ks, argv[2], db);
  for (size_t i = 3; command.db_args == DbArgs::kCopy && i + 1 < argv.size(); i++) {
    if (equals_nocase(argv[i], "db")) db = database_named(ks, argv[i + 1], db);
  }
  return ks.db(db);
}

MemoryVerdict DatabaseLimits::check_command(const Client& c, int db, const Command& command,
                                            std::span<const Slice> argv, uint64_t flags) const {
  const Database& target = target_of(db, command, argv);
  const size_t limit = target.limit();
  if (limit == 0) return {};
  const size_t excess = target.bytes_over_limit();
  const size_t owed = std::min(debts_[static_cast<size_t>(target.id())].of_writes, excess);
  const bool is_full = excess > 0 && (!can_evict_from(core_, target) || owed > limit / kLimitPerMaxDebt ||
                                      creates_index(command));
  // A value above the limit would evict all other keys, and then itself.
  if (!is_full && largest_value(core_.keyspace, db, command, argv) <= limit) return {};
  if (!may_grow_database(command, flags) || !obeys_database_limits(core_, c, command)) return {};
  if (renews_lock(core_.keyspace, target, command, argv)) return {};
  return exceeds(MemoryLimit::kDatabase, target.id());
}

// Once a script has changed something, it must run to its end. So it can grow a full database.
MemoryVerdict DatabaseLimits::check_first_change(const Client& c, int db, const Command& command,
                                                 std::span<const Slice> argv, bool allows_oom) const {
  const Database& target = target_of(db, command, argv);
  const auto maxmemory = static_cast<size_t>(core_.settings.maxmemory);
  const bool displaces_others = maxmemory != 0 && target.bytes_over_limit() > target.limit() &&
                                used_memory() > maxmemory / 100 * kCrowdedPercent &&
                                !can_evict_from(core_, target);
  if (displaces_others && (command.flags & kCmdWrite) != 0 && obeys_database_limits(core_, c, command))
    return exceeds(MemoryLimit::kDatabase, target.id());
  return allows_oom ? MemoryVerdict{} : check_command(c, db, command, argv, command.flags);
}

MemoryVerdict DatabaseLimits::check_request(const Client& c, const Pending& p, uint64_t flags) const {
  const Command& command = *p.command;
  if (c.transaction == nullptr) return check_command(c, c.db, command, p.args(), flags);
  if (!command.has(Trait::kRunsTransaction))
    return check_command(c, c.transaction->db, command, p.args(), flags);
  int db = c.db;
  for (const Transaction::Queued& queued : c.transaction->queue) {
    const Command& one = *queued.command;
    const std::span<const Slice> argv = queued.request.args();
    if (one.db_args == DbArgs::kSelect) db = database_named(core_.keyspace, argv[1], db);
    const uint64_t its_flags =
        one.program == Program::kNone ? one.flags : parts_.scripts.command_flags(one, argv);
    if (const MemoryVerdict verdict = check_command(c, db, one, argv, its_flags); !verdict) return verdict;
  }
  return {};
}

bool DatabaseLimits::is_near_limit(const Client& c, const Pending& p) const {
  if (p.command->db_args != DbArgs::kNone) return true;
  const Database& db = core_.keyspace.db(c.db);
  return db.limit() != 0 && (db.bytes_over_limit() > 0 || p.request.wire_bytes > db.limit());
}

void DatabaseLimits::begin_command(const Client& c, int db, const Pending& p) {
  const Command& command = *p.command;
  if (command.db_args == DbArgs::kSwapdb) {
    // A swap is no growth.
    incur_debts();
    measured_.clear();
  } else if ((command.flags & kCmdWrite) != 0 && obeys_database_limits(core_, c, command)) {
    measure(target_of(db, command, p.args()));
  }
}

void DatabaseLimits::measure(Database& db) {
  if (db.limit() != 0 && std::ranges::find(measured_, &db, &Measured::db) == measured_.end())
    measured_.push_back({&db, db.key_charge()});
}

void DatabaseLimits::incur_debts() {
  for (const auto& [db, before] : measured_) {
    const size_t excess = db->bytes_over_limit();
    if (excess == 0 || db->key_charge() <= before) continue;
    size_t& owed = debt_of(*db).of_writes;
    owed = std::min(owed + kOwedPerAddedByte * (db->key_charge() - before), excess);
    list_debtor(*db);
  }
}

void DatabaseLimits::list_debtor(Database& db) {
  if (debt_of(db).is_open() && std::ranges::find(debtors_, &db) == debtors_.end()) debtors_.push_back(&db);
}

void DatabaseLimits::end_execution(bool has_blocked) {
  // The measurements belong to the busy script, not to the client that was served meanwhile.
  if (core_.busy != nullptr) return;
  incur_debts();
  if (!has_blocked && running()) {
    for (const Measured& one : measured_) {
      if (debt_of(*one.db).of_writes > 0) pay(*one.db, parts_.eviction.run_deadline_us(0));
    }
    std::erase_if(debtors_, [this](const Database* db) { return !debt_of(*db).is_open(); });
  }
  measured_.clear();
}

void DatabaseLimits::pay(Database& db, uint64_t until_us) {
  constexpr unsigned kKeysPerClockCheck = 16;
  Keyspace& ks = core_.keyspace;
  Debt& debt = debt_of(db);
  if (debt.sampler == nullptr) debt.sampler = std::make_unique<EvictionSampler>(&ks, &db);
  EvictionSampler::Pick pick;
  for (unsigned keys = 1; debt.is_open(); keys++) {
    if (db.index_bytes > 0) core_.search->book_index_bytes(db.id());
    if (db.bytes_over_limit() == 0 || !can_evict_from(core_, db) ||
        !debt.sampler->pick(core_.settings.eviction, static_cast<size_t>(core_.settings.maxmemory_samples),
                            &pick)) {
      debt.of_writes = debt.of_lowering = 0;
      return;
    }
    const size_t before = db.key_charge();
    parts_.eviction.evict_key(pick, false);
    const size_t freed = before - std::min(before, db.key_charge());
    if (ks.adaptive != nullptr) ks.adaptive->on_evicted_for_limit(db, freed);
    const size_t for_writes = std::min(debt.of_writes, freed);
    debt.of_writes -= for_writes;
    debt.of_lowering -= std::min(debt.of_lowering, freed - for_writes);
    if ((keys % kKeysPerClockCheck == 0 || ks.changes_may_be_slow()) && mono_us() >= until_us) {
      // That took long. The next command's TTLs, timeout and duration count from now.
      core_.update_clock();
      return;
    }
  }
}

bool DatabaseLimits::running() const {
  return !debtors_.empty() && !core_.is_replica() && !parts_.eviction.is_suspended();
}

void DatabaseLimits::run_slice(uint64_t clients_us) {
  const uint64_t until_us = parts_.eviction.run_deadline_us(clients_us);
  do {
    Database& db = *debtors_.front();
    debtors_.erase(debtors_.begin());
    pay(db, until_us);
    list_debtor(db);
  } while (!debtors_.empty() && mono_us() < until_us);
}

void DatabaseLimits::cron() {
  // The debts are not those of the data that a primary or a file brings.
  if (!core_.is_replica() && !core_.is_loading()) return;
  for (const Database* const db : debtors_) debt_of(*db) = {};
  debtors_.clear();
}

}  // namespace kvasir
