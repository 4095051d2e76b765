// The policies allkeys-adaptive and volatile-adaptive: evict the key with the fewest expected hits per byte.
// This class keeps the logical clock, and feeds ReuseModel with the keyspace's events. See
// docs/internals/eviction.md.
#pragma once

#include <cstdint>
#include <unordered_map>

#include "keyspace/adaptive/collection_favour.h"
#include "keyspace/adaptive/evicted_keys.h"
#include "keyspace/adaptive/reuse_model.h"
#include "keyspace/eviction.h"

namespace kvasir {

class AdaptivePolicy {
 public:
  // `newest` has the access bits of a key that was just used under the previous policy. The clock goes on
  // from there, so the existing keys keep their order of age.
  AdaptivePolicy(Keyspace* ks, uint32_t newest);

  void configure(KeyIndex candidates, size_t maxmemory);
  void cron();
  // The data set is gone, or its readers or its evictable databases have changed.
  void forget();

  // Any access to an existing key, also a write, unless it replaces the whole value.
  [[gnu::always_inline]] void on_hit(const Database& db, Entry* e) {
    const uint32_t age = age_of(*e);
    if (age == 0) return;
    const bool counts = age >= ReuseModel::kBurstTicks && is_candidate(db, *e);
    e->set_lru(stamp(counts ? model_.record_read(class_of(*e), age) : class_of(*e)));
  }
  void on_replace(Entry* e) const {
    e->set_lru(stamp(ReuseModel::class_after_write(class_of(*e), age_of(*e))));
  }
  void on_miss(const Database& db, uint64_t hash);
  // The entry is about to be inserted.
  void on_add(const Database& db, uint64_t hash, Entry* e);
  // The entry is about to be removed, for any reason.
  void on_remove(const Database& db, const Entry& e);
  // Precedes on_remove() for an eviction.
  void on_evict(const Database& db, uint64_t hash, const Entry& e);
  // Keys were evicted or moved to a tier. No KeyWriter is open.
  void on_evicted(size_t freed_bytes);
  // The same for keys that were evicted for their database's limit.
  void on_evicted_for_limit(const Database& db, size_t charge);
  void on_delete_missing(const Database& db, uint64_t hash);

  // The access bits of a key without a history, which has been idle for `idle_s` elsewhere.
  [[nodiscard]] uint32_t initial_stamp(int64_t idle_s = 0) const;
  // Ticks since the last access.
  [[nodiscard]] uint32_t age_of(const Entry& e) const { return (now_ - e.lru()) & kTickMask; }
  // The highest is evicted first.
  [[nodiscard]] uint64_t score(const Entry& e) const;
  // The score of a key that is worth half as much.
  [[nodiscard]] static uint64_t at_half_worth(uint64_t score);

 private:
  // An entry's access bits have its class above the tick of its last access.
  static constexpr unsigned kTickBits = 19;
  static constexpr uint32_t kTickMask = (1U << kTickBits) - 1;

  [[nodiscard]] uint32_t stamp(uint32_t key_class) const { return now_ ^ key_class << kTickBits; }
  [[nodiscard]] uint32_t class_of(const Entry& e) const { return (e.lru() ^ now_) >> kTickBits; }
  [[nodiscard]] uint32_t age_of(EvictedKey key) const { return (now_ - key.tick) & EvictedKey::kTickMask; }
  [[nodiscard]] bool is_candidate(const Database& db, const Entry& e) const {
    return !db.is_protected() && (candidates_ == KeyIndex::kAll || e.expire_ms() != kNoExpiry);
  }
  void tick_if_due();
  void tick();
  void begin_tick();
  void take_census();
  void weigh_collections();
  [[nodiscard]] size_t scored_bytes(const Entry& e, uint32_t age) const;

  uint32_t now_;  // the stamp of class 0. Its bits above the tick never change.
  KeyIndex candidates_ = KeyIndex::kAll;
  ReuseModel model_;
  Keyspace& ks_;
  EvictionSampler sampler_;
  EvictedKeys evicted_;
  CollectionFavour favour_;
  Rng rng_;
  size_t maxmemory_ = 0;
  bool was_replica_, has_evicted_ = false, is_evicting_ = false, is_weighing_due_ = false;
  // The tick ends with the first of these.
  int64_t keys_left_ = 0;
  int64_t memory_due_ = 0;  // a level of used_memory, which evictions lower
  uint32_t minute_due_ = 0;
  std::unordered_map<int, size_t> evicted_for_limit_;  // by database: the charges evicted in this tick
};

}  // namespace kvasir
