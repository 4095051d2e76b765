// What one command goes through: the checks before it, the handler, and what follows (statistics, logs,
// propagation). The engine owns the Core and hears the keyspace's signals.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "engine/background_save.h"
#include "engine/commandlog.h"
#include "engine/defrag.h"
#include "engine/eviction.h"
#include "engine/load_samples.h"
#include "engine/loading.h"
#include "engine/scripts.h"
#include "engine/slot_export.h"
#include "engine/slot_sweeper.h"
#include "engine/snapshot_upkeep.h"
#include "keyspace/dict_upkeep.h"
#include "keyspace/expire_cycle.h"
#include "keyspace/value_prefetch.h"
#include "persist/aof_writer.h"
#include "replog/replication_log.h"
#include "resp/parser.h"
#include "state/core.h"

namespace kvasir {

enum class Executed : uint8_t {
  kDone,       // a reply was written (or none is due)
  kPostponed,  // the client is paused: the request must be kept and given again
  kBlocked,    // the client waits for a key: the request must be kept for Client::rerun()
};

class Engine final : public Signals, public Executor, private AofListener {
 public:
  Engine(int databases, bool clustered, Hooks* hooks);

  ReplicationLog stream;
  Core core;
  CommandLog commandlog;
  LatencyMonitor latency;
  AofWriter aof;
  LoadSamples load;
  Loading loading;
  BackgroundSaves saves;
  Eviction eviction;
  SlotSweeper sweeper;
  SlotExports exports;
  Defragmenter defrag{&core.keyspace};
  // The client ids of the exports whose slots are paused for the handover.
  std::vector<uint64_t> handovers;
  Scripts scripts;

  // Reads the clocks. Once at the start of a turn, and by execute() after a command that took long.
  void update_clock();
  // Looks the command up and hashes its first key.
  void prepare(Pending* p, const Command* hint) const {
    p->look_up(core.table, hint);
    p->hash_first_key(core.keyspace.clustered());
  }
  // Sends for the bucket of the first key in database `db`.
  void prefetch_bucket(const Pending& p, int db) {
    if (p.hash != 0) core.keyspace.db(db).prefetch_bucket(KeyRef({}, p.hash, p.slot));
  }
  // The bucket is here: sends for the entry.
  void prefetch_entry(const Pending& p, int db) {
    if (p.hash != 0) core.keyspace.db(db).prefetch_entry(KeyRef({}, p.hash, p.slot));
  }
  // The entry is here: what a command on a collection will read is sent for by the next run_prefetch().
  void prefetch_value(Pending* p, int db) {
    const Command* c = p->command;
    if (c == nullptr || c->element < 0 || p->hash == 0) return;
    const auto at = static_cast<uint32_t>(c->element);
    const Slice element = at != 0 && at < p->request.argc ? p->request.argv[at] : Slice();
    values_.add(core.keyspace.db(db), KeyRef({}, p->hash, p->slot), element, &p->element_hash);
  }
  void run_prefetch() { values_.run(); }
  Executed execute(Client& c, Pending& p);
  // Runs a command of a file: unchecked, unlogged, not propagated, and without a reply if the client is
  // muted. The command exists.
  void replay(Client& c, Pending& p);
  // Commands run inside one that goes on (a program that runs too long), as if it were not there; then its
  // state is what it was.
  class Aside {
   public:
    explicit Aside(Engine* engine);
    ~Aside();
    Aside(const Aside&) = delete;
    Aside& operator=(const Aside&) = delete;

