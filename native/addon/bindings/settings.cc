// Implements src/native/settings.ts.
#include "generated.h"

namespace kvasir::js {

namespace {

Access to_access(CommandAccess access) {
  if (access == CommandAccess::kYes) return Access::kAll;
  return access == CommandAccess::kLocal ? Access::kLocal : Access::kNone;
}

}  // namespace

void SettingsBinding::set_spill_directory(const std::string& path) {
  core.keyspace.snapshot_memory().set_directory(path);
}

void SettingsBinding::set_emergency_log(const std::string& path) { kept.emergency_log.set_file(path); }

void SettingsBinding::set_output_limits(const std::vector<std::tuple<uint64_t, uint64_t, int64_t>>& limits) {
  for (size_t i = 0; i < std::size(core.settings.output_limits) && i < limits.size(); i++) {
    const auto& [hard, soft, seconds] = limits[i];
    core.settings.output_limits[i] = {hard, soft, seconds};
  }
}

void SettingsBinding::set_priority_subnets(const std::vector<std::tuple<std::string, int>>& subnets) {
  Subnets parsed;
  for (const auto& [address, prefix_bits] : subnets) {
    if (!parsed.add(address, prefix_bits))
      core.log(LogLevel::kWarning, "Ignoring the invalid address %s in priority-subnets.", address.c_str());
  }
  core.settings.priority_subnets = std::move(parsed);
}

void SettingsBinding::set_database_limits(const std::vector<uint64_t>& bytes) { engine.limits.set(bytes); }

void SettingsBinding::set_hot_keys(int64_t top_k, int64_t sampling_percent, int64_t window_seconds) {
  core.hot_keys.configure({top_k, sampling_percent, window_seconds}, mono_us());
}

bool SettingsBinding::set_collation(const std::string& locale) { return core.collation.select(locale); }

void ParametersBinding::snapshot_memory_limit(uint64_t bytes) {
  core.keyspace.snapshot_memory().set_limit(bytes);
}

void ParametersBinding::rdbcompression(const std::string& codec) {
  core.settings.rdb_compression = codec != "no";
}

void ParametersBinding::rdb_version_check(const VersionCheck& check) {
  core.settings.rdb_version_check_strict = check == VersionCheck::kStrict;
}

void ParametersBinding::appendfsync(const FsyncPolicy& policy) { engine.aof.set_policy(policy); }

void ParametersBinding::latency_monitor_threshold(int64_t ms) {
  core.settings.latency_monitor_threshold_ms = ms;
  core.keyspace.time_expiry = ms > 0;
}

void ParametersBinding::enable_debug_command(const CommandAccess& access) {
  core.settings.debug_command = to_access(access);
}

void ParametersBinding::enable_module_command(const CommandAccess& access) {
  core.settings.module_command = to_access(access);
}

void ParametersBinding::maxmemory(int64_t bytes) {
  core.settings.maxmemory = bytes;
  MemoryAccount::current().table_growth_limit = static_cast<size_t>(bytes);
  core.keyspace.track_access_for(core.settings.eviction, static_cast<size_t>(core.settings.maxmemory));
  engine.eviction.begin();
}

void ParametersBinding::activedefrag(bool enabled) {
  engine.defrag.settings.enabled = enabled;
  if (!enabled) engine.defrag.stop();
}

void ParametersBinding::maxmemory_policy(const std::string& policy) {
  core.settings.eviction = EvictionRule::parse(policy);
  core.keyspace.track_access_for(core.settings.eviction, static_cast<size_t>(core.settings.maxmemory));
}

void ParametersBinding::noeviction_databases(const std::vector<int>& numbers) {
  core.keyspace.protect_databases(numbers);
  core.keyspace.track_access_for(core.settings.eviction, static_cast<size_t>(core.settings.maxmemory));
  // A database that has lost its protection may be all that can be evicted.
  engine.eviction.begin();
}

void ParametersBinding::cluster_slot_stats_enabled(bool enabled) {
  core.slot_stats.enable(core.keyspace.clustered() && enabled);
}

void ParametersBinding::propagation_error_behavior(const PropagationErrorBehavior& behavior) {
  core.settings.panic_on_replication_error = behavior != PropagationErrorBehavior::kIgnore;
  core.settings.panic_on_aof_error = behavior == PropagationErrorBehavior::kPanic;
}

void ParametersBinding::loglevel(const LogThreshold& level) {
  core.settings.loglevel = level == LogThreshold::kDebug     ? LogLevel::kDebug
                           : level == LogThreshold::kVerbose ? LogLevel::kVerbose
                           : level == LogThreshold::kNotice  ? LogLevel::kNotice
                                                             : LogLevel::kWarning;
}

void ParametersBinding::aof_use_rdb_preamble(bool enabled) { core.dialects.marks_every_write |= !enabled; }

void ParametersBinding::replica_features(const std::vector<std::string>& names) {
  core.replication.declared_features = 0;
  for (size_t i = 0; i < kReplicaFeatureCount; i++) {
    if (std::ranges::count(names, kReplicaFeatureNames[i]) > 0) core.replication.declared_features |= 1 << i;
  }
}

void ParametersBinding::import_mode(bool enabled) {
  core.settings.import_mode = core.keyspace.import_mode = enabled;
}

}  // namespace kvasir::js
