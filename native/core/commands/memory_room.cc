#include "commands/memory_room.h"

#include <algorithm>

namespace kvasir {

namespace {

constexpr size_t kCeilingMargin = size_t{1} << 20;
constexpr size_t kRuntimeBytes = size_t{64} << 20;  // of Node, outside used_memory
// For the garbage of a script that has to stop.
constexpr size_t kScriptReserve = size_t{32} << 20;

size_t bytes_above(size_t bytes, size_t level) { return bytes - std::min(bytes, level); }

bool has_memory_ceiling(const Core& core, const Execution& execution) {
  return core.settings.maxmemory != 0 && execution.origin == Origin::kClient &&
         !(core.is_replica() && core.settings.replica_ignore_maxmemory);
}

// Returns the memory that counts against maxmemory. The execution's ceiling derives from its first result.
size_t measure_memory(const Core& core, Execution& execution) {
  const size_t not_counted = core.executor->memory_not_counted();
  const size_t used = bytes_above(used_memory(), not_counted);
  if (execution.memory_at_start == 0) execution.memory_at_start = used;
  return used;
}

size_t evictable_bytes(const Call& call) {
  const Settings& settings = call.core.settings;
  if (settings.eviction.order == EvictionOrder::kNone || settings.import_mode || call.execution.out_of_memory)
    return 0;
  const size_t used = std::min(call.execution.memory_at_start, static_cast<size_t>(settings.maxmemory));
  if (const Keyspace& ks = call.ks(); ks.protects_any_database())
    return std::min(used, ks.evictable_keys(settings.eviction.candidates) * ks.evictable_key_bytes);
  if (settings.eviction.candidates == KeyIndex::kAll) return used;
  // The size of the keys with a TTL is not known, so the estimate is a low one.
  for (int i = 0; i < call.ks().databases(); i++) {
    if (call.ks().db(i).expires_size() > 0) return used / 4;
  }
  return 0;
}

// The most that deferred compression can free.
size_t compressible_bytes(const Call& call) {
  const auto& compression = call.core.compression;
  return compression == nullptr || !compression->promises_room()
             ? 0
             : std::min(compression->deferred_bytes(), call.execution.memory_at_start);
}

size_t memory_ceiling(const Call& call) {
  const size_t after_write = request_memory_limit(call.core.settings, call.execution.memory_at_start);
  if (call.execution.changed) return after_write;
  const size_t limit =
      static_cast<size_t>(call.core.settings.maxmemory) +
      std::max({evictable_bytes(call), compressible_bytes(call), MemoryAccount::current().tier_room});
  // A request that may run over maxmemory, such as a script with allow-oom, has the same margin as any other.
  return std::min(after_write, std::max(limit, call.execution.memory_at_start) + kCeilingMargin);
}

size_t server_room(const Call& call) {
  const size_t used = measure_memory(call.core, call.execution);
  return bytes_above(memory_ceiling(call), used);
}

size_t database_room(const Call& call) {
  const size_t limit = database_value_limit(call);
  return limit == SIZE_MAX || can_evict_from(call.core, call.db()) ? limit
                                                                   : bytes_above(limit, call.db().charge());
}

size_t effect_bytes(const Execution& execution) {
  return execution.group == nullptr ? 0 : execution.group->bytes();
}

}  // namespace

// Allows half of the system's spare memory. The rest is for the replication log and for fragmentation.
size_t request_memory_limit(const Settings& settings, size_t used) {
  const size_t base = std::max(static_cast<size_t>(settings.maxmemory), used);
  const size_t spare = bytes_above(static_cast<size_t>(settings.system_memory), base + kRuntimeBytes);
  return base + std::max(spare / 2, base / 4) + kCeilingMargin;
}

size_t spare_memory(const Core& core) {
  if (core.settings.system_memory == 0) return SIZE_MAX;
  const size_t effects = core.execution == nullptr ? 0 : effect_bytes(*core.execution);
  return core.spare_memory.bytes(static_cast<size_t>(core.settings.system_memory),
                                 used_memory() + core.keyspace.snapshot_memory().copies() + effects);
}

MemoryRoom memory_room(const Call& call, size_t request_bytes) {
  MemoryRoom room{SIZE_MAX, server_memory_limit(call.core)};
  if (is_limited_by_container_alone(call.core) && call.execution.origin == Origin::kClient) {
    room.bytes = std::max(spare_memory(call.core) / 2, kMinWorkingMemory);
  } else if (has_memory_ceiling(call.core, call.execution)) {
    room.bytes = server_room(call);
  } else {
    return room;
  }
  if (const size_t bytes = database_room(call); bytes < room.bytes) room = {bytes, MemoryLimit::kDatabase};
  // Like any other admitted write, it may always store about what it was sent. The rest of a transaction runs
  // even if its first write is refused, so there it may store any ordinary document.
  const size_t factor = call.execution.depth == 0 ? 3 : 10;
  room.bytes = std::max(room.bytes, factor * request_bytes + 1024);
  return room;
}

bool check_memory_room(const Call& call, size_t bytes, size_t request_bytes) {
  const MemoryRoom room = memory_room(call, request_bytes);
  if (bytes <= room.bytes) return true;
  call.reply().error(refuse_oom(call, room.limit));
  return false;
}

bool obeys_database_limits(const Core& core, const Client& c, const Command& command) {
  if (c.flags.no_limit || origin_of(c) != Origin::kClient || core.is_replica()) return false;
  // RESTORE-ASKING, from a key-by-key migration, also one that returns keys to their owner.
  return (command.flags & kCmdAsking) == 0 || !core.keyspace.clustered();
}

bool can_evict_from(const Core& core, const Database& db) {
  const EvictionRule& rule = core.settings.eviction;
  return rule.order != EvictionOrder::kNone && !db.is_protected() && !core.keyspace.import_mode &&
         db.size(rule.candidates) > 0;
}

size_t database_value_limit(const Call& call) {
  const size_t limit = call.db().limit();
  const bool applies = limit != 0 && (call.command.flags & kCmdDenyoom) != 0 && !call.is_replay() &&
                       !call.execution.changed &&
                       obeys_database_limits(call.core, call.execution.client, call.command);
  return applies ? limit : SIZE_MAX;
}

bool check_database_limit(const Call& call, size_t value_bytes) {
  if (call.db().limit() == 0 || value_bytes <= database_value_limit(call)) [[likely]]
    return true;
  call.reply().error(refuse_oom(call, MemoryLimit::kDatabase));
  return false;
}

MemoryVerdict check_ceilings(const Core& core, Execution& execution, Nesting nesting, const Command& command,
                             int db) {
  if ((command.flags & kCmdDenyoom) == 0 || execution.origin != Origin::kClient) return {};
  // These have yet to be copied into the replication log.
  const size_t effects = nesting == Nesting::kScript ? effect_bytes(execution) : 0;
  size_t growth = effects;
  if (has_memory_ceiling(core, execution) && used_memory() > static_cast<size_t>(core.settings.maxmemory)) {
    const size_t used = measure_memory(core, execution);
    if (used > request_memory_limit(core.settings, execution.memory_at_start))
      return exceeds(MemoryLimit::kMaxmemory, db);
    growth += bytes_above(used, execution.memory_at_start);
  }
  const size_t reserve = nesting == Nesting::kScript ? kScriptReserve : 0;
  if (growth > kMinWorkingMemory && spare_memory(core) <= effects + reserve)
    return exceeds(MemoryLimit::kProcessCeiling, db);
  return {};
}

}  // namespace kvasir
