#include "types/zset/zset_walk.h"

#include "base/system/clock.h"

namespace kvasir {

namespace {

constexpr unsigned kMembersPerClockCheck = 64;
constexpr unsigned kMembersAhead = 8;

}  // namespace

ZsetWalk::ZsetWalk(BigZset* set) : OpenWalk(&set->walks, set->order.size()), set_(*set) {}

void ZsetWalk::deliver(const ScoredMember* m) { deliver_one().scored(m->bytes(), m->score); }

void ZsetWalk::before_change(const ScoredMember* m) {
  const Slice bytes = m->bytes();
  if (passed(m->score, bytes)) return;
  if (!side_.empty() && side_.erase(bytes, hash_bytes(bytes)) != nullptr) return;
  deliver(m);
}

void ZsetWalk::after_change(ScoredMember* m) {
  const Slice bytes = m->bytes();
  if (passed(m->score, bytes)) return;
  side_.insert_new(m, hash_bytes(bytes));
  retained_.set(side_.mem_bytes());
}

bool ZsetWalk::step(uint64_t until_us) {
  if (left() == 0) return false;
  const OrderedMembers& order = set_.order;
  const size_t ahead =
      begun_
          ? order.count_below([&](double score, const ScoredMember* m) { return !passed(score, m->bytes()); })
          : order.size();
  if (ahead == 0) expect_done();
  OrderedMembers::Place at = order.at(ahead - 1);
  const ScoredMember* m = nullptr;
  for (unsigned n = 1;; n++) {
    at.prefetch_member(kMembersAhead, true);
    m = at.member();
    const Slice bytes = m->bytes();
    const bool aside = !side_.empty() && side_.erase(bytes, hash_bytes(bytes)) != nullptr;
    if (!aside) deliver(m);
    if (left() == 0) return false;
    if (n % kMembersPerClockCheck == 0 && mono_us() >= until_us) break;
    at.prev();
    if (!at) expect_done();
  }
  begun_ = true;
  score_ = m->score;
  bytes_ = m->bytes().str();
  return true;
}

}  // namespace kvasir
