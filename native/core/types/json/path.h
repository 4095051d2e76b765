// JSONPath and legacy paths, parsed. docs/json.md has the syntax.
#pragma once

#include <forward_list>
#include <memory>
#include <string>
#include <vector>

#include "types/json/cell.h"

namespace kvasir::json {

inline constexpr size_t kMaxPathBytes = 128 * 1024;
inline constexpr size_t kMaxDescents = 20;
inline constexpr size_t kMaxFilterNesting = 64;

struct Filter;

struct Segment {
  enum class Op : uint8_t {
    kName,
    kIndex,
    kUnion,  // of names or of indexes
    kSlice,
    kWildcard,
    // A wildcard before a filter. An array passes unchanged, because the filter selects among its elements.
    kObjectWildcard,
    kDescend,
    kFilter,
  };

  Op op;
  Slice name = {};
  int64_t index = 0;  // also the start of a slice
  int64_t end = INT64_MAX;
  int64_t stride = 1;
  std::vector<Segment> choices = {};
  std::unique_ptr<Filter> filter = {};

  [[nodiscard]] bool is_definite() const { return op == Op::kName || op == Op::kIndex; }
};

struct Operand {
  enum class Origin : uint8_t { kCurrent, kRoot, kLiteral };

  Origin origin = Origin::kLiteral;
  std::vector<Segment> segments;
  Owned literal;
};

struct Filter {
  enum class Op : uint8_t {
    kOr,
    kAnd,
    kExists,
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual
  };

  Op op = Op::kExists;
  std::vector<Filter> terms;  // of kOr and kAnd
  Operand left, right;
  size_t offset = 0;  // in the path
};

class Path {
 public:
  // The text must outlive the path.
  explicit Path(Slice text);

  // Empty if the path is valid; else an error reply.
  [[nodiscard]] const std::string& error() const { return error_; }
  // Whether the path does not start with '$'.
  [[nodiscard]] bool is_legacy() const { return legacy_; }
  [[nodiscard]] bool is_root() const { return segments_.empty(); }
  // Whether the path has only names and indexes, so it matches at most one value.
  [[nodiscard]] bool is_definite() const;
  [[nodiscard]] bool is_recursive() const;
  [[nodiscard]] const std::vector<Segment>& segments() const { return segments_; }

 private:
  class Parser;

  bool legacy_;
  std::vector<Segment> segments_;
  std::forward_list<std::string> unescaped_;
  std::string error_;
};

}  // namespace kvasir::json
