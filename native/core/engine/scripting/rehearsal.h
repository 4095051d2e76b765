// Makes keyspace changes temporary, for the script debugger. While a Rehearsal exists, keyspace events and
// observers are muted, and its destructor rolls all changes back.
//
// A Rehearsal is the target of a snapshot walk (keyspace/snapshot.h) that never scans. So it receives only
// the entries that change, each just before its first change. Databases must not be flushed or swapped
// meanwhile.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "keyspace/keyspace.h"

namespace kvasir {

class Rehearsal final : private SnapshotTarget, private Signals {
 public:
  // Returns nullptr if the maximum number of snapshot walks is running.
  static std::unique_ptr<Rehearsal> begin(Keyspace* ks);
  ~Rehearsal() override;
  Rehearsal(const Rehearsal&) = delete;
  Rehearsal& operator=(const Rehearsal&) = delete;

 private:
  explicit Rehearsal(Keyspace* ks);

  // SnapshotTarget
  void begin(std::span<const Size> databases) override {}
  bool entry(int db, int slot, const Entry& e) override;
  [[nodiscard]] bool may_fail() const override { return false; }
  [[nodiscard]] bool may_defer() const override { return false; }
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
