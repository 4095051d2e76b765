// Per-slot resource use (CLUSTER SLOT-STATS), collected in cluster mode while cluster-slot-stats-enabled is
// on.
#pragma once

#include <cstdint>
#include <vector>

#include "base/hashing/crc16.h"

namespace kvasir {

struct SlotUse {
  uint64_t cpu_us = 0, bytes_in = 0, bytes_out = 0;
};

class SlotStats {
 public:
  static constexpr int kNoSlot = -1;

  [[nodiscard]] bool on() const { return !uses_.empty(); }
  // Turns collection on or off. A change resets the counts.
  void enable(bool on) {
    if (on == this->on()) return;
    uses_.assign(on ? kSlotCount : 0, {});
    slot = kNoSlot;
  }
  void reset() { uses_.assign(uses_.size(), {}); }
  void reset(int s) {
    if (on()) uses_[static_cast<size_t>(s)] = {};
  }
  [[nodiscard]] SlotUse of(int s) const { return on() ? uses_[static_cast<size_t>(s)] : SlotUse(); }
  // Adds to slot s, unless it is kNoSlot.
  void add(int s, const SlotUse& more) {
    if (!on() || s == kNoSlot) return;
    SlotUse& use = uses_[static_cast<size_t>(s)];
    use.cpu_us += more.cpu_us;
    use.bytes_in += more.bytes_in;
    use.bytes_out += more.bytes_out;
  }

  int slot = kNoSlot;  // of the request that is being executed

 private:
  std::vector<SlotUse> uses_;
};

}  // namespace kvasir
