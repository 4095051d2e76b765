// Implements src/native/memory.ts.
#include "base/alloc.h"
#include "dict/table.h"
#include "generated.h"

namespace kvasir::js {

namespace {

// `arrays` is `bytes` without overflow buckets; `leaving` is the old array of a resize in progress.
struct TableMemory {
  size_t dicts = 0, bytes = 0, arrays = 0, leaving = 0, rehashing = 0;

  void add(const EntryDict& d) {
    const size_t n = d.mem_bytes();
    if (n == 0) return;
    dicts++;
    bytes += n + sizeof d;
    arrays += sizeof d;
    for (const unsigned t : {0U, 1U}) {
      if (d.buckets(t) != 0) arrays += dict::table_bytes(d.buckets(t));
    }
    if (!d.rehashing()) return;
    rehashing++;
    leaving += dict::table_bytes(d.buckets(0));
  }
};

}  // namespace

NativeMemory MemoryBinding::usage() {
  const size_t used = engine.load.note_used();
  const LoadSamples::Memory& sample = engine.load.memory();
  decltype(NativeMemory::databases) databases;
  TableMemory all;
  for (int i = 0; i < core.keyspace.databases(); i++) {
    const Database& db = core.keyspace.db(i);
    TableMemory keys;
    TableMemory expires;
    for (int s = 0; s < db.slot_count(); s++) {
      const SlotDicts* d = db.slot(s);
      if (d == nullptr) continue;
      keys.add(d->keys);
      expires.add(d->expires);
    }
    if (keys.dicts > 0) {
      keys.bytes += db.directory_bytes();
      keys.arrays += db.directory_bytes();
    }
    for (const TableMemory* t : {&keys, &expires}) {
      all.arrays += t->arrays;
      all.leaving += t->leaving;
      all.rehashing += t->rehashing;
    }
    if (i > 0 && keys.dicts == 0) continue;
    databases.emplace_back(i, db.size(), keys.bytes, expires.bytes);
  }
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
          .entry_header = sizeof(Entry),
          .databases = std::move(databases)};
}

Number MemoryBinding::purge() {
  mem_return_large();
  return mem_purge();
}

}  // namespace kvasir::js