   private:
    Engine& engine_;
    Client* executing_;
    std::span<const Slice> dispatched_argv_;
    Propagation propagation_;
    uint64_t redacted_args_;
    bool stream_active_;
    Pushes::Aside pushes_;
  };
  // The running command is part of another: a transaction, a script.
  [[nodiscard]] bool nested() const { return nesting_ > 0; }
  // Why a request names no command that it could be: it does not exist, or never takes so many arguments.
  // Empty: it does.
  static std::string unusable(const Request& r, const Command* command);
  // The persist phase of a turn. False: what has been executed cannot be made as safe as promised, so that
  // nobody may hear of it.
  [[nodiscard]] bool persist(bool force = false) {
    return !aof.active() || aof.flush(core.mono_us / 1000, force);
  }
  // All commands of a turn have run: what is told once a turn is added to the replies.
  void commands_done() {
    if (core.tracking.to_broadcast()) core.tracking.broadcast();
    if (core.replication.wants_acks) ask_for_acks();
    if (core.replication.owes_ack) acknowledge();
    if (core.replication.recording()) core.replication.trim();
  }
  // Something waits for commands_done(), though no client has sent anything.
  [[nodiscard]] bool wants_turn() const { return core.tracking.to_broadcast(); }

  // --- blocked clients (serve_blocked.cc) ---
  // The answer to the task of a client (task.h), which is given it by the next
  // run_answered(). Nothing happens if the client has gone.
  void answer(uint64_t client_id, uint64_t task_id, std::string answer);
  [[nodiscard]] bool has_answers() const { return !answered_.empty(); }
  void run_answered();
  // Has clients wait no longer whose time is over.
  void end_overdue_waits();
  // The client is being closed: it waits, watches and queues no more.
  void forget(Client& c);
  // --- the MIGRATE in flight, while there is one (key_migration.cc) ---
  // Whether the request could touch its keys.
  [[nodiscard]] bool waits_for_migration(const Client& c, const Pending& p) const;
  // Commits or aborts it, if that is due. True: postponed requests may run.
  bool finish_migration();
  // --- cluster mode (redirect.cc) ---
  // Another view of the cluster: who waits here for what is elsewhere now is sent there.
  void cluster_changed(ClusterMap::State state);
  // --- replication (replicate.cc) ---
  // Tells the primary how far we are.
  void acknowledge();
  void ping_replicas();
  // A command for replicas alone.
  void tell_replicas(std::span<const Slice> argv) { append(-1, argv, kToReplicas); }
  // The running command goes to all who follow the stream, whether it has changed data or not.
  void propagate_running() {
    core.propagation.force();
    if (obeying_) from_primary_changed_ = true;
  }
  // One for all who follow the stream, as a part of the running command if there is one.
  void tell_followers(std::span<const Slice> argv) {
    if (!stream.active()) return;
    if (core.executing != nullptr) {
      core.propagation.also(argv);
    } else {
      append(-1, argv);
    }
  }
  // Answers those for whom enough replicas, and our own disk, have got far enough, or whose time is over.
  void serve_waiting_for_replicas();
  // Blocked clients are told that what they wait for will not come here, and to go: the server becomes a
  // replica.
  void turn_away_blocked();
  // The primary's connection has gone, and with it what it sent of a transaction.
  void forget_primary();
  // Bytes of the stream that came from the primary and are not applied.
  [[nodiscard]] uint64_t ahead_of_primary() const {
    return core.replication.primary->unexecuted_bytes() + from_primary_.size();
  }

  // Executor
  bool on_our_disk(uint64_t stream_offset) const override;
  void run_nested(Client& c, Pending p) override;
  bool end_wait(Client& c, WaitEnd end) override;

  // Periodic work on the data, hz times a second: expiry, sizes of tables.
  void cron(int64_t hz);
  // The slice of background work that belongs to the end of a turn. True: there is more, the loop should turn
  // again soon.
  bool between_turns();
  // There is none now, nor anything to tell.
  [[nodiscard]] bool at_rest() const;

  // True if the client is over its class's output limit; it is then marked for closing, logged and counted.
  bool enforce_output_limit(Client& c) override;
  // --- maxmemory-clients (client_eviction.cc) ---
  // What one client takes has changed in the middle of a turn: the next command must know.
  void client_changed(Client& c) {
    if (core.settings.maxmemory_clients != 0 && !c.flags.close_asap) core.client_memory.update(c);
  }
  // Closes clients until the others keep the limit.
  void evict_clients();
  // Follows the pauses as time goes by. True when they have become less strict since the last call, so that
  // postponed clients should try again.
  bool pause_loosened();
  // Counts the errors that were replied since this was last called, as failures of the command if one is
  // given.
  void count_errors(Client& c, Command* command);
  // Adds a latency sample if the monitor is on and it is long enough.
  void latency_sample(const char* event, int64_t us) {
    const int64_t ms = us / 1000;
    if (core.settings.latency_monitor_threshold_ms > 0 && ms >= core.settings.latency_monitor_threshold_ms) {
      latency.add(event, ms, core.wall_ms / 1000);
    }
  }

