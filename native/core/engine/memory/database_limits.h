// database-maxmemory: a limit on the charge (keyspace/charge.h) of each database.
//
// A limit acts only on clients' growth. An execution that leaves its database above the limit owes evictions
// from that database, of up to twice what it added. They follow the execution, and what exceeds
// maxmemory-eviction-tenacity continues between turns. So data that a load, a sync or a migration has brought
// stay until clients write. Only a lowered limit evicts a whole excess.
//
// No request waits. A write is refused if nothing can be evicted for it, or if the debt is too large.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "commands/memory_refusal.h"
#include "state/core.h"

namespace kvasir {

class Eviction;
class Scripts;

class DatabaseLimits {
 public:
  struct Parts {
    Eviction& eviction;
    Scripts& scripts;
  };

  DatabaseLimits(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

  // One for each database. 0: none.
  void set(std::span<const uint64_t> limits);

  // These tell whether a limit refuses a write. `flags` are those of the command, or of the script that it
  // runs.
  [[nodiscard]] MemoryVerdict check_request(const Client& c, const Pending& p, uint64_t flags) const;
  // For a command of a script that has changed nothing yet.
  [[nodiscard]] MemoryVerdict check_first_change(const Client& c, int db, const Command& command,
                                                 std::span<const Slice> argv, bool allows_oom) const;
  // For a write outside a transaction: false if check_request() would plainly pass.
  [[nodiscard]] bool is_near_limit(const Client& c, const Pending& p) const;

  // Precedes a command that runs in database `db`, of the client or of its script or transaction.
  void begin_command(const Client& c, int db, const Pending& p);
  // Whether end_execution() must follow the execution.
  [[nodiscard]] bool is_measuring() const { return !measured_.empty(); }
  // Turns the growth into debts. Unless its client has blocked, it also evicts.
  void end_execution(bool has_blocked);

  // Whether run_slice() should be called at the end of the turn.
  [[nodiscard]] bool running() const;
  void run_slice(uint64_t clients_us);
  void cron();

 private:
  struct Measured {
    Database* db;
    size_t charge_before;
  };
  struct Debt {
    size_t of_writes = 0, of_lowering = 0;  // charges to evict
    std::unique_ptr<EvictionSampler> sampler;
    [[nodiscard]] bool is_open() const { return of_writes + of_lowering > 0; }
  };

  Debt& debt_of(const Database& db) { return debts_[static_cast<size_t>(db.id())]; }
  // The database that MOVE or COPY writes to; otherwise `db`.
  [[nodiscard]] Database& target_of(int db, const Command& command, std::span<const Slice> argv) const;
  [[nodiscard]] MemoryVerdict check_command(const Client& c, int db, const Command& command,
                                            std::span<const Slice> argv, uint64_t flags) const;
  void measure(Database& db);
  void incur_debts();
  // Evicts until the debt is paid or mono_us() reaches `until_us`.
  void pay(Database& db, uint64_t until_us);
  void list_debtor(Database& db);

  Core& core_;
  const Parts parts_;
  std::vector<Measured> measured_;  // the limited databases that the running execution may have grown
  std::vector<Debt> debts_;         // by database; empty until a limit is set
  std::vector<Database*> debtors_;  // all with an open debt, in the order of their next slices
};

}  // namespace kvasir
