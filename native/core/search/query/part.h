// The encoding of a part: one shard's share of the answer to a query. Each query command defines the order
// of its items. Numbers and strings are those of persist/rdb/search_record.h.
#pragma once

#include <span>
#include <string>

#include "persist/rdb/search_record.h"
#include "search/query/value.h"
#include "search/work.h"

namespace kvasir::search {

class PartWriter {
 public:
  explicit PartWriter(Work& work) : work_(work) {}

  [[nodiscard]] Slice bytes() const { return bytes_; }

  void number(uint64_t n) { put_number(n, &bytes_); }
  void real(double x);
  void string(Slice text);
  void value(const Value& value);

 private:
  Work& work_;
  std::string bytes_;
};

// Every method throws Error if the part is damaged. Texts refer to the part's bytes.
class PartReader {
 public:
  PartReader(Slice part, Work& work) : in_(part), work_(work) {}

  [[nodiscard]] bool done() const { return in_.done(); }

  uint64_t number(uint64_t most = INT64_MAX);
  double real();
  Slice string();
  // The items of lists go into `arena`.
  Value value(Arena& arena) { return nested_value(arena, 0); }
  std::span<const Value> list(Arena& arena);
  // Fails unless the condition, which a valid part meets, is true.
  static void require(bool condition);

 private:
  Value nested_value(Arena& arena, unsigned depth);

  RecordReader in_;
  Work& work_;
};

using Parts = std::span<const Slice>;

}  // namespace kvasir::search
