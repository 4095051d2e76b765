// Generated from src/native by `npm run bindings`. Do not edit.
// clang-format off
#pragma once

#include "context.h"

// Hidden symbols must be defined, so a method without a definition fails at link time.
#pragma GCC visibility push(hidden)
namespace kvasir::js {

struct CompiledKeyPattern {
  std::string pattern;
  int64_t access;
};

struct CompiledSelector {
  bool all_commands;
  bool all_keys;
  bool all_channels;
  bool all_databases;
  Napi::Uint8Array commands;
  std::vector<std::tuple<int, std::vector<std::string>>> first_arguments;
  std::vector<CompiledKeyPattern> keys;
  std::vector<std::string> channels;
  std::vector<int> databases;
};

struct CompiledUser {
  std::string name;
  bool enabled;
  bool nopass;
  std::vector<std::string> passwords;
  std::vector<CompiledSelector> selectors;
};

struct AclBinding : BindingContext {
  void set_user(const CompiledUser& compiled);
  void remove_user(const std::string& name);
  std::optional<std::string> user_of(uint64_t client);
  std::optional<std::vector<int>> caller_databases();
  bool is_caller_on_database_port();
};

struct AofLockResult {
  AofLock::Result outcome;
  std::string error;
};

struct AofWriterState {
  Number size;
  Number waiting;
  Number pending_syncs;
  Number blocking_sync_us;
  Number delayed_syncs;
  Number error;
  bool needs_rewrite;
  bool nested;
};

struct AofPart {
  uint64_t begin;
  std::optional<uint64_t> end;
  std::optional<bool> is_excerpt;
};

struct AofLoadStep {
  AofLoader::Status status;
  Number offset;
  Number valid_up_to;
  bool in_transaction;
  std::string error;
  bool command_failed;
  Number writes;
  Number memory_at_limit;
  Number selects;
  Number selects_before_guess;
};

struct AofBinding : BindingContext {
  AofLockResult lock(const std::string& directory, const std::string& appendfilename);
  void unlock();
  void open(int fd, uint64_t size);
  void start_increment(int fd);
  void record_offsets(bool on);
  void mark_loadable();
  bool flush();
  void start_sync();
  bool has_synced();
  bool sync();
  void stop();
  void discard();
  void clear_keyspace();
  void set_saving(bool is_saving);
  void set_flush_sleep_us(int64_t value) { assign(engine.aof.flush_sleep_us, value); }
  void set_loading(bool loading, uint64_t total_bytes);
  void extend_loading(bool extended);
  AofWriterState state();
  void assume_dialect(const ModuleDialect& dialect);
  std::string digest_documents();
  void begin_standalone_replay();
  bool end_standalone_replay();
  void begin_load(int fd, const AofPart& part);
  AofLoadStep continue_load(uint64_t budget_us);
  Number loaded_offset();
};

struct BusBinding : BindingContext {
  void open(const Napi::Buffer<char>& input, const Napi::Value& on_event);
  Number listen(const std::string& address, int port, int backlog);
  Number connect(const std::string& address, int port, const std::string& source);
  std::vector<std::string> prepare(int64_t id);
  bool refuses_account(int64_t id);
  bool secure(int64_t id, bool inbound);
  void limit_unsent(int64_t id, int bytes);
  bool is_path_broken(int64_t id);
  Number write(int64_t id, const Napi::Buffer<char>& bytes);
  void close(int64_t id);
  void publish(const Napi::Buffer<char>& bytes, int channel_at, int message_at, int end, bool sharded);
};

struct ClusterMapState {
  int64_t myself;
  int64_t primary;
  bool up;
  std::optional<int> served_databases;
  Napi::Int16Array owners;
  std::vector<int> migrating;
  std::vector<int> importing;
  int kept_nodes;
  std::vector<Utf8> endpoints;
};

struct SlotImportRecord {
  std::string name;
  std::vector<int> slots;
};

struct LoadedSlots {
  std::vector<SlotImportRecord> imports;
  std::string open;
};

struct ClusterBinding : BindingContext {
  void set_map(const ClusterMapState& map);
  Number clock_ms();
  void set_write_lease(int64_t writes_until, int64_t replies_until);
  Number count_keys(int slot);
  std::vector<int> slots_with_keys(const std::vector<int>& ranges);
  bool has_keys();
  void sweep(const std::vector<int>& slots);
  void finish_sweeps();
  void set_hidden(const std::vector<int>& slots, bool hidden);
  void accept_import(const std::vector<int>& slots);
  LoadedSlots loaded_slots();
  void replicate_command();
  void propagate_command();
  void propagate(const std::vector<std::string>& argv);
  std::string index_digest(int db, const std::string& name);
  std::string index_version(int db);
  std::string index_definitions(int db);
  bool is_query_abandoned(uint64_t client_id, int64_t age_ms);
  std::string lock_file(const std::string& path);
};

struct CommandlogBinding : BindingContext {
  std::vector<std::tuple<Number, Number, Number, std::vector<std::string>, std::string, std::string>> get(int type, int64_t count);
  Number length(int type);
  void reset(int type);
  void trim(int type, uint64_t max_length);
};

struct NativeCommand {
  int id;
  Utf8 name;
  std::string full_name;
  int64_t parent_id;
  int64_t arity;
  int64_t flags;
  int64_t categories;
  std::string symbol;
  int64_t first_key;
  int64_t last_key;
  int64_t key_step;
  int64_t element;
  std::vector<int64_t> key_specs;
  int64_t replica_needs;
  int64_t traits;
  int64_t key_rule;
  int64_t db_args;
};

struct CommandsBinding : BindingContext {
  std::vector<std::string> load(const std::vector<NativeCommand>& commands);
  void redact(int argument);
  void answer_task(uint64_t client, uint64_t task, const std::string& reply);
};

enum class CrashKind : uint8_t { kSegfault, kPanic, kAssert, kOom };

struct DebugBinding : BindingContext {
  std::string digest();
  std::vector<Number> recount();
  std::string digest_value(int db, const std::string& key);
  std::optional<std::string> object(int db, const std::string& key, bool fast);
  void populate(int db_index, uint64_t count, const std::string& name, uint64_t size);
  std::string table_stats(int db_index, bool full);
  std::optional<std::variant<std::string, std::monostate>> value_table_stats(int db, const std::string& key, bool full);
  std::optional<std::vector<std::string>> simd_kernels(const std::optional<std::string>& select);
  void sleep(int64_t us);
  void fuzz_glob();
  void crash(const CrashKind& how);
  void set_dict_resizing(bool allowed);
  void set_force_tls_write_error(bool on);
  void set_active_expire(bool value) { assign(core.debug.active_expire, value); }
  void set_pause_cron(bool value) { assign(core.debug.cron_paused, value); }
  void set_skip_checksum_validation(bool value) { assign(core.debug.skip_checksum_validation, value); }
  void set_list_packed_threshold(int64_t value) { assign(core.settings.encodings.list_packed_threshold, value); }
  void set_enforce_reply_list(bool value) { assign(core.settings.enforce_reply_list, value); }
};

struct DebuggerBinding : BindingContext {
  std::variant<std::string, std::monostate> read(uint64_t client, int wait_ms);
  void write(uint64_t client, const std::string& data);
  void set_enabled(uint64_t client, bool enabled);
  void close_after_reply(uint64_t client);
  bool begin_dry_run();
  void roll_back_dry_run();
};

struct CommitStats {
  Number last_write;
  Number committed;
  Number held_clients;
  Number held_bytes;
  Number released;
  Number wait_us;
  double recent_wait_us;
  Number abandoned;
};

struct DurableBinding : BindingContext {
  CommitStats stats();
  void set_enabled(bool enabled);
  void suspend();
  void require(const std::vector<uint64_t>& replicas, int64_t copies);
  void abandon_replies();
  void set_lease(int64_t ms);
  void set_copy_id(uint64_t id);
  void set_primary_announces(bool announces);
  void set_max_hold_ms(int64_t value) { assign(engine.committer.max_hold_ms, value); }
  void set_alarm_ms(int64_t value) { assign(engine.committer.alarm_ms, value); }
};

struct TierBinding : BindingContext {
  std::string open(const std::string& directory, uint64_t size, bool forced);
  std::string info();
  bool can_probe_cache();
};

struct CompressionBinding : BindingContext {
  std::string start(bool dictionaries, bool forced);
  std::string info();
};

struct InfoBinding : BindingContext {
  std::string clients(uint64_t cluster_links, const std::optional<double>& migration_pause_ms);
  std::string memory(uint64_t pending_stream, uint64_t cluster_links, const std::string& script_and_limit_lines);
  std::string stats(uint64_t full_syncs, uint64_t partial_syncs, uint64_t refused_partial_syncs, uint64_t evicted_scripts, uint64_t snapshot_start_us, uint64_t snapshots);
  std::string cpu();
  std::string commands();
  std::string errors();
  std::string latencies(const std::vector<double>& percentiles, const std::vector<std::string>& labels);
  std::string hot_keys();
  std::string search();
  bool has_search_indexes();
  std::string keyspace();
  std::string databases();
  std::string debug();
};

struct SegmentOptions {
  std::string directory;
  std::string name;
  std::string id;
  std::string header;
  uint64_t owner;
  uint64_t group;
  int mode;
  int stream_db;
};

struct JournalWriterState {
  bool is_active;
  JournalWriter::Failure failure;
  std::string error;
  Number size;
  Number unwritten;
};

struct JournalBinding : BindingContext {
  void begin_segment(const SegmentOptions& segment);
  void end_segment(bool is_flushing);
  void stop();
  bool sync();
  void set_deferred(bool is_deferred);
  void mark_live();
  void set_report_at(uint64_t size);
  void set_replication_id(const std::string& id);
  void set_offset_limit(int64_t offset);
  void set_has_local_log(bool value) { assign(core.settings.aof_enabled, value); }
  JournalWriterState state();
};

struct LatencyBinding : BindingContext {
  std::vector<std::tuple<std::string, Number, Number, Number, std::vector<std::tuple<Number, Number>>>> all();
  Number reset(const std::optional<std::string>& event);
  void add(const std::string& event, int64_t ms);
};

struct LinkTarget {
  std::vector<std::string> addresses;
  int64_t port;
  std::string source;
  bool mptcp;
  int64_t keepalive;
  bool tls;
};

struct PushedLoadOptions {
  bool empty;
  bool empty_lazily;
  bool aside;
  bool serving;
};

struct LinkProgress {
  Number received;
  Number buffered;
  Number idle;
};

struct PrimaryClient {
  uint64_t id;
  Number idle;
  Number ahead;
};

struct LinksBinding : BindingContext {
  std::variant<int, std::string> open(const LinkTarget& to);
  void close(int id);
  void write(int id, const std::string& bytes);
  void read_line(int id);
  void buffer(int id, uint64_t limit);
  void receive_file(int id, int fd, uint64_t length, const std::string& mark);
  bool receive_and_load(int id, const PushedLoadOptions& options, uint64_t length, const std::string& mark);
  void cancel_load();
  void swap_in_loaded();
  std::vector<std::string> loaded_libraries();
  void discard_loaded();
  void clear_dataset(bool lazily);
  std::optional<LinkProgress> progress(int id);
  uint64_t convert_to_primary(int id, int db);
  std::optional<PrimaryClient> primary();
  void acknowledge();
};

struct MemoryExcess {
  Number ratio;
  Number bytes;
};

struct MemoryStats {
  Number used;
  Number peak;
  Number peak_percent;
  Number startup;
  Number clients_normal;
  Number clients_replica;
  Number slot_imports;
  Number slot_exports;
  Number backlog;
  Number replication_buffers;
  Number pending_stream;
  Number aof_buffer;
  Number cluster_links;
  Number tables;
  Number tables_rehashing;
  Number rehashing;
  Number overhead;
  Number dataset;
  Number dataset_percent;
  Number keys;
  Number bytes_per_key;
  Number rss;
  Number allocated;
  Number active;
  Number resident;
  MemoryExcess fragmentation;
  MemoryExcess allocator_fragmentation;
  MemoryExcess allocator_rss;
  MemoryExcess rss_overhead;
};

struct DatabaseOverhead {
  Number index;
  Number key_table;
  Number expire_table;
};

struct MemoryBinding : BindingContext {
  MemoryStats stats(uint64_t pending_stream, uint64_t cluster_links);
  std::vector<DatabaseOverhead> databases();
  Number purge();
};

struct MigrationBinding : BindingContext {
  void begin_import(uint64_t client);
  void admit_import(uint64_t client, const std::vector<int>& slots, int64_t bytes);
  uint64_t convert_link(int link);
  std::string begin_export(uint64_t client, const std::vector<int>& slots, const std::string& mark);
  void send(uint64_t client, const std::string& bytes);
  void await_drain(uint64_t client, int64_t bytes, int64_t round_trip_ms);
  void set_applied(uint64_t client, int64_t position);
  void close_gate(uint64_t client);
  void end_export(uint64_t client);
  Number remaining_bytes(uint64_t client);
  Number received_bytes(uint64_t client);
  void close(uint64_t client);
  void select_first_database(uint64_t client);
};

struct SizeByCompression {
  Number no;
  Number yes;
  Number dictionary;
};

struct KeysNeed {
  SizeByCompression bytes;
  Number tierable;
  Number expiring;
  Number low;
  Number high;
  Number extrapolated;
};

struct MemorySpace {
  Number memory;
  Number tier;
};

struct ServerRoom {
  MemorySpace free;
  MemorySpace evicting;
  MemorySpace flushed;
  Number unfilled_backlog;
};

struct RoomBinding : BindingContext {
  KeysNeed need_of_slots(const std::vector<int>& slots, const std::vector<int>& databases);
  Number charge_of_slots(const std::vector<int>& slots, const std::vector<int>& databases);
  std::variant<ServerRoom, std::monostate> measure();
  std::variant<Number, std::monostate> for_slots(int64_t tierable);
};

enum class VersionCheck : uint8_t { kStrict, kRelaxed };

enum class CommandAccess : uint8_t { kYes, kNo, kLocal };

enum class PropagationErrorBehavior : uint8_t { kIgnore, kPanic, kPanicOnReplicas };

enum class LogThreshold : uint8_t { kDebug, kVerbose, kNotice, kWarning, kNothing };

struct ParametersBinding : BindingContext {
  void module_dialect(const ModuleDialect& value) { assign(core.dialects.chosen, value); }
  void replica_features(const std::vector<std::string>& names);
  void aof_use_rdb_preamble(bool enabled);
  void bf_bloom_capacity(uint64_t items);
  void bf_bloom_expansion(int64_t factor);
  void bf_bloom_fp_rate(const std::string& rate);
  void bf_bloom_tightening_ratio(const std::string& ratio);
  void bf_bloom_use_random_seed(bool enabled);
  void bf_bloom_memory_usage_limit(uint64_t bytes);
  void ts_duplicate_policy(const std::string& value) { assign(core.settings.time_series.duplicate_policy, value); }
  void ts_encoding(const std::string& value) { assign(core.settings.time_series.encoding, value); }
  void activedefrag(bool enabled);
  void io_threads(int64_t value) { assign(core.settings.io_threads, value); }
  void cluster_allow_reads_when_down(bool value) { assign(core.settings.cluster_allow_reads_when_down, value); }
  void replica_ignore_disk_write_errors(bool value) { assign(core.settings.replica_ignore_disk_write_errors, value); }
  void notify_keyspace_events(int64_t value) { assign(core.keyspace.interest_notify, value); }
  void aof_timestamp_enabled(bool value) { assign(engine.aof.timestamps, value); }
  void snapshot_memory_limit(uint64_t bytes);
  void rdbcompression(const std::string& codec);
  void rdb_version_check(const VersionCheck& check);
  void appendfsync(const FsyncPolicy& policy);
  void latency_monitor_threshold(int64_t ms);
  void enable_debug_command(const CommandAccess& access);
  void enable_module_command(const CommandAccess& access);
  void maxmemory(int64_t bytes);
  void maxmemory_policy(const std::string& policy);
  void noeviction_databases(const std::vector<int>& numbers);
  void cluster_slot_stats_enabled(bool enabled);
  void propagation_error_behavior(const PropagationErrorBehavior& behavior);
  void loglevel(const LogThreshold& level);
  void import_mode(bool enabled);
  void tcp_keepalive(int64_t value) { assign(core.settings.tcp_keepalive_s, value); }
  void timeout(int64_t value) { assign(core.settings.timeout_s, value); }
  void maxclients(int64_t value) { assign(core.settings.maxclients, value); }
  void maxclients_reserved(int64_t value) { assign(core.settings.maxclients_reserved, value); }
  void max_new_connections_per_cycle(int64_t value) { assign(core.settings.max_new_connections_per_cycle, value); }
  void client_query_buffer_limit(int64_t value) { assign(core.settings.client_query_buffer_limit, value); }
  void proto_max_bulk_len(int64_t value) { assign(core.settings.proto_max_bulk_len, value); }
  void command_slice_threshold(int64_t value) { assign(core.settings.slice_threshold, value); }
  void busy_poll_us(int64_t value) { assign(core.settings.busy_poll_us, value); }
  void prefetch_batch_max_size(int64_t value) { assign(core.settings.prefetch_batch_max_size, value); }
  void min_string_size_avoid_copy_reply(int64_t value) { assign(core.settings.min_string_size_avoid_copy_reply, value); }
  void min_string_size_avoid_copy_reply_threaded(int64_t value) { assign(core.settings.min_string_size_avoid_copy_reply_threaded, value); }
  void min_io_threads_avoid_copy_reply(int64_t value) { assign(core.settings.min_io_threads_avoid_copy_reply, value); }
  void tracking_table_max_keys(int64_t value) { assign(core.tracking.max_keys, value); }
  void protected_mode(bool value) { assign(core.settings.protected_mode, value); }
  void acl_select_database(bool value) { assign(core.settings.acl_select_database, value); }
  void hide_user_data_from_log(bool value) { assign(core.settings.hide_user_data_from_log, value); }
  void tls_cluster(bool value) { assign(core.settings.tls_cluster, value); }
  void max_new_tls_connections_per_cycle(int64_t value) { assign(core.settings.max_new_tls_connections_per_cycle, value); }
  void first_whole_database(int64_t value) { assign(core.keyspace.whole.first, value); }
  void availability_zone(const std::string& value) { assign(core.settings.availability_zone, value); }
  void extended_redis_compatibility(bool value) { assign(core.settings.extended_redis_compat, value); }
  void rdbchecksum(bool value) { assign(core.settings.rdb_checksum, value); }
  void no_appendfsync_on_rewrite(bool value) { assign(engine.aof.no_appendfsync_on_rewrite, value); }
  void repl_backlog_size(int64_t value) { assign(core.replication.backlog_size, value); }
  void repl_throttling_enabled(bool value) { assign(engine.throttle.enabled, value); }
  void repl_diskless_sync(bool value) { assign(core.settings.diskless_sync, value); }
  void dual_channel_replication_enabled(bool value) { assign(core.settings.dual_channel, value); }
  void repl_disable_tcp_nodelay(bool value) { assign(core.settings.repl_disable_tcp_nodelay, value); }
  void durable_replication_buffer_limit(int64_t value) { assign(core.settings.durable_buffer_limit, value); }
  void min_replicas_to_write(int64_t value) { assign(core.settings.min_replicas_to_write, value); }
  void min_replicas_max_lag(int64_t value) { assign(core.settings.min_replicas_max_lag_s, value); }
  void replica_read_only(bool value) { assign(core.keyspace.replica_read_only, value); }
  void replica_serve_stale_data(bool value) { assign(core.settings.replica_serve_stale_data, value); }
  void replica_ignore_maxmemory(bool value) { assign(core.settings.replica_ignore_maxmemory, value); }
  void replica_priority(int64_t value) { assign(core.settings.replica_priority, value); }
  void cluster_allow_pubsubshard_when_down(bool value) { assign(core.settings.cluster_allow_pubsubshard_when_down, value); }
  void maxmemory_samples(int64_t value) { assign(core.settings.maxmemory_samples, value); }
  void maxmemory_eviction_tenacity(int64_t value) { assign(core.settings.maxmemory_eviction_tenacity, value); }
  void maxmemory_clients(int64_t value) { assign(core.settings.maxmemory_clients, value); }
  void lfu_log_factor(int64_t value) { assign(core.keyspace.lfu_log_factor, value); }
  void lfu_decay_time(int64_t value) { assign(core.keyspace.lfu_decay_minutes, value); }
  void active_expire_effort(int64_t value) { assign(core.settings.active_expire_effort, value); }
  void activerehashing(bool value) { assign(core.settings.activerehashing, value); }
  void active_defrag_ignore_bytes(int64_t value) { assign(engine.defrag.settings.ignore_bytes, value); }
  void active_defrag_threshold_lower(int64_t value) { assign(engine.defrag.settings.threshold_lower, value); }
  void active_defrag_threshold_upper(int64_t value) { assign(engine.defrag.settings.threshold_upper, value); }
  void active_defrag_cycle_min(int64_t value) { assign(engine.defrag.settings.cycle_min, value); }
  void active_defrag_cycle_max(int64_t value) { assign(engine.defrag.settings.cycle_max, value); }
  void active_defrag_cycle_us(int64_t value) { assign(engine.defrag.settings.cycle_us, value); }
  void active_defrag_max_scan_fields(int64_t value) { assign(engine.defrag.scan.max_fields, value); }
  void lazyfree_lazy_eviction(bool value) { assign(core.settings.lazyfree_lazy_eviction, value); }
  void lazyfree_lazy_expire(bool value) { assign(core.keyspace.lazyfree_expire, value); }
  void lazyfree_lazy_server_del(bool value) { assign(core.keyspace.lazyfree_server_del, value); }
  void lazyfree_lazy_user_del(bool value) { assign(core.settings.lazyfree_lazy_user_del, value); }
  void lazyfree_lazy_user_flush(bool value) { assign(core.settings.lazyfree_lazy_user_flush, value); }
  void hash_max_listpack_entries(int64_t value) { assign(core.settings.encodings.hash_max_listpack_entries, value); }
  void hash_max_listpack_value(int64_t value) { assign(core.settings.encodings.hash_max_listpack_value, value); }
  void hash_share_field_names(bool value) { assign(core.settings.encodings.hash_share_field_names, value); }
  void set_max_intset_entries(int64_t value) { assign(core.settings.encodings.set_max_intset_entries, value); }
  void set_max_listpack_entries(int64_t value) { assign(core.settings.encodings.set_max_listpack_entries, value); }
  void set_max_listpack_value(int64_t value) { assign(core.settings.encodings.set_max_listpack_value, value); }
  void zset_max_listpack_entries(int64_t value) { assign(core.settings.encodings.zset_max_listpack_entries, value); }
  void zset_max_listpack_value(int64_t value) { assign(core.settings.encodings.zset_max_listpack_value, value); }
  void list_max_listpack_size(int64_t value) { assign(core.settings.encodings.list_max_listpack_size, value); }
  void list_compress_depth(int64_t value) { assign(core.settings.encodings.list_compress_depth, value); }
  void json_max_document_size(int64_t value) { assign(core.settings.json_max_document_bytes, value); }
  void json_max_path_limit(int64_t value) { assign(core.settings.json_max_depth, value); }
  void cf_initial_size(int64_t value) { assign(core.settings.cuckoo.capacity, value); }
  void cf_bucket_size(int64_t value) { assign(core.settings.cuckoo.bucket_size, value); }
  void cf_max_iterations(int64_t value) { assign(core.settings.cuckoo.max_iterations, value); }
  void cf_expansion_factor(int64_t value) { assign(core.settings.cuckoo.expansion, value); }
  void cf_max_expansions(int64_t value) { assign(core.settings.cuckoo.max_tables, value); }
  void ts_retention_policy(int64_t value) { assign(core.settings.time_series.retention, value); }
  void ts_chunk_size_bytes(int64_t value) { assign(core.settings.time_series.chunk_bytes, value); }
  void ts_ignore_max_time_diff(int64_t value) { assign(core.settings.time_series.ignore_time, value); }
  void ts_ignore_max_val_diff(const std::string& value) { assign(core.settings.time_series.ignore_value, value); }
  void ts_compaction_policy(const std::string& value) { assign(core.settings.time_series.compaction_policy, value); }
  void stream_node_max_bytes(int64_t value) { assign(core.settings.encodings.stream_node_max_bytes, value); }
  void stream_node_max_entries(int64_t value) { assign(core.settings.encodings.stream_node_max_entries, value); }
  void hll_sparse_max_bytes(int64_t value) { assign(core.settings.encodings.hll_sparse_max_bytes, value); }
  void commandlog_execution_slower_than(int64_t value) { assign(core.settings.commandlog_execution_slower_than_us, value); }
  void commandlog_request_larger_than(int64_t value) { assign(core.settings.commandlog_request_larger_than, value); }
  void commandlog_reply_larger_than(int64_t value) { assign(core.settings.commandlog_reply_larger_than, value); }
  void commandlog_slow_execution_max_len(int64_t value) { assign(core.settings.commandlog_slow_max_len, value); }
  void commandlog_large_request_max_len(int64_t value) { assign(core.settings.commandlog_large_request_max_len, value); }
  void commandlog_large_reply_max_len(int64_t value) { assign(core.settings.commandlog_large_reply_max_len, value); }
  void latency_tracking(bool value) { assign(core.settings.latency_tracking, value); }
  void client_default_resp(int64_t value) { assign(core.settings.client_default_resp, value); }
  void io_threads_always_active(bool value) { assign(core.settings.io_threads_always_active, value); }
  void key_load_delay(int64_t value) { assign(core.settings.load_pace.key_delay_us, value); }
  void debug_force_defrag(bool value) { assign(engine.defrag.scan.relocator.force, value); }
  void rdb_key_save_delay(int64_t value) { assign(core.settings.rdb_key_save_delay_us, value); }
  void loading_process_events_interval_bytes(int64_t value) { assign(core.settings.load_pace.event_bytes, value); }
};

struct SaveFailure {
  std::string operation;
  std::string error;
};

struct SignalLine {
  std::string logfile;
  std::string before;
  std::string after;
};

struct HeaderField {
  std::string name;
  std::string value;
};

struct SaveFileOptions {
  bool aof_base;
  bool keep_cache;
  bool incremental_fsync;
  std::optional<std::vector<int>> cpus;
  bool commands;
  std::optional<SignalLine> interrupt;
  std::optional<int64_t> version;
  std::optional<bool> short_back_lengths;
  std::optional<bool> skip_checksum;
  std::optional<bool> without_data;
  std::optional<bool> without_functions;
  std::optional<std::string> replication_id;
  std::optional<int64_t> replication_offset;
  std::optional<int> stream_db;
  std::optional<std::vector<SlotImportRecord>> slot_imports;
  std::optional<std::string> open_slots;
  std::optional<std::vector<HeaderField>> header;
};

struct OpenFailure {
  std::string error;
};

struct LoadOptions {
  bool empty;
  bool empty_lazily;
  bool merge;
  bool aof_base;
  bool propagate;
  bool from_primary;
  bool now;
};

struct LoadStats {
  bool active;
  Number start_time;
  Number total_bytes;
  Number loaded_bytes;
  Number used_memory;
  Number keys_loaded;
  Number keys_expired;
  bool aside;
  std::string replication_id;
  Number replication_offset;
  Number stream_db;
  std::string refusal;
};

struct RdbBinding : BindingContext {
  bool lock(const std::string& directory, const std::string& dbfilename);
  void unlock();
  std::optional<SaveFailure> save_now(const std::string& path, const SaveFileOptions& how);
  std::variant<int, SaveFailure> begin_save(const std::string& path, const SaveFileOptions& how);
  std::variant<int, SaveFailure> begin_sync(const std::vector<uint64_t>& replicas, const SaveFileOptions& how);
  void cancel_save(int save);
  int needed_version();
  void mark_saved(uint64_t changes);
  void set_saves_failed(bool value) { assign(core.settings.saves_failed, value); }
  std::optional<std::variant<RdbLoadResult, OpenFailure>> load(const std::string& path, const LoadOptions& how);
  std::variant<Napi::Buffer<char>, SaveFailure> save_to_memory();
  bool stage_from_memory(const Napi::Buffer<char>& rdb);
  LoadStats loading();
};

struct ListenResult {
  Number port;
  std::string error;
  Number error_number;
  bool family_missing;
  bool address_missing;
};

struct TcpEnds {
  std::string peer_ip;
  int peer_port;
  std::string local_ip;
  int local_port;
};

struct PortTarget {
  std::string host;
  int port;
  int tls_port;
  bool is_self;
  bool is_up;
  std::vector<std::string> addresses;
};

struct PortRoutes {
  std::vector<PortTarget> nodes;
  int primary;
  std::vector<int> owners;
  std::string source;
  int64_t patience_ms;
};

struct RoutedClients {
  Number relayed;
  Number waiting;
};

struct ReactorBinding : BindingContext {
  ListenResult listen_tcp(const std::string& host, int port, int backlog, bool mptcp, int64_t mark, const ListenerKind& kind, const std::optional<int>& database);
  ListenResult listen_unix(const std::string& path, int mode, const std::string& group, int backlog);
  void close_listeners(const ListenerKind& kind);
  void serve_own_account_only(bool on);
  bool refuses_account(const TcpEnds& ends);
  void set_routes(const PortRoutes& routes);
  Number close_blocked_clients_of(const std::string& ip, bool only_database_ports);
  bool dismiss_slow_readers();
  void drain_routed_clients();
  void drop_routed_clients();
  RoutedClients routed_clients();
  int reserve_port();
  void release_port();
  int connect_local();
  std::string describe_client(uint64_t client);
  void cron(int64_t hz);
  std::optional<std::variant<Number, std::monostate>> changes();
  void report_batch_end();
  void halt();
  void drop_connections();
};

struct ReplicationLogState {
  bool recording;
  Number offset;
  Number first_offset;
  Number length;
  Number held;
  Number stream_db;
  Number failed_commands;
  bool diverged;
};

struct ReplicaInfo {
  Number id;
  ReplicaStage stage;
  Number port;
  std::string address;
  std::string node_id;
  Number version;
  Number rdb_client_id;
  Number ack_offset;
  Number received_offset;
  bool missed_writes;
  bool acknowledged;
  bool durable;
  Number copy_id;
  Number ack_age;
  Number silent_for;
  Number stuck_for;
  Number behind;
  Number initial_offset;
  bool eof;
  bool psync2;
  bool dual_channel;
  bool skip_checksum;
  bool rdb_only;
  bool rdb_channel;
  bool observer;
  bool opts_out;
  bool without_data;
  bool without_functions;
  bool old_protocol;
  bool pending_output;
};

struct ReplicationBinding : BindingContext {
  ReplicationLogState state();
  Number offset();
  bool diverged();
  std::vector<ReplicaInfo> replicas();
  std::optional<ReplicaInfo> describe(uint64_t client);
  std::string tail(int64_t bytes);
  void record_from(int64_t offset);
  void stop_recording();
  void set_offset(int64_t offset);
  void shift(int64_t bytes);
  void attach(uint64_t client, bool old_protocol);
  void set_stage(uint64_t client, const ReplicaStage& stage, bool held);
  Number feed_from(uint64_t client, int64_t offset);
  void feed_like(uint64_t client, uint64_t other_client);
  Number retained_bytes(uint64_t client);
  void release(uint64_t client);
  void send(uint64_t client, const std::string& bytes);
  std::optional<std::string> send_file(uint64_t client, const std::string& path);
  void close(uint64_t client);
  void close_after_reply(uint64_t client);
  void close_dataset_pipe();
  void ping();
  void set_good_replicas(int64_t value) { assign(core.good_replicas, value); }
  void clear_failures();
  void note_needs(int64_t features);
  void identify_primary(bool knows_version, bool full_sync);
  void force_select();
  void set_role(bool replica, const std::string& primary_address);
  void pause(const PauseReason& reason);
  void unpause(const PauseReason& reason);
  void reject_blocked_clients();
  void append(const std::vector<std::string>& argv);
  void request_acks();
  void report_acks(bool value) { assign(core.replication.reports_acks, value); }
};

enum class ProgramKind : uint8_t { kScript, kFunction };

struct ScriptsBinding : BindingContext {
  Napi::Value bytes_caller();
  Napi::Value text_caller();
  std::vector<std::string> command_names();
  std::vector<std::string> supervise(const Napi::Value& cells, uint64_t heap_size_limit, const Napi::Value& terminated);
  void set_limits(int64_t busy_ms, int64_t growth_bytes, int64_t heap_bytes, uint64_t array_bytes);
  Napi::Value watch(const Napi::Value& work);
  void grow_heap();
  void set_retained_bytes(uint64_t bytes);
  bool is_replaying();
  void declare(const ProgramKind& kind, const std::string& name, int id, int64_t flags);
  void forget(const ProgramKind& kind, const std::string& name);
  void set_resp(int64_t version);
  void replicate_to(int64_t targets);
  std::optional<bool> may_run(const std::vector<std::string>& argv);
  std::optional<std::vector<std::string>> called_by();
  std::optional<std::string> tick();
  bool tick_in_load();
  void stop_clock();
  void start_clock();
  std::optional<std::string> kill(const ProgramKind& kind);
  void abandon();
  std::optional<std::string> take_stop_reason();
  Number end_run();
  Number duration_ms();
  bool has_room(double bytes, double outside);
  Number take_largest_allocation();
  std::vector<std::string> libraries();
  void clear_libraries();
  void add_library(const std::string& source);
  void remove_library(const std::string& source);
  std::string dump();
  std::variant<std::vector<std::string>, std::string> parse_dump(const std::string& payload);
  void allow_all_commands(bool value) { assign(engine.scripts.allow_all_commands, value); }
};

struct SettingsBinding : BindingContext {
  void set_server_version(const std::string& value) { assign(core.settings.server_version, value); }
  void set_redis_version(const std::string& value) { assign(core.settings.redis_version, value); }
  void set_spill_directory(const std::string& path);
  void set_emergency_log(const std::string& path);
  void set_system_memory(int64_t value) { assign(core.settings.system_memory, value); }
  void set_cgroup_stat_path(const std::string& value) { assign(core.spare_memory.cgroup_stat_path, value); }
  void set_bounds_reply_copies(bool value) { assign(core.settings.bounds_reply_copies, value); }
  void set_database_limits(const std::vector<uint64_t>& bytes);
  void set_output_limits(const std::vector<std::tuple<uint64_t, uint64_t, int64_t>>& limits);
  void set_priority_subnets(const std::vector<std::tuple<std::string, int>>& subnets);
  void set_hot_keys(int64_t top_k, int64_t sampling_percent, int64_t window_seconds);
  bool set_collation(const std::string& locale);
};

struct NativeStats {
  Number current_save_keys_processed;
  Number current_save_keys_total;
  Number rdb_last_cow_size;
  Number aof_last_cow_size;
  Number dirty;
  Number server_time_usec;
  Number mem_snapshots;
  Number mem_snapshots_peak;
  Number lru_clock;
  Number io_threads;
  Number io_threads_active;
};

struct StatsBinding : BindingContext {
  NativeStats counters();
  void reset();
  std::vector<std::tuple<std::string, Number, std::vector<std::tuple<Number, Number>>>> histograms();
};

struct Subscription {
  uint64_t client;
  int kind;
  std::string name;
};

struct TestingBinding : BindingContext {
  void set_clock(bool date_fixed, int64_t unix_ms, int64_t skip_ms, bool stopped);
  void report_turns(bool value) { assign(kept.reports_turns, value); }
  void set_frozen(bool frozen);
  bool has_clients();
  Number activity();
  std::vector<Subscription> subscriptions();
  void set_subscriptions(const std::vector<Subscription>& subscriptions);
  void track_stream_followers(bool value) { assign(core.stream_followers.enabled, value); }
  void rewind_stream_followers(bool keep);
  void unpause();
};

struct TlsIdentity {
  std::string certificate;
  std::string key;
  std::string password;
};

struct TlsOptions {
  TlsIdentity server;
  TlsIdentity alternative;
  TlsIdentity client;
  std::string ca_file;
  std::string ca_directory;
  std::string dh_parameters;
  std::string protocols;
  std::string ciphers;
  std::string ciphersuites;
  std::string groups;
  bool prefer_server_ciphers;
  bool session_caching;
  int64_t session_cache_size;
  int64_t session_cache_timeout;
};

enum class TlsAuthClients : uint8_t { kYes, kNo, kOptional };

enum class TlsAuthClientsUser : uint8_t { kCn, kUri, kOff };

struct TlsBinding : BindingContext {
  std::string configure(const TlsOptions& options);
  std::string check(const TlsOptions& options);
  std::string subject_hash(const std::string& certificate);
  void set_client_auth(const TlsAuthClients& certificate, const TlsAuthClientsUser& user);
};

struct LoadRequest {
  std::vector<std::vector<std::string>> commands;
  int weight;
};

struct LoadThread {
  std::string ip;
  int port;
  std::string socket;
  std::vector<std::vector<std::string>> login;
  int clients;
  int pipeline;
  double rate;
  std::vector<LoadRequest> mix;
  int subscribers;
  std::vector<std::string> subscription;
  uint64_t keys;
  std::string tags;
  int value_size;
  uint64_t seed;
  double warmup_seconds;
  double seconds;
  double timeout_seconds;
};

struct LoadFailure {
  Number thread;
  std::string reason;
};

struct LoadOutcome {
  std::vector<LoadFailure> failures;
  bool has_unanswered;
  Number replies;
  Number rate;
  Number p50_us;
  Number p99_us;
  Number busy;
  Number waited;
};

struct BenchmarkBinding : ModuleContext {
  Napi::Value start_load(const std::vector<LoadThread>& threads);
  void stop_load(const Napi::Value& load);
  std::optional<LoadOutcome> load_outcome(const Napi::Value& load);
};

struct SegmentFindings {
  SegmentScan::End status;
  Number end;
  std::string replication_id;
  Number replication_offset;
  Number stream_db;
};

struct RdbProfile {
  Number keys;
  Number expires;
  Number expired;
  Number key_bytes;
  Number elements;
  Number element_bytes;
  Number most_elements;
  Number longest_element;
  Number elements_p99;
  Number elements_p90;
  Number elements_p50;
  Number size_p99;
  Number size_p90;
  Number size_p50;
};

struct RdbFindings {
  RdbCheck::Verdict verdict;
  std::string text;
  Number offset;
  bool unknown_version;
  Number keys;
  Number expires;
  Number expired;
  Number functions;
  Number scripts;
  std::vector<std::vector<RdbProfile>> profiles;
};

struct FilesBinding : ModuleContext {
  int open_descriptor(const std::string& path, int flags);
  void close_descriptor(int fd);
  bool is_file_unused(const std::string& path);
  bool copy_posix_acl(const std::string& path, int fd);
  bool is_locked(const std::string& directory, const std::string& name);
  std::vector<HeaderField> read_rdb_header(const std::string& path);
  std::variant<SegmentFindings, int> scan_segment(const std::string& path, const std::string& id, uint64_t begin, uint64_t budget);
  Number find_aof_damage(const std::string& path, uint64_t begin);
  std::optional<RdbFindings> check_rdb(const std::string& path, bool profiled);
};

struct DataRecord {
  RdbRecord::Kind kind;
  Number db;
  std::string key;
  std::string deadline;
  Napi::Buffer<char> data;
};

struct RdbChunk {
  std::vector<DataRecord> records;
  bool done;
  bool more;
  std::string error;
  Number surplus;
};

struct PayloadMemory {
  Number bytes;
  Number tierable;
};

struct NeedTarget {
  bool is_clustered;
  int first_whole_database;
  bool shares_names;
  bool has_tier;
  bool may_compress;
  std::vector<int> occupied;
};

struct ImportBinding : ModuleContext {
  Napi::Value create_rdb_reader(bool payloads);
  RdbChunk push_rdb(const Napi::Value& reader, const Napi::Buffer<char>& bytes);
  RdbChunk resume_rdb(const Napi::Value& reader);
  std::variant<Napi::Buffer<char>, std::string> convert_payload(const Napi::Buffer<char>& payload, const std::string& key, uint64_t db);
  std::optional<Napi::Buffer<char>> payload_commands(const Napi::Buffer<char>& payload, const std::string& key);
  std::optional<std::string> payload_digest(const Napi::Buffer<char>& payload, int64_t now_ms);
  std::optional<PayloadMemory> payload_memory(const Napi::Buffer<char>& payload, const std::string& key);
  std::string compression_problem();
  Napi::Value create_need_estimate(const NeedTarget& target);
  void add_index_need(const Napi::Value& estimate, int db, const std::vector<std::string>& words);
  std::optional<Number> add_key_need(const Napi::Value& estimate, int db, const std::string& key, const Napi::Buffer<char>& payload, bool expires, int64_t replaced);
  Number slot_charge();
  KeysNeed estimated_need(const Napi::Value& estimate);
  Napi::Buffer<char> library_payload(const Napi::Buffer<char>& source);
  Number hash_slot(const std::string& key);
};

struct FunctionOutline {
  Number start;
  Number end;
  Number end_line;
  Number tokens;
  bool has_tail_calls;
  std::vector<std::string> uses;
  std::vector<std::string> assigns;
};

struct LuaBinding : ModuleContext {
  std::optional<std::vector<FunctionOutline>> outline_lua(const std::string& source, uint64_t min_tokens);
};

enum class ThreadKind : uint8_t { kMain, kBackground };

struct ProcessBinding : ModuleContext {
  PeerAccount account_of_peer(const TcpEnds& ends);
  bool unix_datagram_send(const Utf8& address, const Utf8& message);
  std::string set_open_files_limit(uint64_t limit);
  bool set_title(const std::string& title);
  void install_crash_report(const std::string& logfile, const std::string& version, bool fatal);
  void set_watchdog(int64_t ms);
  bool disable_transparent_huge_pages();
  void keep_large_objects_in_heap();
  void shrink_js_heap();
  void trim_malloc();
  void raise_stack_limit();
  std::string set_thread_cpus(const ThreadKind& thread, const std::vector<int>& cpus);
  bool manage_worker_priority(const std::vector<int>& thread_ids);
  bool claim_hash_seed(const std::string& wanted);
  std::string execute(const Utf8& path, const std::vector<Utf8>& words);
  std::string clock_name();
  Number system_time_ms();
  std::string compiler_version();
};

}  // namespace kvasir::js
#pragma GCC visibility pop
