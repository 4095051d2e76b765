// Tracks which features observe commands after they run. With none active, a command pays for one test.
#pragma once

namespace kvasir {

class CallObservers {
 public:
  enum Observer : unsigned { kMonitors = 1, kHotKeys = 2, kForcedTier = 4 };

  [[nodiscard]] bool any() const { return active_ != 0; }
  [[nodiscard]] bool has(Observer observer) const { return (active_ & observer) != 0; }
  void set(Observer observer, bool active) { active_ = active ? active_ | observer : active_ & ~observer; }

 private:
  unsigned active_ = 0;
};

}  // namespace kvasir
