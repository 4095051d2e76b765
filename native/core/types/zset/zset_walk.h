// A walk through a sorted set (types/collection_walk.h), from the highest member down, as an RDB file has
// them for readers to whom that is the faster way to insert.
//
// The cursor is the score and the bytes of the member that was passed last, not a member itself, which may
// go.
#pragma once

#include <string>

#include "types/collection_walk.h"
#include "types/zset/zset.h"

namespace kvasir {

class ZsetWalk final : public OpenWalk<ZsetWalk> {
 public:
  explicit ZsetWalk(BigZset* set);

  // Before a member's score is changed or it is taken out, and after it was put in or got another one.
  void leaving(const ScoredMember* m);
  void arrived(ScoredMember* m);
  bool step(uint64_t until_us) override;

 private:
  [[nodiscard]] bool passed(double score, const Slice& bytes) const {
    if (!begun_) return false;
    return score != score_ ? score > score_ : compare(bytes, bytes_) >= 0;
  }
  void deliver(const ScoredMember* m);

  BigZset& set_;
  bool begun_ = false;  // the cursor is somewhere
  double score_ = 0;
  std::string bytes_;
  Dict<ScoredMemberTraits> side_;  // (I1); the members are the set's
};

}  // namespace kvasir
