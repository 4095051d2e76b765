// Implements src/native/memory.ts.
#include "base/memory/alloc.h"
#include "base/memory/memory_account.h"
#include "dict/table.h"
#include "generated.h"

namespace kvasir::js {

namespace {

// The bytes of the bucket arrays and of the dict objects, without overflow buckets.
size_t array_bytes(const dict::Usage& usage) { return usage.dicts * sizeof(EntryDict) + usage.array_bytes; }

size_t child_bytes(const dict::Usage& usage) { return usage.children * sizeof(dict::Bucket); }

struct TableMemory {
  size_t keys = 0, key_overhead = 0, expiry_overhead = 0;
  size_t arrays = 0, rehashing_bytes = 0, rehashing = 0;

  void add(const Database& db) {
    const dict::Usage& usage = db.table_usage();
    if (usage.dicts == 0) return;
    const size_t key_arrays = array_bytes(usage) + (db.is_clustered() ? db.directory_bytes() : 0);
    keys += db.size();
    key_overhead += key_arrays + child_bytes(usage) + db.size() * sizeof(Entry);
    expiry_overhead += usage.mark_bytes;
    arrays += key_arrays + usage.mark_bytes;
    rehashing_bytes += usage.rehashing_bytes;
    rehashing += usage.rehashing;
  }
};

double quotient(size_t part, size_t whole) {
  return whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
}

MemoryExcess excess_of(size_t outer, size_t inner) {
  return {.ratio = quotient(outer, inner), .bytes = static_cast<int64_t>(outer - inner)};
}

}  // namespace

MemoryStats MemoryBinding::stats(uint64_t pending_stream, uint64_t cluster_links) {
  // The bus's unsent output is reported as used, but does not count against maxmemory: a slow peer must not
  // evict keys or stop writes.
  const size_t used = engine.load.note_used() + cluster_links;
  if (cluster_links > 0) kept.reported_peak = std::max(kept.reported_peak, used);
  const size_t peak = std::max<size_t>(engine.load.peak(), kept.reported_peak);
  const size_t startup = kept.startup_memory;
  const LoadSamples::Memory& sample = engine.load.memory();
  TableMemory all;
  for (int i = 0; i < core.keyspace.databases(); i++) all.add(core.keyspace.db(i));

  reactor.connections().measure_touched();
  const ClientMemory& clients = core.client_memory;
  const size_t normal = clients.bytes(ClientGroup::kNormal) + clients.bytes(ClientGroup::kPrimary);
  const size_t replicas = clients.bytes(ClientGroup::kReplica);
  const size_t imports = clients.bytes(ClientGroup::kSlotImport);
  const size_t exports = clients.bytes(ClientGroup::kSlotExport) + engine.exports.memory();

  const bool recording = core.replication.recording();
  const size_t held = recording ? engine.stream.held_bytes() : 0;
  const size_t backlog = replicas > 0 ? std::min<size_t>(held, core.replication.backlog_size) : held;
  const size_t aof_buffer = engine.aof.waiting();
  // The AOF buffer and the backlog share the replication log, so its bytes are counted once.
  const size_t log_bytes = recording ? held : aof_buffer;
  const size_t overhead = startup + MemoryAccount::current().control_plane_bytes + normal + replicas +
                          imports + exports + log_bytes + pending_stream + all.key_overhead +
                          all.expiry_overhead + cluster_links;
  const size_t dataset = used > overhead ? used - overhead : 0;
  return {.used = used,
          .peak = peak,
          .peak_percent = quotient(100 * used, peak),
          .startup = startup,
          .clients_normal = normal,
          .clients_replica = replicas + held - backlog,
          .slot_imports = imports,
          .slot_exports = exports,
          .backlog = backlog,
          .replication_buffers = held + pending_stream,
          .pending_stream = pending_stream,
          .aof_buffer = aof_buffer,
          .cluster_links = cluster_links,
          .tables = all.arrays,
          .tables_rehashing = all.rehashing_bytes,
          .rehashing = all.rehashing,
          .overhead = overhead,
          .dataset = dataset,
          .dataset_percent = quotient(100 * dataset, used > startup ? used - startup : 1),
          .keys = all.keys,
          .bytes_per_key = all.keys == 0 ? 0 : dataset / all.keys,
          .rss = sample.rss,
          .allocated = sample.used,
          .active = sample.active,
          .resident = sample.resident,
          .fragmentation = excess_of(sample.rss, sample.used),
          .allocator_fragmentation = excess_of(sample.active, sample.used),
          .allocator_rss = excess_of(sample.resident, sample.active),
          .rss_overhead = excess_of(sample.rss, sample.resident)};
}

std::vector<DatabaseOverhead> MemoryBinding::databases() {
  std::vector<DatabaseOverhead> rows;
  for (int i = 0; i < core.keyspace.databases(); i++) {
    TableMemory tables;
    tables.add(core.keyspace.db(i));
    if (i == 0 || tables.arrays > 0) rows.push_back({i, tables.key_overhead, tables.expiry_overhead});
  }
  return rows;
}

Number MemoryBinding::purge() {
  engine.defrag.request_pass();
  return mem_purge();
}

}  // namespace kvasir::js
