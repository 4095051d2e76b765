#include "keyspace/eviction.h"

#include <algorithm>
#include <utility>

#include "keyspace/adaptive/adaptive_policy.h"

namespace kvasir {

namespace {
// Sizes differ much more than ages, so an adaptive policy gains from a larger sample.
constexpr size_t kAdaptiveSampleFactor = 3;
constexpr size_t kMaxPicksPerDraw = 4;
}  // namespace

EvictionRule EvictionRule::parse(std::string_view name) {
  EvictionRule rule;
  constexpr std::string_view kVolatile = "volatile-";
  constexpr std::string_view kAllkeys = "allkeys-";
  std::string_view order;
  if (name.starts_with(kVolatile)) {
    rule.candidates = KeyIndex::kExpiring;
    order = name.substr(kVolatile.size());
  } else if (name.starts_with(kAllkeys)) {
    order = name.substr(kAllkeys.size());
  }
  if (order == "lru") rule.order = EvictionOrder::kLru;
  if (order == "lfu") rule.order = EvictionOrder::kLfu;
  if (order == "ttl") rule.order = EvictionOrder::kTtl;
  if (order == "random") rule.order = EvictionOrder::kRandom;
  if (order == "adaptive") rule.order = EvictionOrder::kAdaptive;
  return rule;
}

EvictionSampler::EvictionSampler(Keyspace* ks, Filter filter)
    : ks_(*ks),
      filter_(std::move(filter)),
      competing_(ks, DatabaseShares::Scope::kFullest),
      evictable_(ks, DatabaseShares::Scope::kEvictable) {}

EvictionSampler::EvictionSampler(Keyspace* ks, Database* only)
    : ks_(*ks), competing_(ks, only), evictable_(ks, only) {}

bool EvictionSampler::pick(const EvictionRule& rule, size_t samples, Pick* out) {
  if (!(rule == rule_) || protection_version_ != ks_.protection_version()) {
    rule_ = rule;
    protection_version_ = ks_.protection_version();
    size_ = picks_left_ = 0;
  }
  if (rule.order == EvictionOrder::kNone) return false;
  if (filter_ != nullptr) return pick_filtered(samples, out);
  if (rule.order == EvictionOrder::kRandom) return pick_random(rule.candidates, out);
  if (rule.order == EvictionOrder::kAdaptive) samples *= kAdaptiveSampleFactor;
  samples = std::clamp<size_t>(samples, 1, kMaxSamples);
  if (!competing_.update(rule.candidates)) return false;
  // A draw costs less per key if it is large, so one serves several picks. A cluster's slots are too small.
  if (rule.order == EvictionOrder::kAdaptive && !ks_.clustered()) {
    if (picks_left_ > 0) picks_left_--;
    if (picks_left_ > 0 && pick_from_pool(rule.candidates, out)) return true;
    picks_left_ = std::min(kMaxSamples / samples, kMaxPicksPerDraw);
    samples *= picks_left_;
  }
  // A round may find only deleted keys. Those leave the pool, so the next round finds an existing key if
  // there is any.
  do {
    // Of a few databases, each is sampled.
    const size_t count = competing_.size();
    for (size_t i = 0; i < std::min(count, kMaxDatabasesPerPick); i++) {
      Database& db = count <= kMaxDatabasesPerPick ? competing_.at(i) : competing_.choose(rng_);
      if (db.size(rule.candidates) == 0) {
        competing_.invalidate();
      } else {
        draw(db, samples);
      }
    }
    if (pick_from_pool(rule.candidates, out)) return true;
  } while (competing_.update(rule.candidates));
  return false;
}

bool EvictionSampler::pick_filtered(size_t samples, Pick* out) {
  constexpr size_t kMaxDraws = 32;
  if (rule_.order == EvictionOrder::kAdaptive) samples *= kAdaptiveSampleFactor;
  if (rule_.order == EvictionOrder::kRandom) size_ = 0;
  for (size_t draws = 1, offered = 0; draws <= kMaxDraws && offered < samples; draws++) {
    Database* const db = choose_database(competing_, rule_.candidates);
    if (db == nullptr) return false;
    offered += draw(*db, std::min(samples * draws, kMaxSamples));
  }
  return pick_from_pool(rule_.candidates, out);
}

bool EvictionSampler::pick_from_pool(KeyIndex from, Pick* out) {
  while (size_ > 0) {
    const Rank rank = pool_[--size_];
    Candidate& best = candidates_[rank.candidate];
    Database& db = ks_.db(best.db);
    if (!competing_.admits(db)) continue;
    out->db = &db;
    out->key.swap(best.key);
    out->hash = hash_bytes(out->key);
    out->slot = best.slot;
    // Since it was sampled, the slot may have been migrated away and be importing again.
    const Entry* const e = db.hidden(out->slot) ? nullptr : db.find(out->ref());
    if (e == nullptr || (from == KeyIndex::kExpiring && e->expire_ms() == kNoExpiry)) continue;
    if (filter_ != nullptr && !filter_(*e)) continue;
    if (rule_.order != EvictionOrder::kAdaptive || score(*e) >= rank.score) return true;
  }
  return false;
}

// A database is chosen by its number of keys. Taking turns would empty the small ones first.
Database* EvictionSampler::choose_database(DatabaseShares& shares, KeyIndex from) {
  for (; shares.update(from); shares.invalidate()) {
    if (Database& db = shares.choose(rng_); db.size(from) > 0) return &db;
  }
  return nullptr;
}

size_t EvictionSampler::sample(KeyIndex from, std::span<const Entry*> out) {
  Database* const db = choose_database(evictable_, from);
  if (db == nullptr) return 0;
  return db->slot(db->random_slot(from, rng_))->sample(from, rng_, out);
}

bool EvictionSampler::pick_random(KeyIndex from, Pick* out) {
  Database* const chosen = choose_database(competing_, from);
  if (chosen == nullptr) return false;
  Database& db = *chosen;
  out->slot = db.random_slot(from, rng_);
  const Entry* e = db.slot(out->slot)->random(from, rng_);
  out->db = &db;
  out->key.assign(e->key().data, e->key().size);
  out->hash = hash_bytes(e->key());
  return true;
}

size_t EvictionSampler::draw(Database& db, size_t samples) {
  const KeyIndex from = rule_.candidates;
  if (!ks_.clustered()) return draw_from_slot(db, 0, samples);
  // One slot may have fewer than `samples` keys.
  size_t drawn = 0;
  for (size_t i = 0; i < samples && drawn < samples; i++)
    drawn += draw_from_slot(db, db.random_slot(from, rng_), samples - drawn);
  return drawn;
}

size_t EvictionSampler::draw_from_slot(Database& db, int slot, size_t samples) {
  const Entry* drawn[kMaxSamples];
  size_t n = db.slot(slot)->sample(rule_.candidates, rng_, {drawn, samples});
  // A score needs only the entry's header.
  for (size_t i = 0; i < n; i++) prefetch(drawn[i]);
  if (filter_ != nullptr)
    n = static_cast<size_t>(std::partition(drawn, drawn + n, [this](const Entry* e) { return filter_(*e); }) -
                            drawn);
  for (size_t i = 0; i < n; i++) offer(db, slot, *drawn[i]);
  return n;
}

void EvictionSampler::offer(const Database& db, int slot, const Entry& e) {
  const uint64_t points = score(e);
  size_t at = 0;
  if (size_ == kPoolSize) {
    if (points <= pool_[0].score) return;
    // Replaces the worst candidate.
    for (; at + 1 < size_ && pool_[at + 1].score < points; at++) std::swap(pool_[at], pool_[at + 1]);
  } else {
    for (at = size_++; at > 0 && pool_[at - 1].score >= points; at--) std::swap(pool_[at], pool_[at - 1]);
  }
  pool_[at].score = points;
  Candidate& c = candidates_[pool_[at].candidate];
  c.db = db.id();
  c.slot = slot;
  c.key.assign(e.key().data, e.key().size);
}

uint64_t EvictionSampler::score(const Entry& e) const {
  switch (rule_.order) {
    case EvictionOrder::kLru:
      return ks_.idle_seconds(e);
    case EvictionOrder::kLfu:
      return 255 - ks_.lfu_frequency(e);
    case EvictionOrder::kAdaptive:
      return ks_.adaptive->score(e);
    case EvictionOrder::kRandom:
      return 0;
    default:
      return ~static_cast<uint64_t>(e.expire_ms());
  }
}

}  // namespace kvasir
