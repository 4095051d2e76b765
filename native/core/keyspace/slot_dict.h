// The hash table of one slot's keys.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "base/hashing/hash.h"
#include "base/math/rng.h"
#include "base/memory/memory_account.h"
#include "base/prefetch.h"
#include "dict/dict.h"
#include "keyspace/entry.h"
#include "keyspace/memory.h"

namespace kvasir {

struct EntryTraits {
  using Elem = Entry*;
  static constexpr bool kTracksUsage = true;
  static constexpr bool kHasMarks = true;  // an entry is marked exactly while it has a deadline
  static bool growth_allowed(size_t bytes, double) {
    const size_t limit = MemoryAccount::current().table_growth_limit;
    return limit == 0 || used_memory() + bytes <= limit + MemoryAccount::current().tier_room;
  }
  [[gnu::always_inline]] static Slice key(Elem e) { return e->key(); }
  static uint64_t hash(Slice key) { return hash_bytes(key); }
  // Enough for the header, the key and a short value. An entry starts anywhere in a cache line, so these
  // bytes lie in two or three.
  static constexpr size_t kPrefetchedBytes = 96;
  static void prefetch(const Entry* e) {
    kvasir::prefetch(e);
    kvasir::prefetch(reinterpret_cast<const char*>(e) + 64);
    kvasir::prefetch(reinterpret_cast<const char*>(e) + kPrefetchedBytes - 1);
  }
};
using EntryDict = Dict<EntryTraits>;
// Where an entry is stored; valid until the next change of its dict.
using EntrySlot = EntryDict::Slot;
// Where an entry will be stored.
using EntryInsertPoint = EntryDict::InsertPoint;

// A key with its precomputed hash and slot.
struct KeyRef {
  Slice key;
  uint64_t hash;
  int slot;  // hash slot in cluster mode, 0 otherwise

  KeyRef(Slice k, uint64_t h, int s) : key(k), hash(h), slot(s) {}
};

// All keys, or those with a deadline.
enum class KeyIndex : uint8_t { kAll, kExpiring };

struct DictScan;

// The keys of one slot (of the whole database outside cluster mode).
struct SlotDict {
  explicit SlotDict(dict::Usage* usage) : keys(usage) {}
  EntryDict keys;
  [[nodiscard]] size_t size(KeyIndex i) const { return i == KeyIndex::kAll ? keys.size() : keys.marked(); }
  // Precondition: size(i) > 0.
  const Entry* random(KeyIndex i, Rng& rng) const;
  // See Dict::sample().
  size_t sample(KeyIndex i, Rng& rng, std::span<const Entry*> out) const;
  // Puts `fresh`, which has the same key and deadline, in the place of `old`, and gives it that one's access
  // data and walk bits. For a value that only changes its form, so that no observer needs to know.
  void substitute(const Entry& old, Entry* fresh);
  size_t dated_hashes = 0;  // entries of `keys` that are hashes with expiring fields
  size_t charge = 0;        // of the keys and of the slot itself (keyspace/charge.h)
  uint8_t walk_bits = 0;    // the walk bits of every entry in `keys` while no walk is running (entry.h)
  // For each walk bit, the snapshot scan that is using it, or nullptr (keyspace/snapshot.h).
  std::array<DictScan*, Entry::kWalkBits> scans = {};
};

}  // namespace kvasir
