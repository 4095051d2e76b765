// The CollectionWalk of a sorted set (types/collection_walk.h), from the highest member down. RDB files use
// that order because it is the fastest to insert into a skiplist.
//
// The cursor is a copy of the score and bytes of the last member passed, since the member may be removed.
#pragma once

#include <string>

#include "types/collection_walk.h"
#include "types/zset/zset.h"

namespace kvasir {

class ZsetWalk final : public OpenWalk<ZsetWalk> {
 public:
  explicit ZsetWalk(BigZset* set);

  // Called before a member is rescored or removed, and after one is added or rescored.
  void before_change(const ScoredMember* m);
  void after_change(ScoredMember* m);
  bool step(uint64_t until_us) override;

 private:
  [[nodiscard]] bool passed(double score, const Slice& bytes) const {
    if (!begun_) return false;
    return score != score_ ? score > score_ : compare(bytes, bytes_) >= 0;
  }
  void deliver(const ScoredMember* m);

  BigZset& set_;
  bool begun_ = false;  // score_ and bytes_ are valid
  double score_ = 0;
  std::string bytes_;
  Dict<ScoredMemberTraits> side_;  // the side set of (I1); does not own its members
};

}  // namespace kvasir
