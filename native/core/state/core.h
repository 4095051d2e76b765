// The state of one server's data plane: the keyspace, the clients, the settings and the counters. Commands
// reach the layers above (the engine, the reactor, JavaScript) through Hooks and Executor.
#pragma once

#include <algorithm>
#include <array>
#include <bitset>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/log_level.h"
#include "base/math/rng.h"
#include "base/memory/spare_memory.h"
#include "base/strings/collation.h"
#include "base/strings/strbuf.h"
#include "base/system/clock.h"
#include "base/system/subnets.h"
#include "keyspace/compression/value_compression.h"
#include "keyspace/eviction.h"
#include "keyspace/keyspace.h"
#include "keyspace/local_edits.h"
#include "persist/rdb/load_types.h"
#include "state/bloom_settings.h"
#include "state/clients/acl.h"
#include "state/clients/client.h"
#include "state/cluster/cluster_map.h"
#include "state/cluster/migrate.h"
#include "state/cluster/write_lease.h"
#include "state/cuckoo_settings.h"
#include "state/messaging/monitors.h"
#include "state/messaging/pubsub.h"
#include "state/messaging/push.h"
#include "state/messaging/tracking.h"
#include "state/module_dialects.h"
#include "state/replication/commit_offsets.h"
#include "state/replication/replication.h"
#include "state/requests/command.h"
#include "state/requests/execution.h"
#include "state/requests/key_access.h"
#include "state/requests/pending.h"
#include "state/requests/transaction.h"
#include "state/server_clock.h"
#include "state/stats/database_stats.h"
#include "state/stats/error_stats.h"
#include "state/stats/hot_keys.h"
#include "state/stats/slot_stats.h"
#include "state/stream_followers.h"
#include "state/time_series_settings.h"
#include "state/waiting/blocking.h"
#include "state/waiting/pause.h"
#include "state/waiting/sliced_work.h"
#include "state/waiting/task.h"

