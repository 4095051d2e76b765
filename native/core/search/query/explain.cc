// Prints a query as a tree, in the form of Redis's FT.EXPLAIN.
#include <algorithm>
#include <cstdio>

#include "search/index/stemmer.h"
#include "search/limits.h"
#include "search/query/query.h"

namespace kvasir::search {

namespace {

class Explainer {
 public:
  Explainer(const Query& query, const Schema& schema) : query_(query), schema_(schema) {}

  std::string run() {
    if (!query_.nearest) {
      print(query_.filter);
      return std::move(text_);
    }
    const VectorSearch& knn = *query_.nearest;
    const std::string what =
        "{K=" + std::to_string(knn.count) + " nearest vectors in @" + name(knn.field) + yields(knn) + "}";
    if (query_.filter.kind == Clause::Kind::kAll) {
      line("VECTOR " + what);
    } else {
      open("VECTOR {");
      print(query_.filter);
      close(" => " + what);
    }
    return std::move(text_);
  }

 private:
  static std::string decimal(double x) {
    char digits[400];
    return {digits, static_cast<size_t>(snprintf(digits, sizeof digits, "%f", x))};
  }
  static std::string yields(const VectorSearch& search) {
    return search.distance_name.empty() ? "" : ", yields distance as `" + search.distance_name + "`";
  }
  static std::string describe(const Pattern& pattern) {
    switch (pattern.kind) {
      case Pattern::Kind::kExact:
        break;
      case Pattern::Kind::kPrefix:
        return "PREFIX{" + pattern.text + "*}";
      case Pattern::Kind::kSuffix:
        return "SUFFIX{*" + pattern.text + "}";
      case Pattern::Kind::kInfix:
        return "INFIX{*" + pattern.text + "*}";
      case Pattern::Kind::kWildcard:
        return "WILDCARD{" + pattern.text + "}";
      case Pattern::Kind::kFuzzy:
        return "FUZZY{" + pattern.text + "}";
    }
    return pattern.text.empty() ? "\"\"" : pattern.text;
  }
  static std::string attributes(const Clause& clause) {
    char digits[kDoubleChars];
    std::string text;
    if (clause.weight != 1)
      text += " $weight: " + std::string(digits, format_double(digits, clause.weight)) + ";";
    if (clause.proximity.slop != Proximity::kAnySlop)
      text += " $slop: " + std::to_string(clause.proximity.slop) + ";";
    if (clause.proximity.in_order) text += " $inorder: true;";
    return text.empty() ? "" : " => {" + text + " }";
  }

  [[nodiscard]] std::string name(size_t field) const { return excerpt(schema_.fields[field].name); }
  // The text fields that the whole clause is restricted to, or nullptr.
  static const std::vector<size_t>* scope_of(const Clause& clause) {
    if (clause.kind != Clause::Kind::kAnd && clause.kind != Clause::Kind::kOr)
      return clause.scoped ? &clause.fields : nullptr;
    const std::vector<size_t>* common = nullptr;
    for (const Clause& child : clause.children) {
      const std::vector<size_t>* scope = scope_of(child);
      if (scope == nullptr || (common != nullptr && *common != *scope)) return nullptr;
      common = scope;
    }
    return common;
  }
  [[nodiscard]] std::string prefix_of(const Clause& clause) const {
    const std::vector<size_t>* scope = scope_of(clause);
    if (scope == nullptr) return "";
    std::string names;
    for (const size_t field : *scope) names += (names.empty() ? "" : "|") + name(field);
    return "@" + (names.empty() ? "NULL" : names) + ":";
  }

  void line(const std::string& content) {
    text_.append(2 * depth_, ' ').append(content).push_back('\n');
    if (text_.size() > 16 * kMaxQueryBytes) fail("The explanation is too long");
  }
  void open(const std::string& head) {
    line(head);
    depth_++;
  }
  void close(const std::string& tail) {
    depth_--;
    line("}" + tail);
  }
  void print_block(const std::string& head, const Clause& clause, const std::string& pattern_prefix = "") {
    open(head);
    for (const Pattern& pattern : clause.patterns) line(pattern_prefix + describe(pattern));
    for (const Clause& child : clause.children) print(child);
    close(attributes(clause));
  }

  void print_word(const Clause& clause, const std::string& in) {
    const Pattern& word = clause.patterns.front();
    const auto is_stemmed = [&](size_t field) { return schema_.fields[field].stemmed; };
    if (!clause.stemmed || std::ranges::none_of(clause.fields, is_stemmed))
      return line(in + describe(word) + attributes(clause));
    const std::string stem = stem_of(word.text);
    open(in + "UNION {");
    line(in + describe(word));
    line(in + "+" + stem + "(expanded)");
    if (stem != word.text) line(in + stem + "(expanded)");
    close(attributes(clause));
  }

  void print(const Clause& clause) {
    using enum Clause::Kind;
    const std::string in = prefix_of(clause);
    const NumberRange& range = clause.range;
    switch (clause.kind) {
      case kEmpty:
      case kNone:
        return line("<empty>");
      case kAll:
        return line("<WILDCARD>");
      case kWord:
        return print_word(clause, in);
      case kPhrase:
        return print_block(in + "EXACT {", clause, in);
      case kTags:
        return print_block("TAG:@" + name(clause.fields[0]) + " {", clause);
      case kKeys:
        return print_block("IDS {", clause);
      case kRange:
        return line("NUMERIC {" + decimal(range.low) + (range.low_open ? " < @" : " <= @") +
                    name(clause.fields[0]) + (range.high_open ? " < " : " <= ") + decimal(range.high) + "}");
      case kCircle:
        return line("GEO " + name(clause.fields[0]) + ":{" + decimal(clause.circle.centre.longitude) + "," +
                    decimal(clause.circle.centre.latitude) + " --> " + decimal(clause.circle.metres) + " m}");
      case kMissing:
        return line("ISMISSING{" + name(clause.fields[0]) + "}");
      case kVectorRange: {
        const VectorSearch& search = query_.vector_ranges[clause.vector_range];
        return line("VECTOR {Vectors that are within " + decimal(search.radius) + " distance radius in @" +
                    name(search.field) + yields(search) + "}");
      }
      case kAnd:
        return print_block(in + "INTERSECT {", clause);
      case kOr:
        return print_block(in + "UNION {", clause);
      case kNot:
        return print_block("NOT{", clause);
      case kOptional:
        return print_block("OPTIONAL{", clause);
    }
  }

  const Query& query_;
  const Schema& schema_;
  std::string text_;
  size_t depth_ = 0;
};

}  // namespace

std::string explain(const Query& query, const Schema& schema) { return Explainer(query, schema).run(); }

}  // namespace kvasir::search