  // Signals
  void key_modified(Database& db, Slice key, bool by_client) override;
  void notify(uint32_t klass, const char* event, Slice key, int db) override;
  void propagate_delete(Database& db, Slice key, bool lazy) override;
  void expiry_took(int64_t us) override { latency_sample("expire-del", us); }
  void propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields, bool key_gone,
                              bool lazy) override;
  void flushed(int db) override;
  void swapping(int a, int b) override;
  void swapped(int a, int b) override;
  void key_ready(Database& db, Slice key, Type type) override;
  void key_gone(Database& db, Slice key) override;

  // Makes the walks deliver the keys of a command, which an export's target needs before the command.
  void hand_over_keys(int db, std::span<const Slice> argv);

 private:
  friend class Scripts;
  // AofListener
  void aof_log(bool warning, const std::string& text) override;
  void aof_latency(const char* event, uint64_t us) override;
  static void encode_as_it_came(const Request& r, std::string* out);
  // check_and_dispatch() of a command that nothing of our own stands in the way of; *error: the first that it
  // answered.
  Executed dispatch_replicated(Client& c, Pending& p, std::string* error);
  // A command of the primary: nothing of our own stands in its way.
  Executed execute_from_primary(Client& c, Pending& p);
  // The same of a node whose slots are on their way to us; but what it changes is our own change.
  Executed import(Client& c, Pending& p);
  void report_unexpected_error(Client& c, Slice error);
  void ask_for_acks();
  bool reached(const WaitsForReplicas& what, int64_t* replicas, bool* synced) const;
  // The command in which a client waited has its reply: only now has it been executed.
  void wait_ended(Client& c, uint64_t run_ns);
  // Ends WAIT or WAITAOF: with the counts as they are, or with another reply.
  void finish_wait(Client& c, const std::function<void(Client&)>& reply);
  // execute() without what follows every request, refused or not.
  Executed check_and_dispatch(Client& c, Pending& p);
  // Queues or runs a request that has passed the checks.
  Executed dispatch(Client& c, Pending& p);
  // True: the client's user may not do that, and has been told so.
  // Whether a request that may write has to wait for a slot export.
  [[nodiscard]] bool waits_for_export(const Client& c, const Pending& p, uint64_t flags) const;
  // Tells the slot migration that uses the client, if any, why the client is about to be closed.
  void report_close_reason(const Client& c, const char* reason) const;
  bool refuse_by_acl(Client& c, const Pending& p);
  void run(Client& c, Pending& p);
  void run_command(Client& c, Pending& p);
  // What the outermost command pushed to its own client, and the limits of those it pushed much to.
  void finish_pushes();
  void queue(Client& c, Pending& p);
  // Serves those who wait for keys that became ready; right after the command that made them so.
  void serve_ready();
  void serve(const DbKey& key);
  void reject(Client& c, Command* command, Slice error);
  // As reject(), of a request that is to be sent elsewhere: EXEC is told so as it is.
  void refer(Client& c, Command* command, const std::string& error);
  // Why a request is not served here, as an error that says where it is; empty: it is. Cluster mode.
  [[nodiscard]] std::string redirect_error(const Client& c, const Pending& p) const;
  // What CLUSTER SLOT-STATS counts of a request that has been executed or queued, and of what it has added to
  // the stream, which was in database `db` before.
  void count_request(const Command& command, uint64_t wire_bytes);
  void count_replicated(uint64_t bytes, int db);
  [[nodiscard]] static int slot_of_request(const Client& c, const Pending& p);
  // Of the first key; -1: it has none.
  [[nodiscard]] int slot_of_command(std::span<const Slice> argv) const;
  // True: it has been refused.
  bool redirect(Client& c, const Pending& p) {
    if (p.hash != 0 && p.command->single_key() && core.cluster.served(p.slot)) [[likely]]
      return false;
    return redirect_slow(c, p);
  }
  bool redirect_slow(Client& c, const Pending& p);
  // Ends the wait of a client that is blocked on keys or replicas with an error.
  void turn_away(Client& c, const std::string& error);
  // What is written could not be kept on disk: writes wait until it can. And the error that says so.
  // There was more in use than maxmemory allows when the running request began.
  [[nodiscard]] bool out_of_memory() const { return out_of_memory_; }
  [[nodiscard]] bool disk_failed() const {
    return core.settings.saves_failed || (aof.active() && aof.write_error() != 0);
  }
  [[nodiscard]] std::string disk_error() const;
  // False: it has been refused. Of commands with the flag PROTECTED: DEBUG, and subcommands of MODULE.
  bool may_run_protected(Client& c, Command& command);
  // Appends what the command did to the replication log: one command, or several in MULTI/EXEC.
  void propagate(const Call& call, bool changed);
  // One command of what is propagated; within a group (EXEC, scripts) what is more than one is wrapped in
  // MULTI/EXEC. to: ReplicateTo.
  void emit(int db, std::span<const Slice> argv, uint8_t to = kToAll);
  void append(int db, std::span<const Slice> argv, uint8_t to = kToAll);
  // The AOF tells in which second a command ran.
  void note_second() {
    // Until it has a second command, nothing of a group is in the stream.
    if (aof.timestamps && aof.active() && group_size_ < 2) aof.note_time(core.wall_s);
  }
  void end_group();
  // A command for the commandlog.
  struct Logged {
    const Command& command;
    std::span<const Slice> argv;
    uint64_t wire_bytes;
  };
  // Logs the command if it was slow or large. A limit of -1 is above everything.
  void log_command(const Client& c, const Logged& what, int64_t usec, uint64_t reply_bytes) {
    const Settings& s = core.settings;
    if (static_cast<uint64_t>(usec) >= static_cast<uint64_t>(s.commandlog_execution_slower_than_us) ||
        what.wire_bytes >= static_cast<uint64_t>(s.commandlog_request_larger_than) ||
        reply_bytes >= static_cast<uint64_t>(s.commandlog_reply_larger_than)) {
      log_to_commandlog(c, what, usec, reply_bytes);
    }
  }
  void log_to_commandlog(const Client& c, const Logged& what, int64_t usec, uint64_t reply_bytes);