namespace kvasir {

// Who may run a protected command (DEBUG, MODULE): no client, any client, or local clients only.
enum class Access : uint8_t { kNone, kAll, kLocal };

struct OutputLimit {
  uint64_t hard_bytes = 0;  // 0: none
  uint64_t soft_bytes = 0;
  int64_t soft_seconds = 0;
};

// Values of the configuration that the data plane reads; src/native/settings.ts binds them to parameters.
struct Settings {
  int64_t maxclients = 10000;
  int64_t maxclients_reserved = 0;  // for clients from priority_subnets, if there are any
  Subnets priority_subnets;
  int64_t proto_max_bulk_len = 512LL << 20;
  int64_t client_query_buffer_limit = 1LL << 30;
  OutputLimit output_limits[3];  // by ClientClass normal, replica, pubsub
  int64_t timeout_s = 0;
  int64_t tcp_keepalive_s = 300;
  int64_t prefetch_batch_max_size = 16;
  int64_t io_threads = 1;  // includes the main thread
  bool io_threads_always_active = false;
  int64_t busy_poll_us = 25;
  int64_t slice_threshold = 10000;  // minimum elements for a command to run in slices; 0: never
  int64_t min_string_size_avoid_copy_reply = 16384;  // bytes; 0: always copy
  int64_t min_string_size_avoid_copy_reply_threaded = 65536;
  int64_t min_io_threads_avoid_copy_reply = 7;  // zero-copy at any size from this many threads; 0: never
  int64_t max_new_connections_per_cycle = 10;
  int64_t max_new_tls_connections_per_cycle = 1;
  int64_t active_expire_effort = 1;
  // The protocol version before HELLO.
  int64_t client_default_resp = 2;
  int64_t maxmemory = 0;          // bytes; 0: no limit
  int64_t maxmemory_clients = 0;  // bytes; negative: percent of maxmemory; 0: no limit
  // In place of maxmemory-clients, if that was not given to a server with compression or a tier.
  bool bounds_reply_copies = false;
  int64_t system_memory = 0;  // bytes of the machine or cgroup; 0: unknown
  EvictionRule eviction;
  int64_t maxmemory_samples = 5;
  int64_t maxmemory_eviction_tenacity = 10;
  bool lazyfree_lazy_eviction = true;
  bool replica_ignore_maxmemory = true;
  int64_t min_replicas_to_write = 0;    // writes are refused with fewer good replicas; 0: never
  int64_t min_replicas_max_lag_s = 10;  // a good replica has acknowledged within this time; 0: no check
  int64_t durable_buffer_limit = 32 << 20;
  bool tls_cluster = false;
  bool protected_mode = true;
  bool lazyfree_lazy_user_del = true;
  bool lazyfree_lazy_user_flush = true;
  bool latency_tracking = true;
  bool activerehashing = true;
  bool acl_select_database = false;
  int64_t latency_monitor_threshold_ms = 0;
  int64_t commandlog_execution_slower_than_us = 10000;
  int64_t commandlog_request_larger_than = 1 << 20;
  int64_t commandlog_reply_larger_than = 1 << 20;
  int64_t commandlog_slow_max_len = 128;
  int64_t commandlog_large_request_max_len = 128;
  int64_t commandlog_large_reply_max_len = 128;
  EncodingLimits encodings;
  bloom::Settings bloom;
  CuckooSettings cuckoo;
  int64_t json_max_depth = 128;
  int64_t json_max_document_bytes = 0;  // 0: only the fixed limit
  bool cluster_allow_reads_when_down = false, cluster_allow_pubsubshard_when_down = true;
  int64_t replica_priority = 100;
  bool replica_serve_stale_data = true;
  bool replica_ignore_disk_write_errors = false;
  // propagation-error-behavior: exit when a command from the primary or the AOF fails.
  bool panic_on_replication_error = false, panic_on_aof_error = false;
  bool repl_disable_tcp_nodelay = false;
  bool dual_channel = false, diskless_sync = true;
  bool aof_enabled = false;
  bool rdb_compression = true;
  bool rdb_checksum = true;
  // The last background save failed, and writes are refused until one succeeds.
  bool saves_failed = false;
  int64_t rdb_key_save_delay_us = 0;  // as LoadPace::key_delay_us
  LoadPace load_pace;
  bool rdb_version_check_strict = true;
  bool hide_user_data_from_log = true;
  LogLevel loglevel = LogLevel::kNotice;  // messages below are not even formatted
  // Decided by the control plane: whether a client must authenticate, and who may run protected commands.
  bool auth_required = false;
  Access debug_command = Access::kNone;
  Access module_command = Access::kNone;
  bool import_mode = false;
  // DEBUG: no output is exempt from client-output-buffer-limit.
  bool enforce_reply_list = false;
  // The server's identity, as HELLO reports it.
  bool extended_redis_compat = false;
  std::string availability_zone;  // empty: none
  std::string server_version, redis_version;
  TimeSeriesSettings time_series;
};

struct Counters {
  uint64_t connections_received = 0;
  uint64_t connections_rejected = 0;
  uint64_t priority_connections_rejected = 0;  // included in connections_rejected
  uint64_t commands_processed = 0;
  uint64_t net_input = 0, net_output = 0;
  uint64_t net_repl_input = 0, net_repl_output = 0;
  uint64_t net_slot_import = 0, net_slot_export = 0;  // bytes from import sources, and to export targets
  uint64_t total_error_replies = 0;
  uint64_t query_buffer_limit_disconnections = 0;
  uint64_t output_buffer_limit_disconnections = 0;
  uint64_t evicted_clients = 0;
  uint64_t dropped_clients = 0;  // closed with delayed requests, after their input had ended
  uint64_t unexpected_errors = 0;
  uint64_t payloads_validated = 0;  // by RESTORE
  uint64_t total_reads = 0, total_writes = 0;
  uint64_t threaded_reads = 0, threaded_writes = 0;  // reads and writes done by I/O threads
  // Turns of the loop, from the first ready socket to the last reply; the cron counts with the turn after it.
  uint64_t eventloop_cycles = 0, eventloop_us = 0, eventloop_max_us = 0;
  uint64_t eventloop_cmd_ns = 0;  // in commands
  uint64_t eventloop_cron_us = 0, eventloop_persist_us = 0;
  uint64_t eventloop_cmd_max = 0;  // commands of the busiest turn
  uint64_t active_us = 0;          // time in turns that had a ready socket
  uint64_t prefetch_batches = 0, prefetch_entries = 0;
  std::array<uint64_t, 7> acl_denied{};  // by Denied
  ErrorStats errors;

