#include "types/json/path.h"

#include <algorithm>
#include <array>

#include "types/json/builder.h"
#include "types/json/parser.h"

namespace kvasir::json {

class Path::Parser {
 public:
  Parser(Slice text, Path* path)
      : begin_(text.data),
        at_(text.data),
        end_(text.end()),
        path_(*path),
        corrects_(path->syntax_ == Syntax::kValkey) {}

  void run() {
    if (!take('$') && peek() == '.' && peek(1) != '.' && peek(1) != '*') at_++;
    if (at_ < end_) path_.segments_.reserve(4);
    if (segments(&path_.segments_, true) && at_ < end_) fail();
  }

 private:
  using Op = Segment::Op;

  [[nodiscard]] char peek(ptrdiff_t ahead = 0) const { return end_ - at_ > ahead ? at_[ahead] : '\0'; }
  [[nodiscard]] bool at_quote() const { return peek() == '"' || peek() == '\''; }
  [[nodiscard]] bool at_digit() const { return peek() >= '0' && peek() <= '9'; }
  [[nodiscard]] bool at_name() const {
    static constexpr auto kEndsName = [] {
      std::array<bool, 256> ends{};
      for (const char c : std::string_view(".[]()<>=!'\" |&")) ends[static_cast<uint8_t>(c)] = true;
      return ends;
    }();
    return at_ < end_ && !kEndsName[static_cast<uint8_t>(*at_)] && !at_other_space() &&
           !(*at_ == ',' && in_standard_filter_);
  }
  // valkey-json takes these for part of a name.
  [[nodiscard]] bool at_other_space() const {
    return (peek() == '\t' || peek() == '\n' || peek() == '\r') && corrects_;
  }
  bool take(char c) {
    if (peek() != c) return false;
    at_++;
    return true;
  }
  void skip_spaces() {
    for (; peek() == ' ' || at_other_space(); at_++) path_.extends_valkey_ |= peek() != ' ';
  }
  // Skips spaces on both sides.
  bool token(std::string_view text) {
    skip_spaces();
    if (!std::string_view(at_, end_).starts_with(text)) return false;
    at_ += text.size();
    skip_spaces();
    return true;
  }
  bool fail(const char* message = "SYNTAXERR Invalid JSON path") {
    path_.error_ = std::string(message) + " at offset " + std::to_string(at_ - begin_);
    return false;
  }

  // Reads segments while there are any. At the top level a name needs no dot before it.
  bool segments(std::vector<Segment>* out, bool top_level) {
    for (bool after_bracket = false;;) {
      if (take('.')) {
        if (take('.')) {
          if (++descents_ > kMaxDescents) return fail("LIMIT The path has too many recursive descents");
          if (peek() == '.') return fail("SYNTAXERR Invalid dot sequence");
          out->push_back({Op::kDescend});
          if (at_ == end_) return true;
        }
        if (peek() != '[' && !at_name()) return fail("SYNTAXERR Invalid object member name");
      } else if (peek() != '[' && !(top_level && at_name())) {
        return true;
      }
      const bool after_wildcard = !out->empty() && out->back().op == Op::kWildcard;
      const bool bracketed_wildcard = after_wildcard && after_bracket;
      after_bracket = peek() == '[';
      Segment segment{Op::kName};
      if (!(after_bracket ? bracket(&segment) : dotted(&segment))) return false;
      if (segment.op == Op::kFilter && bracketed_wildcard) {
        out->pop_back();
      } else if (segment.op == Op::kFilter && after_wildcard) {
        out->back().op = Op::kObjectWildcard;
      }
      out->push_back(std::move(segment));
    }
  }

  bool dotted(Segment* segment) {
    if (take('*')) {
      segment->op = Op::kWildcard;
      return true;
    }
    const char* const first = at_;
    while (at_name()) at_++;
    segment->name = {first, static_cast<size_t>(at_ - first)};
    return true;
  }

