// Implements src/native/memory.ts.
#include "base/alloc.h"
#include "dict/table.h"
#include "generated.h"

namespace kvasir::js {

namespace {

// Includes the dicts themselves, but no overflow buckets.
size_t array_bytes(const dict::Usage& usage) { return usage.dicts * sizeof(EntryDict) + usage.array_bytes; }

size_t child_bytes(const dict::Usage& usage) { return usage.children * sizeof(dict::Bucket); }

struct TableMemory {
  size_t keys = 0, key_overhead = 0, expiry_overhead = 0;
  size_t arrays = 0, leaving = 0, rehashing = 0;

  void add(const Database& db) {
    const TableUsage& usage = db.table_usage();
    if (usage.keys.dicts == 0) return;
    const size_t key_arrays = array_bytes(usage.keys) + db.directory_bytes();
    keys += db.size();
    key_overhead += key_arrays + child_bytes(usage.keys) + db.size() * sizeof(Entry);
    expiry_overhead += array_bytes(usage.expires) + child_bytes(usage.expires);
    arrays += key_arrays + array_bytes(usage.expires);
    leaving += usage.keys.rehashing_bytes + usage.expires.rehashing_bytes;
    rehashing += usage.keys.rehashing + usage.expires.rehashing;
  }
};

}  // namespace

NativeMemory MemoryBinding::usage() {
  const size_t used = engine.load.note_used();
  const LoadSamples::Memory& sample = engine.load.memory();
  TableMemory all;
  for (int i = 0; i < core.keyspace.databases(); i++) all.add(core.keyspace.db(i));
  return {.used = used,
          .peak = engine.load.peak(),
          .startup = kept.startup_memory,
          .sampled_used = sample.used,
          .sampled_rss = sample.rss,
          .active = sample.active,
          .resident = sample.resident,
          .tables = all.arrays,
          .tables_rehashing = all.leaving,
          .rehashing = all.rehashing,
          .keys = all.keys,
          .keyspace_overhead = all.key_overhead + all.expiry_overhead};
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

DefragStats MemoryBinding::defrag_stats() {
  const Defragmenter& defrag = engine.defrag;
  return {.cpu_percent = defrag.cpu_percent(),
          .hits = defrag.scan.relocator.hits,
          .misses = defrag.scan.relocator.misses,
          .key_hits = defrag.scan.key_hits,
          .key_misses = defrag.scan.key_misses,
          .total_ms = defrag.total_us() / 1000,
          .current_ms = defrag.current_us() / 1000};
}

Number MemoryBinding::purge() {
  engine.defrag.request_pass();
  return mem_purge();
}

}  // namespace kvasir::js
