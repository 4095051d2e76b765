// Deleted data that snapshots still need. This data is part of used_memory but exempt from maxmemory, so its
// size must be known. It is measured in steps, so as not to stall the event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/memory/snapshot_memory.h"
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
  [[nodiscard]] bool is_exact() const { return estimates_.empty(); }
  [[nodiscard]] size_t bytes() const { return charge_.bytes(); }

 private:
  struct Estimate {
    const Entry* entry;
    size_t bytes;
  };
  SnapshotCharge charge_;
  std::vector<Estimate> estimates_;
};

// The contents of a flushed database, alive while snapshot walks (snapshot.h) refer to them.
class FlushedDatabase {
 public:
  FlushedDatabase(Database::Contents&& taken, SnapshotMemory* memory);
  ~FlushedDatabase();
  FlushedDatabase(const FlushedDatabase&) = delete;
  FlushedDatabase& operator=(const FlushedDatabase&) = delete;

  // Measures a few more keys and adds their bytes to `size`. Returns false if no key is left.
  bool measure();

  Database::Contents contents;
  RetainedSize size;
  size_t cold_bytes = 0;  // in a tier's file, as far as measured

 private:
  std::vector<const SlotDict*> unmeasured_;
  uint64_t cursor_ = 0;  // the scan cursor in the last element of unmeasured_
};

}  // namespace kvasir
