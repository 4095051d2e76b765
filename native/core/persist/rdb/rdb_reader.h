// Splits an RDB into records as its bytes arrive, holding one value at a time. It runs RdbCheck on a fiber.
#pragma once

#include <utility>
#include <vector>

#include "base/memory/memory_account.h"
#include "base/threads/fiber.h"
#include "persist/rdb/rdb_check.h"

namespace kvasir {

class RdbReader final : private RdbSource::Pacer {
 public:
  // Without `payloads`, the records of keys have no data.
  explicit RdbReader(bool payloads)
      : check_(static_cast<Pacer*>(this), &records_, payloads),
        fiber_([this](Fiber&) { failed_ = check_.run() != RdbCheck::Verdict::kSound; }) {}
  ~RdbReader() override { push({}); }

  // Returns the records that these bytes complete. An empty slice ends the input. Call resume() while
  // has_more(): a few compressed bytes can hold more records than fit in memory.
  std::vector<RdbRecord> push(Slice bytes) {
    if (done()) return {};
    // Uses the default memory account, because a partly read value outlives this call and belongs to no
    // server.
    const AccountScope account(MemoryAccount::process_default());
    ended_ = bytes.empty() || !check_.source().push(bytes);
    if (ended_) check_.source().push_end();
    return resume();
  }
  [[nodiscard]] bool has_more() const { return !done() && !starving_; }
  std::vector<RdbRecord> resume() {
    const AccountScope account(MemoryAccount::process_default());
    if (!done()) fiber_.resume();
    return std::exchange(records_, {});
  }

  [[nodiscard]] bool done() const { return fiber_.done(); }
  // Empty unless the RDB is damaged.
  [[nodiscard]] std::string error() const { return failed_ ? check_.text() : ""; }
  // When done: how many of the pushed bytes lie after the RDB.
  [[nodiscard]] size_t surplus() { return check_.source().buffered(); }

 private:
  bool pause(bool starving) override {
    starving_ = starving;
    if (!ended_) fiber_.yield();
    return !ended_;
  }

  std::vector<RdbRecord> records_;
  RdbCheck check_;
  Fiber fiber_;
  bool failed_ = false, starving_ = true, ended_ = false;
};

}  // namespace kvasir
