// JSONPath and legacy paths, parsed. docs/reference/json.md has the syntax.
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

// The grammar and the meaning of a path.
enum class Syntax : uint8_t {
  // valkey-json's. A path that it rejects or misreads follows RFC 9535, or is an error.
  kValkey,
  // valkey-json's without those corrections, for repeating what it has run, and AOFs of Kvasir 0.2.
  kPlainValkey,
  kRedis,
  // For repeating a write of Redis that kRedis does not allow: ~ is part of a name, as it was before
  // Redis 8.10,
  // and spaces after an opening quote do not count.
  kPlainRedis,
};

inline bool is_redis(Syntax syntax) { return syntax == Syntax::kRedis || syntax == Syntax::kPlainRedis; }

struct Expression;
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
    kFilter,          // valkey-json's: tests the elements of an array, or any other value itself
    kStandardFilter,  // RFC 9535's: tests the children of a container
    kExpression,      // Redis's filter: tests the children of a container
  };

  Op op;
  Slice name = {};
  int64_t index = 0;  // also the start of a slice
  int64_t end = INT64_MAX;
  int64_t stride = 1;
  std::vector<Segment> choices = {};
  std::unique_ptr<Filter> filter = {};
  std::unique_ptr<Expression> expression = {};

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
  bool parenthesized = false;
};

enum class Function : uint8_t {
  kUnknown,
  kAbs,
  kAppend,
  kAvg,
  kCeiling,
  kConcat,
  kCount,
  kFirst,
  kFloor,
  kIndex,
  kKeys,
  kLast,
  kLength,
  kMatch,
  kMax,
  kMin,
  kSearch,
  kStddev,
  kSum,
  kValue,
};

// A filter or a projection in Redis's syntax.
struct Expression {
  enum class Op : uint8_t {
    kLiteral,
    kCurrent,  // a path from @
    kRoot,     // a path from $
    kCall,
    kPlus,
    kNegate,
    kAdd,
    kSubtract,
    kMultiply,
    kDivide,
    kRemainder,
    // The rest are conditions.
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
    kMatches,
    kIn,
    kNotIn,
    kSubset,
    kAnyOf,
    kNoneOf,
    kSize,
    kEmpty,
    // The operands of the rest may be conditions too.
    kNot,
    kAnd,
    kOr,
  };

  Op op = Op::kLiteral;
  Function function = Function::kUnknown;
  size_t height = 1;  // of the tree, including the filters in `segments`
  std::vector<Expression> operands = {};
  std::vector<Segment> segments = {};
  Owned literal = {};

  [[nodiscard]] bool is_condition() const { return op >= Op::kEqual; }
  [[nodiscard]] bool is_logical() const { return op >= Op::kNot; }
};

class Path {
 public:
  // The text must outlive the path.
  explicit Path(Slice text, Syntax syntax = Syntax::kValkey);

  // Whether the text is written as a legacy path.
  static bool is_legacy(Slice text, Syntax syntax);
  // Whether the text is one of the usual spellings of the root.
  static bool is_root(Slice text, Syntax syntax) {
    return text == Slice("$") || text == Slice(".") || (text.empty() && !is_redis(syntax));
  }

  // Empty if the path is valid; else an error reply.
  [[nodiscard]] const std::string& error() const { return error_; }
  [[nodiscard]] Syntax syntax() const { return syntax_; }
  // Whether the path gives one result instead of an array of all matches.
  [[nodiscard]] bool is_legacy() const { return legacy_ && projection_ == nullptr; }
  [[nodiscard]] bool is_root() const { return segments_.empty(); }
  // Whether the path has only names and indexes, so it matches at most one value.
  [[nodiscard]] bool is_definite() const;
  [[nodiscard]] bool is_recursive() const;
  [[nodiscard]] const std::vector<Segment>& segments() const { return segments_; }
  // Set if the path computes values instead of selecting them. It has no segments then.
  [[nodiscard]] const Expression* projection() const { return projection_.get(); }
  // Whether the matches depend on the values in the document, and not only on its structure.
  [[nodiscard]] bool has_filter() const { return has_filter_; }
  // Whether a string in a path in Redis's syntax begins with a space, which Redis itself would drop.
  [[nodiscard]] bool has_leading_space() const { return has_leading_space_; }
  // Whether a path in Syntax::kValkey uses syntax that valkey-json rejects or reads differently.
  [[nodiscard]] bool extends_valkey() const { return extends_valkey_; }

 private:
  class Parser;
  class RedisParser;

  static bool is_legacy_in_redis(std::string_view text);
  void parse_as_redis(std::string_view text);

  Syntax syntax_;
  bool legacy_;
  bool has_filter_ = false, extends_valkey_ = false, has_leading_space_ = false;
  std::unique_ptr<Expression> projection_;
  std::vector<Segment> segments_;
  std::forward_list<std::string> unescaped_;
  std::string error_;
};

}  // namespace kvasir::json
