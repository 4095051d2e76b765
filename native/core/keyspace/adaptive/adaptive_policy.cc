#include "keyspace/adaptive/adaptive_policy.h"

#include <bit>

#include "keyspace/value.h"

namespace kvasir {

namespace {

constexpr uint32_t kTicksPerCensus = 4, kTicksPerLearning = 16;
constexpr size_t kCensusDraws = 32, kKeysPerDraw = 8, kCensusBuckets = 64;
constexpr int64_t kMinKeysPerTick = 4;
constexpr size_t kMaxKeysPerCounted = 8;
constexpr uint32_t kMaxTickMinutes = 60;
// The table of evicted keys has this many places for each key in the cache, within a share of maxmemory.
constexpr size_t kEvictedPerResident = 3, kEvictedKeysPercent = 2;
constexpr size_t kMaxScoredBytes = 64 * 1024;
constexpr size_t kTableBytesPerKey = 16;
// For so long after its last access, a collection counts as still being added to.
constexpr uint32_t kAccumulatingTicks = 4 * ReuseModel::kTicksPerTurnover;
constexpr Type kAccumulatedTypes[] = {Type::kHash, Type::kSet, Type::kZset, Type::kList, Type::kStream};

uint64_t hash_with_database(const Database& db, uint64_t hash) {
  return hash ^ static_cast<uint64_t>(db.id()) * 0x9e3779b97f4a7c15U;
}

// Tags, indexes and queues are built up element by element, and no miss brings them back. A small hash is
// taken for a cached object.
bool is_accumulated(const Entry& e) {
  if (e.type() == Type::kHash)
    return e.encoding() == Encoding::kHashtable && hash_size(e.collection()) > kPackedTableFields;
  return e.type() == Type::kSet || e.type() == Type::kZset || e.type() == Type::kList ||
         e.type() == Type::kStream;
}

size_t capped_bytes(const Entry& e) {
  return std::min(value_rough_bytes(e) + e.cold_bytes() + kTableBytesPerKey, kMaxScoredBytes);
}

}  // namespace

AdaptivePolicy::AdaptivePolicy(Keyspace* ks, uint32_t newest)
    : now_(newest), ks_(*ks), sampler_(ks), was_replica_(ks->mode.replica) {}

void AdaptivePolicy::configure(KeyIndex candidates, size_t maxmemory) {
  if (std::exchange(candidates_, candidates) != candidates) forget();
  maxmemory_ = maxmemory;
  begin_tick();
}

void AdaptivePolicy::forget() {
  model_.forget();
  evicted_ = {};
  favour_ = {};
  has_evicted_ = false;
}

void AdaptivePolicy::cron() {
  if (std::exchange(was_replica_, ks_.mode.replica) != ks_.mode.replica) forget();
  ks_.lfu_clock >= minute_due_ ? tick() : tick_if_due();
  // Growth counts from the lowest level, also after a deletion.
  if (maxmemory_ != 0)
    memory_due_ = std::min(memory_due_,
                           static_cast<int64_t>(used_memory() + maxmemory_ / ReuseModel::kTicksPerTurnover));
}

void AdaptivePolicy::tick_if_due() {
  if (keys_left_ <= 0 || static_cast<int64_t>(used_memory()) > memory_due_) tick();
}

void AdaptivePolicy::tick() {
  now_ = (now_ & ~kTickMask) | ((now_ + 1) & kTickMask);
  // Loaded keys cannot be read, which says nothing about them.
  if (now_ % kTicksPerCensus == 0 && !ks_.is_loading()) {
    take_census();
    is_weighing_due_ = true;
    if (now_ % kTicksPerLearning == 0) model_.learn();
  }
  begin_tick();
}

void AdaptivePolicy::begin_tick() {
  const size_t keys = ks_.evictable_keys(candidates_), used = std::max<size_t>(used_memory(), 1);
  // All new keys advance the clock, which must not race if few of them are candidates.
  const size_t counted = std::max(keys, ks_.evictable_keys(KeyIndex::kAll) / kMaxKeysPerCounted);
  // A cache that is still filling counts with the keys that it will hold.
  const double capacity = static_cast<double>(counted) *
                          std::clamp(static_cast<double>(maxmemory_) / static_cast<double>(used), 1.0, 64.0);
  keys_left_ = std::max(static_cast<int64_t>(capacity) / ReuseModel::kTicksPerTurnover, kMinKeysPerTick);
  memory_due_ =
      maxmemory_ == 0 ? INT64_MAX : static_cast<int64_t>(used + maxmemory_ / ReuseModel::kTicksPerTurnover);
  minute_due_ = ks_.lfu_clock + kMaxTickMinutes;
  evicted_for_limit_.clear();
  if (has_evicted_) evicted_.resize(keys * kEvictedPerResident, maxmemory_ / 100 * kEvictedKeysPercent);
}

// Estimates how many keys have each class and age.
void AdaptivePolicy::take_census() {
  const auto key_ticks = static_cast<float>(ks_.evictable_keys(candidates_) * kTicksPerCensus);
  for (size_t i = 0; i < kCensusDraws; i++) {
    const Entry* drawn[kKeysPerDraw];
    const size_t n = sampler_.sample(candidates_, drawn);
    for (const Entry* e : std::span(drawn, n))
      model_.record_exposure(class_of(*e), age_of(*e), key_ticks / static_cast<float>(kCensusDraws * n),
                             true);
  }
  const float weight = static_cast<float>(evicted_.buckets() * kTicksPerCensus) / kCensusBuckets;
  for (size_t i = 0; i < kCensusBuckets; i++) {
    for (const EvictedKey key : evicted_.bucket(rng_.next())) {
      if (key.tag != 0) model_.record_exposure(key.key_class, age_of(key), weight, false);
    }
  }
}

// A census can run in the middle of a command, whose collections must not be read, so this comes later.
void AdaptivePolicy::weigh_collections() {
  DCHECK(!ks_.has_open_writer());
  is_weighing_due_ = false;
  const auto has_collections = [](const Database* db) {
    return std::ranges::any_of(kAccumulatedTypes, [db](Type type) { return db->collections(type) > 0; });
  };
  if (std::ranges::none_of(ks_.evictable_databases(), has_collections)) return;
  for (size_t i = 0; i < kCensusDraws; i++) {
    const Entry* drawn[kKeysPerDraw];
    const size_t n = sampler_.sample(candidates_, drawn);
    for (const Entry* e : std::span(drawn, n)) {
      if (ks_.hold().covers(e)) continue;
      is_accumulated(*e) ? favour_.record_collection(*e, capped_bytes(*e) / n)
                         : favour_.record_other((value_rough_bytes(*e) + kTableBytesPerKey) / n);
    }
  }
  favour_.end_sample();
}

void AdaptivePolicy::on_miss(const Database& db, uint64_t hash) {
  EvictedKey* const key = evicted_.find(hash_with_database(db, hash));
  if (key == nullptr) return;
  if (age_of(*key) >= ReuseModel::kBurstTicks)
    key->key_class = model_.record_read(key->key_class, age_of(*key));
  key->tick = now_ & EvictedKey::kTickMask;
}

void AdaptivePolicy::on_add(const Database& db, uint64_t hash, Entry* e) {
  if (db.is_protected()) return e->set_lru(stamp(0));
  keys_left_--;
  tick_if_due();
  // Adding to a collection would have been a hit, had the key not been evicted.
  if (is_accumulated(*e)) on_miss(db, hash);
  uint32_t key_class = 0;
  if (EvictedKey* const key = evicted_.find(hash_with_database(db, hash))) {
    key_class = ReuseModel::class_after_write(key->key_class, age_of(*key));
    *key = {};
  }
  e->set_lru(stamp(key_class));
}

void AdaptivePolicy::on_remove(const Database& db, const Entry& e) {
  if (!std::exchange(is_evicting_, false) && is_candidate(db, e))
    model_.record_deletion(class_of(e), age_of(e));
}

void AdaptivePolicy::on_delete_missing(const Database& db, uint64_t hash) {
  if (EvictedKey* const key = evicted_.find(hash_with_database(db, hash))) *key = {};
}

void AdaptivePolicy::on_evict(const Database& db, uint64_t hash, const Entry& e) {
  if (ks_.expired(e)) return;
  is_evicting_ = has_evicted_ = true;
  hash = hash_with_database(db, hash);
  const std::span<EvictedKey> bucket = evicted_.bucket(hash);
  if (bucket.empty() || age_of(e) >= ReuseModel::kMaxAge) return;
  const auto worth = [&](EvictedKey key) {
    if (key.tag == 0) return -1.0F;
    return model_.is_trained() ? model_.density(key.key_class, age_of(key))
                               : 1 / static_cast<float>(age_of(key) + 1);
  };
  *std::ranges::min_element(bucket, {}, worth) = {EvictedKey::tag_of(hash), class_of(e),
                                                  e.lru() & EvictedKey::kTickMask};
}

void AdaptivePolicy::on_evicted(size_t freed_bytes) {
  evicted_.note_eviction(freed_bytes);
  memory_due_ -= static_cast<int64_t>(freed_bytes);
  tick_if_due();
  if (is_weighing_due_) weigh_collections();
}

// A limited database turns over long before the server does, and its keys must still differ in age.
void AdaptivePolicy::on_evicted_for_limit(const Database& db, size_t charge) {
  // A tiny database must not make the clock race for all others.
  constexpr size_t kMaxSpeedup = 1024;
  const size_t turnover = std::max(db.limit(), maxmemory_ / kMaxSpeedup);
  if ((evicted_for_limit_[db.id()] += charge) >= turnover / ReuseModel::kTicksPerTurnover) keys_left_ = 0;
  on_evicted(charge);
}

uint32_t AdaptivePolicy::initial_stamp(int64_t idle_s) const {
  const auto age = static_cast<uint32_t>(std::min<int64_t>(idle_s, kTickMask / 2));
  return (now_ & ~kTickMask) | ((now_ - age) & kTickMask);
}

size_t AdaptivePolicy::scored_bytes(const Entry& e, uint32_t age) const {
  // Unlike a tag, which may be complete after one burst, a queue is used again and again.
  const bool is_cached_list = e.type() == Type::kList && class_of(e) == 0;
  const bool is_favoured =
      age < kAccumulatingTicks && is_accumulated(e) && !is_cached_list && favour_.covers(e);
  return is_favoured ? kTableBytesPerKey : capped_bytes(e);
}

uint64_t AdaptivePolicy::score(const Entry& e) const {
  // A long command may be changing the value.
  if (ks_.hold().covers(&e)) return 0;
  if (ks_.expired(e)) return UINT64_MAX;
  const uint32_t age = age_of(e);
  if (age < ReuseModel::kRecentTicks || !model_.is_trained()) return age;
  // Floats that are not negative have the order of their bits.
  const float worth = model_.density(class_of(e), age) / static_cast<float>(scored_bytes(e, age));
  return uint64_t{~std::bit_cast<uint32_t>(worth)} << kTickBits | age;
}

uint64_t AdaptivePolicy::at_half_worth(uint64_t score) {
  constexpr unsigned kMantissaBits = 23;
  const bool is_age = score <= kTickMask;
  const uint64_t step = is_age ? score + 1 : uint64_t{1} << (kTickBits + kMantissaBits);
  return score + std::min(step, UINT64_MAX - score);
}

}  // namespace kvasir