  // Totals including replication and slot migration.
  [[nodiscard]] uint64_t all_input() const { return net_input + net_repl_input + net_slot_import; }
  [[nodiscard]] uint64_t all_output() const { return net_output + net_repl_output + net_slot_export; }
};

// The peak input and output memory of any client, for each of the last 8 seconds.
class ClientPeaks {
 public:
  // Called once per cron run, before note().
  void advance(int64_t now_s) {
    const size_t next = static_cast<size_t>(now_s + 1) % kSeconds;
    input_[next] = output_[next] = 0;
    slot_ = static_cast<size_t>(now_s) % kSeconds;
  }
  void note(size_t input, size_t output) {
    if (input > input_[slot_]) input_[slot_] = input;
    if (output > output_[slot_]) output_[slot_] = output;
  }
  [[nodiscard]] size_t input() const { return *std::max_element(input_.begin(), input_.end()); }
  [[nodiscard]] size_t output() const { return *std::max_element(output_.begin(), output_.end()); }

 private:
  static constexpr size_t kSeconds = 8;
  std::array<size_t, kSeconds> input_{}, output_{};
  size_t slot_ = 0;
};

struct Event;
namespace search {
class Catalog;
}

// Callbacks from the core into the layers above it.
class Hooks {
 public:
  virtual ~Hooks() = default;
  // Runs a command that is implemented in TypeScript; its reply is written to the call's client.
  virtual void upcall(Call& call) = 0;
  virtual void log(LogLevel level, Slice message) = 0;
  // Closes a client, dropping its unsent output. It is freed at the end of the turn.
  virtual void close(Client& c) = 0;
  // Delivers an event (state/events.h) to the control plane, which may call back into the core.
  virtual void emit(const Event& event) = 0;
};

// How a blocked client's wait ends when the client is not served.
enum class WaitEnd : uint8_t { kTimeout, kError };

// The engine's services to commands, such as running nested commands (EXEC, scripts) and ending another
// client's wait.
class Executor {
 public:
  virtual ~Executor() = default;
  // Runs a nested command with statistics, logs and propagation, but without admission checks. Its effects
  // are propagated atomically with the outer command's. The command must be looked up; its first key may be
  // hashed.
  virtual void run_nested(Client& c, Pending p) = 0;
  // Answers and unblocks a client that waits for keys or replicas. False if it was not waiting.
  virtual bool end_wait(Client& c, WaitEnd end) = 0;
  // Asks whether the running command, which is long, can run in slices.
  virtual Slicing request_slices(const Call& call) = 0;
  // Called by the handler to leave the rest of the command to `work`, which runs in slices. Returns the Reply
  // that SlicedWork::body will write to.
  virtual Reply& start_slices(const Call& call, SlicedWork work) = 0;
  // The same for a search of the key or index named `subject`. A queued one runs again at `deadline_us`
  // (mono_us()) at the latest.
  virtual Slicing request_query(const Call& call, Slice subject, uint64_t deadline_us) = 0;
  virtual void start_query(const Call& call, SlicedQuery query) = 0;
  // The number of writes so far that went to the AOF but not to the replication log.
  [[nodiscard]] virtual uint64_t aof_inserts() const = 0;
  // The bytes of used_memory that do not count towards maxmemory.
  [[nodiscard]] virtual size_t memory_not_counted() const = 0;
  // Whether a restart after a power loss would load the writes that a WAITAOF waits for.
  [[nodiscard]] virtual bool is_durable(const WaitsForReplicas& what) const = 0;
};

// Switches set by DEBUG. They are not configuration, so a restart resets them.
struct DebugSwitches {
  bool active_expire = true;
  bool cron_paused = false;
  bool skip_checksum_validation = false;
};

class Core {
 public:
  // `stream` is the replication log.
  Core(int databases, bool clustered, Signals* signals, Hooks* hooks, ReplicationLog* stream)
      : keyspace(databases, clustered, signals),
        database_stats(databases),
        hooks(hooks),
        waiting(&keyspace),
        watched(&keyspace),
        pubsub(&pushes, &keyspace.whole),
        monitors(&pushes, &call_observers),
        tracking(&keyspace, &pushes, &clients, &rng, [this] { return executing(); }),
        replication(stream) {}