  // Whether keys that are past their deadline are ours to delete at the moment.
  [[nodiscard]] bool expires_actively() const {
    const Keyspace& ks = core.keyspace;
    return core.debug.active_expire && !ks.is_replica && !ks.import_mode && !ks.expire_paused && !ks.loading;
  }

  std::vector<uint64_t> answered_;  // clients, by id
  ValuePrefetch values_;
  ExpireCycle expire_cycle_;
  ReplicaKeyExpiry replica_keys_;
  SnapshotUpkeep snapshot_upkeep_{&core};
  DictUpkeep dicts_;
  bool flushed_ = false;                        // and the control plane has not been told
  PauseScope pause_scope_ = PauseScope::kNone;  // as pause_loosened() saw it last
  // The group of commands that belong together: open while a command runs others inside it.
  int nesting_ = 0;
  std::vector<std::string> group_first_;  // its first command, held back until there is a second
  int group_first_db_ = 0;
  uint8_t group_first_to_ = kToAll;
  size_t group_size_ = 0;
  bool serving_ = false;
  bool replaying_ = false;
  bool out_of_memory_ = false;
  bool obeying_ = false;                    // the running command is the primary's
  std::string from_primary_;                // what it sent and is not passed on yet
  bool from_primary_changed_ = false;       // the data
  std::span<const Slice> dispatched_argv_;  // the request that check_and_dispatch() was given last
  std::string channel_;                     // of a keyspace notification
  uint64_t last_ticks_ = 0;  // when the previous command of this turn ended: the start of the next
};

}  // namespace kvasir