  bool bracket(Segment* segment) {
    token("[");
    if (token("*")) {
      segment->op = Op::kWildcard;
    } else if (token("?")) {
      if (!filter(segment)) return false;
    } else if (!(at_quote() ? names(segment) : indexes(segment))) {
      return false;
    }
    return token("]") || fail();
  }

  // valkey-json knows only a filter that is one pair of parentheses. Any other follows RFC 9535.
  bool filter(Segment* segment) {
    path_.has_filter_ = true;
    segment->filter = std::make_unique<Filter>();
    const bool parenthesized = peek() == '(';
    const bool outer =
        std::exchange(in_standard_filter_, corrects_ && (in_standard_filter_ || !parenthesized));
    if (!nested_filter(segment->filter.get())) return false;
    const bool standard = in_standard_filter_ || (corrects_ && !segment->filter->parenthesized);
    in_standard_filter_ = outer;
    segment->op = standard ? Op::kStandardFilter : Op::kFilter;
    path_.extends_valkey_ |= standard;
    return !standard || compares_single_values(*segment->filter) ||
           fail("SYNTAXERR A path that can match several values cannot be compared");
  }

  static bool compares_single_values(const Filter& f) {
    const auto single = [](const Operand& o) {
      return std::ranges::all_of(o.segments, &Segment::is_definite);
    };
    return std::ranges::all_of(f.terms, compares_single_values) &&
           (f.op == Filter::Op::kExists || (single(f.left) && single(f.right)));
  }

  // Turns the segment into a union if a comma follows.
  template <class ReadChoice>
  bool more_choices(Segment* segment, const ReadChoice& read) {
    if (!token(",")) return true;
    Segment all{Op::kUnion};
    all.choices.push_back(std::move(*segment));
    do {
      all.choices.push_back({all.choices[0].op});
      if (!read(&all.choices.back())) return false;
    } while (token(","));
    *segment = std::move(all);
    return true;
  }

  bool names(Segment* segment) {
    const auto read = [this](Segment* choice) { return quoted(&choice->name); };
    return read(segment) && more_choices(segment, read);
  }

  bool indexes(Segment* segment) {
    const auto read = [this](Segment* choice) { return integer(&choice->index); };
    segment->op = Op::kIndex;
    const bool has_start = peek() != ':';
    if (has_start && !read(segment)) return false;
    if (!token(":")) return more_choices(segment, read);
    segment->op = Op::kSlice;
    const bool has_end = peek() != ':' && peek() != ']';
    if (has_end && !integer(&segment->end)) return false;
    if (token(":") && peek() != ']' && !integer(&segment->stride)) return false;
    // valkey-json gives a backward slice the bounds of a forward one, so it never reaches the first element.
    if (segment->stride < 0 && corrects_) {
      if (!has_start) segment->index = INT64_MAX;
      if (!has_end) segment->end = INT64_MIN;
      path_.extends_valkey_ |= !has_start || segment->end < 0 || segment->stride < -1;
    }
    return segment->stride != 0 || fail("SYNTAXERR Step in the slice cannot be zero");
  }

  // Reads an integer. Its magnitude is capped at 2^53, far beyond the length of any array.
  bool integer(int64_t* out) {
    const bool negative = !take('+') && take('-');
    if (!at_digit()) return fail("SYNTAXERR Array index is not a number");
    int64_t n = 0;
    while (at_digit()) n = std::min(n * 10 + (*at_++ - '0'), int64_t{1} << 53);
    *out = negative ? -n : n;
    return true;
  }

  // As in valkey-json, single-quoted strings have fewer escape sequences than double-quoted ones. In them,
  // any other backslash stands for itself.
  bool quoted(Slice* out) {
    if (!at_quote()) return fail();
    const char quote = *at_++;
    std::string& text = path_.unescaped_.emplace_front();
    while (!take(quote)) {
      if (at_ == end_) return fail("SYNTAXERR Unterminated string in the path");
      if (*at_ == '\\' && peek(1) == '\'') {
        text += '\'';
        at_ += 2;
      } else if (*at_ != '\\' ||
                 (quote == '\'' && std::string_view("\\bfnrt").find(peek(1)) == std::string_view::npos)) {
        text += *at_++;
      } else if (!decode_escape(&at_, end_, &text)) {
        return fail("SYNTAXERR Invalid escape sequence in the path");
      }
    }
    *out = text;
    return true;
  }