  Keyspace keyspace;
  LocalEdits local_edits{&keyspace};
  CommandTable table;
  Settings settings;
  ModuleDialects dialects;
  Counters counters;
  DatabaseStats database_stats;
  // The commands from now on count for this database.
  void run_in_database(int db) {
    if (db != database_stats.running()) [[unlikely]]
      book_database_stats(db);
  }
  // The same, and brings all of database_stats up to date.
  [[gnu::noinline]] void book_database_stats(int db);
  Hooks* hooks;
  Executor* executor = nullptr;
  search::Catalog* search = nullptr;              // the engine's
  TierFile* tier = nullptr;                       // nullptr: the server has none
  std::unique_ptr<ValueCompression> compression;  // nullptr: it is off
  Rng rng;

  Users users;
  std::map<uint64_t, Client*> clients;  // by id, which is also their order of arrival
  uint64_t next_client_id = 1;
  size_t connected() const { return clients.size(); }
  size_t blocked_clients = 0;
  Delays delays;
  size_t priority_clients = 0;
  uint64_t last_task_id = 0;
  BlockedClients waiting;
  WatchedKeys watched;
  Pushes pushes;
  PubSub pubsub;
  CallObservers call_observers;
  Monitors monitors;
  HotKeys hot_keys{&keyspace.observers, &call_observers, &rng};
  Tracking tracking;
  ClientPeaks client_peaks;
  Collation collation;  // locale-collate
  RetiredBuffers retired;
  ClientMemory client_memory;
  mutable SpareMemory spare_memory;  // see commands/memory_room.h

  // --- time ---
  // Updates the cached clocks. Called once a turn, and after a long execution. A running execution keeps its
  // own time.
  void update_clock();
  uint64_t last_ticks = 0;  // when the previous command of this turn ended, and so the next one begins
  int64_t wall_s = 0;
  int64_t wall_ms = 0;
  int64_t wall_us = 0;
  // The cached monotonic clock, which intervals and timeouts use.
  int64_t mono_s = 0;
  int64_t mono_ms = 0;
  uint64_t mono_us = 0;
  ServerClock clock;  // the wall_ readings come from it
  // The clock of the deadlines of blocked clients.
  [[nodiscard]] int64_t elapsed_ms() const { return clock.elapsed_ms(mono_ms); }
  // The longest timeout that a command accepts. As in Valkey, its end must fit a Unix time too.
  [[nodiscard]] int64_t max_timeout_ms() const {
    return INT64_MAX - std::max(wall_ms, std::max(mono_ms, elapsed_ms()) + 1);
  }

  Pauses pauses;
  WriteLease write_lease;
  // Call after changing `pauses`. The engine also calls it periodically to expire them.
  void update_pauses() {
    pauses.update(mono_ms);
    if (mono_ms > write_lease.writes_until_ms) [[unlikely]]
      pauses.pause(PauseReason::kWriteLease, WriteLease::kUnlimited, PauseScope::kWrites);
    keyspace.expire_paused = pauses.scope() != PauseScope::kNone || cannot_commit();
  }

