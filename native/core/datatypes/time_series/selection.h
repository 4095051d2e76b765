// The series that a query by label reads, as they were at its start. The start copies only names. A series is
// looked up when the query reaches it, or copied if a write comes first.
#pragma once

#include "datatypes/time_series/label_index.h"
#include "datatypes/time_series/replies.h"

namespace kvasir::ts {

class Selection final : public KeyReader {
 public:
  // What the query reads of a series, beside its key and labels.
  struct Needs {
    Span reach{0, -1};
    bool newest = false;  // the newest sample, instead of `reach`
    bool latest = false;
    bool is_access = true;  // for eviction and permissions
  };

  Selection(const Call& call, std::vector<Matcher> matchers, Needs needs);

  // Fails if the user may not read a series, because a result without it would look complete. A query that is
  // no access leaves such series out. False: an error was replied.
  bool check_permissions(const Call& call);

  // The number of candidates. They are numbered in order of key.
  [[nodiscard]] size_t size() const { return candidates_.size(); }
  [[nodiscard]] Slice key(size_t i) const { return key_of(candidates_[i]); }
  // Nothing if the candidate does not match. The result is valid until the next yield point, unless detached.
  std::optional<RangeInput> peek(size_t i);
  // As peek(), for the last time.
  std::optional<RangeInput> take(size_t i);

  [[nodiscard]] const Entry* source() const override { return nullptr; }
  void before_change(const Database& db, const Entry& e) override;
  bool delays_write(Slice /*key*/) override { return false; }

 private:
  struct Candidate {
    size_t offset;  // in keys_
    size_t size;
    bool is_live = true;  // it is unchanged, and may still be read
    std::unique_ptr<RangeInput> copy{};
  };

  [[nodiscard]] Slice key_of(const Candidate& c) const { return {keys_.data() + c.offset, c.size}; }
  [[nodiscard]] const Entry* find_entry(Slice key) const { return db_.find(ks_.ref(db_, key)); }
  [[nodiscard]] bool matches(const Entry* e) const;
  [[nodiscard]] RangeInput read(const Entry& e) const;
  void preserve(const Entry& e);

  Keyspace& ks_;
  Database& db_;
  const std::vector<Matcher> matchers_;
  const Needs needs_;
  const int64_t expired_before_ms_;
  const bool touches_;
  Text keys_;
  Vector<Candidate> candidates_;
};

}  // namespace kvasir::ts
