// Resizes the keyspace's dicts in the background: starts growths and shrinks that are due (for example once a
// policy no longer forbids them), and continues rehashing that has begun.
#pragma once

#include <cstdint>

#include "keyspace/keyspace.h"

namespace kvasir {

class DictUpkeep {
 public:
  explicit DictUpkeep(Keyspace* ks) : ks_(*ks) {}
  // Frees the dicts of empty slots. Then runs for at most 1 % of the cron period, over a bounded number of
  // dicts. Sparse dicts that the expiry cycle has skipped come first. rehash: the activerehashing setting.
  void run(bool rehash, int64_t hz);

 private:
  // Returns false if time ran out.
  static bool maintain(Database& db, int slot, bool rehash, uint64_t end);

  Keyspace& ks_;
  // Where the next run resumes.
  int db_ = 0;
  int slot_ = 0;
};

}  // namespace kvasir
