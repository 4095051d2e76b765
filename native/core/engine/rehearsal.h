// Changes that do not stay: while a rehearsal exists, nobody hears of what commands do to the keyspace, and
// its end puts everything back. A script that is debugged runs in one.
//
// It is the target of a snapshot walk that never takes a step: entries come to it exactly when they are about
// to change for the first time. Databases must not be emptied or swapped meanwhile.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "keyspace/keyspace.h"

namespace kvasir {

class Rehearsal final : private SnapshotTarget, private Signals {
 public:
  // nullptr: as many walks are under way as there can be.
  static std::unique_ptr<Rehearsal> begin(Keyspace* ks);
  ~Rehearsal() override;
  Rehearsal(const Rehearsal&) = delete;
  Rehearsal& operator=(const Rehearsal&) = delete;

 private:
  explicit Rehearsal(Keyspace* ks);

  // SnapshotTarget
  void begin(std::span<const Size> databases) override {}
  bool entry(int db, int slot, const Entry& e) override;
  void end() override {}
  // Signals
  void notify(uint32_t klass, const char* event, Slice key, int db) override;

  struct Kept {
    int db;
    Entry* copy;
    uint32_t access;  // Entry::lru()
  };

  Keyspace& ks_;
  std::unique_ptr<SnapshotWalk> walk_;
  std::vector<Kept> kept_;
  std::vector<std::pair<int, std::string>> added_;
  Signals* signals_ = nullptr;
  uint32_t interest_notify_ = 0;
  uint64_t dirty_ = 0;
};

}  // namespace kvasir
