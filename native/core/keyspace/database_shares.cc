#include "keyspace/database_shares.h"

#include <algorithm>
#include <span>

namespace kvasir {

namespace {

constexpr size_t kListedDatabasesPerUpdate = 32;

double fill_of(const Database& db) {
  return db.limit() == 0 ? 1 : static_cast<double>(db.charge()) / static_cast<double>(db.limit());
}

// The fullest of `databases`, or else `fullest`, whose fill is `highest`. nullptr stands for those without a
// limit.
Database* fullest_among(std::span<Database* const> databases, KeyIndex from, Database* fullest,
                        double highest) {
  for (Database* const db : databases) {
    if (db->size(from) == 0) continue;
    const bool is_limited = db->limit() != 0;
    const double fill = fill_of(*db);
    if (is_limited ? fill <= highest : fill < highest) continue;
    highest = fill;
    fullest = is_limited ? db : nullptr;
  }
  return fullest;
}

}  // namespace

bool DatabaseShares::update(KeyIndex from) {
  const bool is_current = updates_left_ > 0 && !shares_.empty() && from == from_ &&
                          protection_version_ == ks_.protection_version() &&
                          (!was_over_limit_ || fullest_->bytes_over_limit() > 0);
  if (is_current) {
    updates_left_--;
    if (scope_ != Scope::kFullest || !ks_.limits_any_database()) return true;
    // Between two listings, each update compares the fullest database with the next few of the others.
    const auto all = ks_.evictable_databases();
    const auto rest = all.subspan(std::min(all.size(), updates_left_ * kListedDatabasesPerUpdate));
    Database* const fuller = fullest_among(rest.first(std::min(rest.size(), kListedDatabasesPerUpdate)), from,
                                           fullest_, fullest_ == nullptr ? 1 : fill_of(*fullest_));
    if (fuller == fullest_) return true;
    if (fuller != nullptr) {
      fullest_ = fuller;
      was_over_limit_ = fuller->bytes_over_limit() > 0;
      shares_.assign(1, {.keys_up_to = fuller->size(from), .db = fuller});
      return true;
    }
  }
  from_ = from;
  protection_version_ = ks_.protection_version();
  updates_left_ = ks_.evictable_databases().size() / kListedDatabasesPerUpdate;
  list();
  return !shares_.empty();
}

void DatabaseShares::list() {
  shares_.clear();
  if (only_ != nullptr) return add(only_);
  fullest_ = scope_ == Scope::kFullest && ks_.limits_any_database() ? find_fullest() : nullptr;
  was_over_limit_ = fullest_ != nullptr && fullest_->bytes_over_limit() > 0;
  if (fullest_ != nullptr) return add(fullest_);
  for (Database* const db : ks_.evictable_databases()) {
    if (admits(*db)) add(db);
  }
}

void DatabaseShares::add(Database* db) {
  if (const size_t keys = db->size(from_); keys > 0 && !db->is_protected())
    shares_.push_back({keys + (shares_.empty() ? 0 : shares_.back().keys_up_to), db});
}

Database* DatabaseShares::find_fullest() const {
  return fullest_among(ks_.evictable_databases(), from_, nullptr, 0);
}

bool DatabaseShares::admits(const Database& db) const {
  if (scope_ == Scope::kEvictable) return true;
  return fullest_ != nullptr ? &db == fullest_ : db.limit() == 0;
}

Database& DatabaseShares::choose(Rng& rng) const {
  const size_t rank = rng.below(shares_.back().keys_up_to);
  return *std::ranges::upper_bound(shares_, rank, {}, &Share::keys_up_to)->db;
}

}  // namespace kvasir