  bool nested_filter(Filter* out) {
    if (++nesting_ > kMaxFilterNesting) return fail("LIMIT Filters are nested too deeply");
    const bool valid = junction(out, Filter::Op::kOr);
    nesting_--;
    return valid;
  }

  bool junction(Filter* out, Filter::Op op) {
    const bool is_or = op == Filter::Op::kOr;
    out->op = op;
    do {
      Filter* const term = &out->terms.emplace_back();
      if (!(is_or ? junction(term, Filter::Op::kAnd) : condition(term))) return false;
    } while (token(is_or ? "||" : "&&"));
    if (out->terms.size() == 1) {
      std::vector<Filter> only = std::move(out->terms);
      *out = std::move(only[0]);
    }
    return true;
  }

  bool condition(Filter* out) {
    static constexpr std::pair<std::string_view, Filter::Op> kComparisons[] = {
        {"==", Filter::Op::kEqual},          {"!=", Filter::Op::kNotEqual}, {"<=", Filter::Op::kLessOrEqual},
        {">=", Filter::Op::kGreaterOrEqual}, {"<", Filter::Op::kLess},      {">", Filter::Op::kGreater},
    };
    if (token("(")) {
      const bool valid = nested_filter(out) && (token(")") || fail());
      out->parenthesized = true;
      return valid;
    }
    out->offset = static_cast<size_t>(at_ - begin_);
    if (!operand(&out->left)) return false;
    for (const auto& [text, op] : kComparisons) {
      if (!token(text)) continue;
      out->op = op;
      return operand(&out->right);
    }
    return out->left.origin != Operand::Origin::kLiteral || fail();
  }

  bool operand(Operand* out) {
    if (peek() == '@' || peek() == '$') {
      out->origin = *at_++ == '@' ? Operand::Origin::kCurrent : Operand::Origin::kRoot;
      if (!segments(&out->segments, false)) return false;
      const auto definite = std::ranges::count_if(out->segments, &Segment::is_definite);
      path_.extends_valkey_ |= out->origin == Operand::Origin::kCurrent && definite > 1;
      return true;
    }
    return literal(&out->literal);
  }

  // Not inlined, so that its buffers do not enlarge the stack frames of the recursive parser.
  [[gnu::noinline]] bool literal(Owned* out) {
    if (Slice text; at_quote()) {
      if (!quoted(&text)) return false;
      Builder builder;
      builder.string(text);
      *out = builder.finish();
      return true;
    }
    const char* const first = at_;
    while (at_name() || peek() == '.') at_++;
    Parsed parsed = parse_text({first, static_cast<size_t>(at_ - first)}, 0);
    *out = std::move(parsed.value);
    if (parsed.status == Parsed::Status::kOk) return true;
    at_ = first;
    return fail("SYNTAXERR Invalid value in the filter");
  }

  const char* const begin_;
  const char* at_;
  const char* const end_;
  Path& path_;
  const bool corrects_;
  bool in_standard_filter_ = false;
  size_t descents_ = 0;
  size_t nesting_ = 0;
};

Path::Path(Slice text, Syntax syntax) : syntax_(syntax), legacy_(text.empty() || text[0] != '$') {
  if (text.size > kMaxPathBytes) {
    error_ = "LIMIT Query string size limit is exceeded";
  } else if (is_redis(syntax)) {
    parse_as_redis(text.view());
  } else {
    Parser(text, this).run();
  }
}

bool Path::is_legacy(Slice text, Syntax syntax) {
  return is_redis(syntax) ? is_legacy_in_redis(text.view()) : !text.view().starts_with('$');
}

bool Path::is_definite() const { return std::ranges::all_of(segments_, &Segment::is_definite); }

bool Path::is_recursive() const {
  return std::ranges::count(segments_, Segment::Op::kDescend, &Segment::op) > 0;
}

}  // namespace kvasir::json
