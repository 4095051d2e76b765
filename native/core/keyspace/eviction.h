// Picks the next key to evict under maxmemory or a database's limit.
//
// The order of keys (by access time, access count or deadline) is estimated, not stored. Each pick samples a
// few random keys of a few databases (database_shares.h) into a small pool sorted by eviction score, and
// takes the best. The rest stay in the pool, so over many picks it holds the best of a large part of the
// keyspace. A pooled key that has since been deleted is skipped; one that has since been accessed may still
// be evicted, except by an adaptive policy.
//
// Invariants: all pooled keys were scored by one rule (order and candidates), and none is in a protected
// database. They fill [0, size), worst first.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "base/math/rng.h"
#include "keyspace/database_shares.h"
#include "keyspace/keyspace.h"

namespace kvasir {

enum class EvictionOrder : uint8_t { kNone, kLru, kLfu, kTtl, kRandom, kAdaptive };

// A value of maxmemory-policy.
struct EvictionRule {
  EvictionOrder order = EvictionOrder::kNone;  // kNone: noeviction
  KeyIndex candidates = KeyIndex::kAll;
  bool operator==(const EvictionRule&) const = default;

  // An unknown name yields noeviction.
  static EvictionRule parse(std::string_view name);
};

class EvictionSampler {
 public:
  struct Pick {
    Database* db = nullptr;
    std::string key;
    uint64_t hash = 0;
    int slot = 0;
    [[nodiscard]] KeyRef ref() const { return {key, hash, slot}; }
  };

  using Filter = std::function<bool(const Entry& e)>;

  // With a filter it picks only the keys that pass, and may fail to find one if they are rare.
  explicit EvictionSampler(Keyspace* ks, Filter filter = nullptr);
  // Picks only keys of one database.
  EvictionSampler(Keyspace* ks, Database* only);

  // Picks an existing key to evict; false if there is no candidate. samples (1..64): keys sampled per
  // database (maxmemory-samples).
  bool pick(const EvictionRule& rule, size_t samples, Pick* out);
  // Makes the next pick look again for the database that is fullest for its limit.
  void forget_fullest() { competing_.invalidate(); }
  // Draws some evictable keys from one random slot. Returns their number.
  size_t sample(KeyIndex from, std::span<const Entry*> out);

 private:
  static constexpr size_t kPoolSize = 16;
  static constexpr size_t kMaxSamples = 64;
  static constexpr size_t kMaxDatabasesPerPick = 4;

  struct Candidate {
    int db = 0;
    int slot = 0;
    std::string key;
  };
  struct Rank {
    uint64_t score = 0;    // the highest is evicted first
    size_t candidate = 0;  // an index into candidates_
  };

  bool pick_filtered(size_t samples, Pick* out);
  bool pick_random(KeyIndex from, Pick* out);
  bool pick_from_pool(KeyIndex from, Pick* out);
  // These two return the number of keys that they have offered to the pool.
  size_t draw(Database& db, size_t samples);
  size_t draw_from_slot(Database& db, int slot, size_t samples);
  void offer(const Database& db, int slot, const Entry& e);
  [[nodiscard]] uint64_t score(const Entry& e) const;
  // Returns nullptr if no database has a candidate.
  Database* choose_database(DatabaseShares& shares, KeyIndex from);

  Keyspace& ks_;
  const Filter filter_;
  Rng rng_;
  EvictionRule rule_;
  uint32_t protection_version_ = 0;  // under which the pool was filled
  std::array<Candidate, kPoolSize> candidates_;
  // The first size_ are in use, by ascending score. The others name the free candidates.
  std::array<Rank, kPoolSize> pool_ = [] {
    std::array<Rank, kPoolSize> pool;
    for (size_t i = 0; i < kPoolSize; i++) pool[i].candidate = i;
    return pool;
  }();
  size_t size_ = 0;
  size_t picks_left_ = 0;                 // before the next draw
  DatabaseShares competing_, evictable_;  // for pick() and for sample()
};

}  // namespace kvasir
