// Deleted data that snapshots still need. It is part of used_memory, so it has to be measured to be exempt
// from maxmemory. Measuring all of it at once would stop the event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/snapshot_memory.h"
#include "keyspace/database.h"

namespace kvasir {

// The size of entries that no longer change. Large collections are sampled until refine() is called.
class RetainedSize {
 public:
  RetainedSize(SnapshotMemory* memory, SnapshotCharge::Account account) : charge_(memory, account) {}
  // Releases the memory charge only after the lazy frees that are already queued have run.
  ~RetainedSize();
  RetainedSize(const RetainedSize&) = delete;
  RetainedSize& operator=(const RetainedSize&) = delete;

  void add(size_t bytes) { charge_.add(bytes); }
  void add(const Entry& e);
  // Measures one sampled collection exactly. Returns false if none is left.
  bool refine();
  [[nodiscard]] size_t bytes() const { return charge_.bytes(); }

 private:
  struct Estimate {
    const Entry* entry;
    size_t bytes;
  };
  SnapshotCharge charge_;
  std::vector<Estimate> estimates_;
};

// The contents of a flushed database, alive while walks refer to them.
class FlushedDatabase {
 public:
  FlushedDatabase(Database::Contents&& taken, SnapshotMemory* memory);
  ~FlushedDatabase();
  FlushedDatabase(const FlushedDatabase&) = delete;
  FlushedDatabase& operator=(const FlushedDatabase&) = delete;

  // Adds a few more keys to `size`. Returns false if none is left.
  bool measure();

  Database::Contents contents;
  RetainedSize size;

 private:
  std::vector<const SlotDicts*> unmeasured_;
  uint64_t cursor_ = 0;  // the scan cursor in the last element of unmeasured_
};

}  // namespace kvasir
