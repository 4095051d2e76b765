// The databases from which EvictionSampler draws keys, weighted by their numbers of candidates.
//
// Listing them visits every database, so on a server with many, one list serves several choices. A listed
// database may therefore have become empty.
#pragma once

#include <cstdint>
#include <vector>

#include "base/math/rng.h"
#include "keyspace/keyspace.h"

namespace kvasir {

class DatabaseShares {
 public:
  enum class Scope : uint8_t {
    kEvictable,  // all that are not protected
    // Of those, the one that is fullest for its limit. Databases without a limit count as exactly full, and
    // compete with each other.
    kFullest,
  };

  DatabaseShares(Keyspace* ks, Scope scope) : ks_(*ks), scope_(scope) {}
  // Lists no other database than `only`.
  DatabaseShares(Keyspace* ks, Database* only) : ks_(*ks), scope_(Scope::kEvictable), only_(only) {}

  // Precedes each choice. Returns false if no database has a candidate.
  bool update(KeyIndex from);
  // Makes the next update() list the databases again.
  void invalidate() { updates_left_ = 0; }

  [[nodiscard]] size_t size() const { return shares_.size(); }
  [[nodiscard]] Database& at(size_t i) const { return *shares_[i].db; }
  [[nodiscard]] Database& choose(Rng& rng) const;
  // Whether the scope has room for this evictable database.
  [[nodiscard]] bool admits(const Database& db) const;

 private:
  struct Share {
    size_t keys_up_to;  // with those of the earlier shares
    Database* db;
  };

  void list();
  void add(Database* db);
  // nullptr if those without a limit are the fullest.
  [[nodiscard]] Database* find_fullest() const;

  Keyspace& ks_;
  const Scope scope_;
  Database* const only_ = nullptr;
  Database* fullest_ = nullptr;
  bool was_over_limit_ = false;  // fullest_, when it was found
  KeyIndex from_ = KeyIndex::kAll;
  uint32_t protection_version_ = 0;
  size_t updates_left_ = 0;
  std::vector<Share> shares_;
};

}  // namespace kvasir
