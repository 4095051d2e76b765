// Collects the members of a sorted set in any order and sorts them once, at the end. Used for set operations,
// loading and copying.
#pragma once

#include <vector>

#include "types/zset/zset.h"

namespace kvasir {

class ZsetBuilder {
 public:
  // Reserves room for `members` members.
  explicit ZsetBuilder(size_t members);
  ~ZsetBuilder();
  ZsetBuilder(const ZsetBuilder&) = delete;
  ZsetBuilder& operator=(const ZsetBuilder&) = delete;

  [[nodiscard]] size_t size() const { return set_->dict.size(); }
  // Takes ownership of a member. Returns false, without taking it, if one with the same bytes exists.
  bool add(ScoredMember* m);
  // Returns the member with these bytes, creating it with `score` if needed. The caller may change its score.
  ScoredMember* find_or_add(Slice bytes, double score, bool* added);
  void remove(Slice bytes);

  // Returns the set in the skiplist encoding, and leaves the builder empty.
  Collection finish();
  // Like finish(), but requires that the members were added in order and that none was removed.
  Collection finish_sorted();

 private:
  BigZset* set_;                        // its `order` is empty until finish()
  std::vector<ScoredMember*> members_;  // in insertion order, including removed ones
  bool removed_ = false;
};

}  // namespace kvasir
