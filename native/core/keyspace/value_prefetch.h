// Prefetches the collections of a batch of commands before it runs: their first cache lines and, if a command
// names an element of a hash table, that element. Each step reads what the previous step prefetched, and runs
// for all commands before the next step begins, so that the cache misses overlap.
//
// The pointers found are valid only until a command runs, and are guesses: keys are matched by hash alone.
#pragma once

#include <array>
#include <cstdint>

#include "base/strings/slice.h"
#include "keyspace/database.h"

namespace kvasir {

class ValuePrefetch {
 public:
  static constexpr size_t kMost = 128;  // commands per batch; the rest are skipped

  // Adds a command whose entry was prefetched earlier. `element`: the member or field that it will look up,
  // or a null slice. If the element's hash is computed, it is stored in *hash, which must outlive run().
  void add(const Database& db, const KeyRef& key, Slice element, uint64_t* hash);
  // Runs the prefetch steps for all added commands.
  void run();

 private:
  struct Item {
    const CollectionOps* ops;
    CollectionView collection;
    uint64_t hash;
  };
  std::array<Item, kMost> items_;
  size_t size_ = 0;
};

}  // namespace kvasir