  DebugSwitches debug;
  ClusterMap cluster;          // cluster mode only
  bool has_led_group = false;  // in this run
  // Slots that have moved away, and whose keys are hidden until engine/cluster/slot_sweeper.h has deleted
  // them.
  std::bitset<kSlotCount> moved_slots;
  // Imported slots whose source may delete its copy at any moment. Clients cannot flush them.
  std::bitset<kSlotCount> accepted_slots;
  SlotStats slot_stats;
  StreamFollowers stream_followers;

  std::unique_ptr<KeyMigration> migration;  // the MIGRATE in flight
  MigrateTransport* migrate_transport = nullptr;

  [[nodiscard]] bool is_loading() const { return keyspace.is_loading(); }
  [[nodiscard]] bool is_loading_aside() const { return keyspace.mode.load == ServerMode::Load::kAside; }
  Replication replication;
  [[nodiscard]] bool is_replica() const { return keyspace.mode.replica; }
  bool primary_alive = false;   // a replica is connected to its primary and in sync
  std::string primary_address;  // "host:port" of the primary
  int64_t good_replicas = 0;    // online replicas heard from within min_replicas_max_lag_s
  // Whether min-replicas-to-write permits writes.
  [[nodiscard]] bool enough_good_replicas() const {
    if (settings.min_replicas_to_write == 0 || is_replica()) return true;
    if (commits.enabled) return in_sync_replicas >= settings.min_replicas_to_write;
    return good_replicas >= settings.min_replicas_to_write || settings.min_replicas_max_lag_s == 0;
  }
  // A write would stay uncommitted and hold all reads, so keys are neither evicted nor deleted on expiry.
  [[nodiscard]] bool cannot_commit() const { return commits.enabled && !enough_good_replicas(); }
  CommitOffsets commits;
  int64_t in_sync_replicas = 0;  // with durable-replication
  [[nodiscard]] bool holds_replies() const {
    return commits.enabled && (!is_replica() || commits.primary_announces);
  }
  bool has_uncommitted_writes() { return commits.last_write(replication.offset()) > commits.committed(); }
  // The BUSY error that clients get while a script runs too long; otherwise nullptr.
  const char* busy = nullptr;
  // Source code of the function libraries, as loaded from files.
  std::vector<std::string> libraries;
  Execution* execution = nullptr;  // the running one
  // The innermost running command, or nullptr.
  [[nodiscard]] Call* running_call() const { return execution == nullptr ? nullptr : execution->call; }
  // The client of running_call(), or nullptr.
  [[nodiscard]] Client* executing() const {
    const Call* call = running_call();
    return call == nullptr ? nullptr : &call->client;
  }

  [[nodiscard]] bool logs(LogLevel level) const { return level >= settings.loglevel; }
  void log(LogLevel level, const char* format, ...) __attribute__((format(printf, 3, 4)));
};

inline Execution::Execution(Core* core, Client* client, Origin origin, bool out_of_memory)
    : client(*client),
      wall_us(core->wall_us),
      origin(origin),
      out_of_memory(out_of_memory),
      core_(*core),
      outer_(std::exchange(core->execution, this)) {}

inline Execution::~Execution() {
  DCHECK(core_.execution == this && group == nullptr);
  core_.execution = outer_;
  core_.keyspace.no_touch = core_.keyspace.ignore_expiry = false;
}

inline Keyspace& Call::ks() const { return core.keyspace; }
inline Database& Call::db() const { return core.keyspace.db(client.db); }
inline KeyRef Call::key(int i) const {
  DCHECK(is_checked_and_routed(command, argv, i));
  const Slice k = arg(i);
  if (i == command.first_key && first_key.is_known()) [[likely]] {
    DCHECK(first_key.ref(k).slot == core.keyspace.slot_of(client.db, k));
    return first_key.ref(k);
  }
  return core.keyspace.ref(client.db, k);
}

}  // namespace kvasir
