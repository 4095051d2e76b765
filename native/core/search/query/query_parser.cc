// The dialects differ mainly in what binds more tightly. Dialects 3 and 4 have the grammar of dialect 2.
//
//   dialect 1   group = union { union }
//               union = term { "|" term }
//               term = ( "-" | "~" ) group | atom
//
//   dialect 2   group = sequence { "|" sequence }
//               sequence = term { term }
//               term = ( "-" | "~" ) term | atom
//
// In dialect 1 a run of plain words is one atom, and a text field's name applies to a whole union.
#include <algorithm>
#include <cmath>

#include "search/query/query.h"
#include "search/query/query_scanner.h"

namespace kvasir::search {

namespace {

using ClauseKind = Clause::Kind;

// The other bytes outside words separate words, as blanks do.
constexpr std::string_view kQuerySigns = "\"$%()*-:;@[]{|}~";

double query_number(Slice text, const char* what) {
  double x = 0;
  if (!parse_double(text, &x)) fail(std::string("Bad ") + what + ": " + excerpt(text));
  return x;
}

double nonnegative_number(Slice text, const char* what) {
  const double x = query_number(text, what);
  if (x < 0) fail(std::string("Bad ") + what + ": " + excerpt(text));
  return x;
}

size_t query_count(Slice text, const char* what, size_t least, size_t most) {
  int64_t n = 0;
  if (!parse_i64(text, &n) || n < 0 || static_cast<size_t>(n) < least || static_cast<size_t>(n) > most)
    fail(std::string("Bad ") + what + ": expected " + std::to_string(least) + " to " + std::to_string(most));
  return static_cast<size_t>(n);
}

std::string without_escapes(Slice text) {
  std::string plain;
  for (size_t i = 0; i < text.size; i++) {
    if (text[i] == '\\' && i + 1 < text.size) i++;
    plain.push_back(text[i]);
  }
  return plain;
}

Pattern::Kind kind_by_stars(bool before, bool after) {
  using enum Pattern::Kind;
  return before ? (after ? kInfix : kSuffix) : after ? kPrefix : kExact;
}

// Drops the clauses of stop words.
Clause combine(ClauseKind kind, std::vector<Clause> parts) {
  std::erase_if(parts, [](const Clause& part) { return part.kind == ClauseKind::kEmpty; });
  if (parts.size() <= 1) return parts.empty() ? Clause() : std::move(parts.front());
  Clause all(kind);
  all.children = std::move(parts);
  return all;
}

Clause wrap(ClauseKind kind, Clause inner) {
  if (inner.kind == ClauseKind::kEmpty) return inner;
  Clause outer(kind);
  outer.children.push_back(std::move(inner));
  return outer;
}

class QueryParser {
 public:
  QueryParser(Slice text, const Schema& schema, const QueryOptions& options)
      : in_(text, options), schema_(schema), options_(options), first_dialect_(options.dialect == 1) {
    for (size_t i = 0; i < schema.fields.size(); i++) {
      const Field& field = schema.fields[i];
      const bool listed = !options.in_fields || std::ranges::count(*options.in_fields, i) > 0;
      if (field.type == FieldType::kText && field.indexed && listed) scope_.fields.push_back(i);
    }
    searchable_ = scope_.fields;
  }

  Query parse() {
    query_.scorer = options_.scorer;
    query_.returns_all_matches = options_.dialect >= 3 && schema_.is_json();
    skip_separators();
    if (!in_.done()) query_.filter = group();
    if (in_.sees_arrow('[')) query_.nearest = nearest();
    skip_separators();
    if (!in_.done()) in_.fail_syntax();
    if (query_.filter.kind == ClauseKind::kEmpty) query_.filter.kind = ClauseKind::kNone;
    const std::vector<const VectorSearch*> reported = query_.reported();
    for (auto it = reported.begin(); it != reported.end(); ++it) {
      const std::string& name = (*it)->distance_name;
      if (schema_.find(name) != kNoField) fail("Property `" + excerpt(name) + "` already exists in schema");
      if (std::any_of(reported.begin(), it, [&](const VectorSearch* s) { return s->distance_name == name; }))
        fail("Property `" + excerpt(name) + "` specified more than once");
    }
    return std::move(query_);
  }

 private:
  // The text fields that words are looked for in.
  struct Scope {
    std::vector<size_t> fields;
    bool named = false;
  };
  struct FieldName {
    std::string name;
    size_t offset;
  };
  static constexpr size_t kMaxVectorRanges = 16;

  [[nodiscard]] bool sees_quotation() const {
    return in_.peek() == '"' || (!first_dialect_ && in_.peek() == '\'' && in_.sees_quoted());
  }
  [[nodiscard]] bool sees_wildcard() const { return !first_dialect_ && in_.sees("w'"); }
  [[nodiscard]] bool sees_plain_word() const { return in_.sees_word() || in_.peek() == '$'; }

  void skip_separators() {
    while (!in_.done() && !in_.sees_word() && kQuerySigns.find(in_.peek()) == std::string_view::npos &&
           !in_.sees("=>") && !sees_quotation()) {
      in_.take();
    }
  }
  bool sees_term() {
    skip_separators();
    return !in_.done() && in_.peek() != ')' && in_.peek() != '|' && !in_.sees("=>");
  }
  bool accept_bar() {
    skip_separators();
    return in_.accept("|");
  }

  Clause conjunction(std::vector<Clause> parts) const {
    const bool several = std::ranges::count(parts, ClauseKind::kEmpty, &Clause::kind) + 1 < std::ssize(parts);
    Clause all = combine(ClauseKind::kAnd, std::move(parts));
    if (several) all.proximity = options_.proximity;
    return all;
  }
  Clause group() { return first_dialect_ ? sequence() : alternatives(); }
  Clause alternatives() {
    std::vector<Clause> parts;
    do {
      parts.push_back(first_dialect_ ? term() : sequence());
    } while (accept_bar());
    return combine(ClauseKind::kOr, std::move(parts));
  }
  Clause sequence() {
    std::vector<Clause> parts;
    do {
      parts.push_back(first_dialect_ ? alternatives() : term());
    } while (sees_term());
    return conjunction(std::move(parts));
  }

  void count_clause() {
    if (++clauses_ > kMaxQueryClauses)
      fail("A query is limited to " + std::to_string(kMaxQueryClauses) + " clauses");
  }
  Clause term() {
    if (!sees_term()) in_.fail_syntax();
    if (++depth_ > kMaxQueryDepth)
      fail("A query is limited to " + std::to_string(kMaxQueryDepth) + " levels");
    count_clause();
    const bool negated = in_.accept("-");
    const bool prefixed = negated || in_.accept("~");
    Clause clause = !prefixed ? atom()
                              : wrap(negated ? ClauseKind::kNot : ClauseKind::kOptional,
                                     first_dialect_ ? sequence() : term());
    for (skip_separators(); in_.sees_arrow('{'); skip_separators()) {
      const bool is_range = clause.kind == ClauseKind::kVectorRange;
      attributes(&clause, is_range ? &query_.vector_ranges[clause.vector_range] : nullptr);
    }
    depth_--;
    return clause;
  }

  Clause atom() {
    if (in_.accept("(")) {
      Clause inner = group();
      in_.expect(")");
      return inner;
    }
    if (in_.peek() == '@') return field_clause();
    if (in_.peek() == '*' && !in_.sees_word(1) && in_.peek(1) != '$') {
      in_.take();
      return Clause(ClauseKind::kAll);
    }
    if (!first_dialect_ && in_.sees("ismissing(")) return missing();
    if (sees_quotation()) return phrase();
    if (!first_dialect_ || !sees_plain_word()) return word();
    std::vector<Clause> words;
    do {
      count_clause();
      words.push_back(word());
    } while (sees_term() && sees_plain_word());
    return conjunction(std::move(words));
  }

  // --- text ---

  [[nodiscard]] Clause text_clause(ClauseKind kind) const {
    Clause clause(kind);
    clause.fields = scope_.fields;
    clause.scoped = scope_.named;
    return clause;
  }
  [[nodiscard]] bool is_dropped(const std::string& word) const {
    return !options_.keep_stop_words && schema_.stop_words.find(word) != StopWords::kNone;
  }
  static Pattern limited(Pattern pattern) {
    if (pattern.kind != Pattern::Kind::kExact && pattern.kind != Pattern::Kind::kPrefix &&
        pattern.text.size() > kMaxPatternBytes) {
      fail("A pattern is limited to " + std::to_string(kMaxPatternBytes) + " bytes");
    }
    return pattern;
  }
  void require_index_empty(const std::vector<size_t>& fields) const {
    if (std::ranges::none_of(fields, [&](size_t i) { return schema_.fields[i].index_empty; }))
      fail("Use `INDEXEMPTY` in field creation in order to index and query for empty strings");
  }

  Pattern wildcard() {
    in_.take();
    if (in_.peek(1) != '$') return {Pattern::Kind::kWildcard, in_.quoted().str()};
    in_.take();
    Pattern pattern{Pattern::Kind::kWildcard, in_.text_parameter()};
    in_.expect("'");
    return pattern;
  }
  Pattern word_pattern() {
    if (sees_wildcard()) return wildcard();
    Pattern pattern;
    while (in_.peek() == '%' && pattern.distance < 3) {
      in_.take();
      pattern.distance++;
    }
    const bool star_before = pattern.distance == 0 && in_.accept("*");
    pattern.text = in_.word_or_parameter();
    for (unsigned i = 0; i < pattern.distance; i++) in_.expect("%");
    const bool star_after = pattern.distance == 0 && in_.peek() == '*' && in_.accept("*");
    pattern.kind = pattern.distance > 0 ? Pattern::Kind::kFuzzy : kind_by_stars(star_before, star_after);
    return pattern;
  }
  // Punctuation beyond ASCII splits what the scanner has taken for one word, as it does in documents.
  Clause word() {
    using enum Pattern::Kind;
    const Pattern whole = limited(word_pattern());
    if (whole.kind == kWildcard || whole.text.empty())
      return word_clause({whole.kind, normal_form(whole.text), whole.distance});
    std::vector<Clause> parts;
    for (Words words(whole.text, Words::Ascii::kKept); words.next();) {
      if (!parts.empty()) count_clause();
      const bool star_before = words.begin_offset() == 0 && (whole.kind == kSuffix || whole.kind == kInfix);
      const bool star_after =
          words.end_offset() == whole.text.size() && (whole.kind == kPrefix || whole.kind == kInfix);
      const Pattern::Kind kind = whole.kind == kFuzzy ? kFuzzy : kind_by_stars(star_before, star_after);
      parts.push_back(word_clause({kind, words.word(), whole.distance}));
    }
    return conjunction(std::move(parts));
  }

  [[nodiscard]] Clause word_clause(Pattern pattern) const {
    const bool exact = pattern.kind == Pattern::Kind::kExact;
    if (exact && is_dropped(pattern.text)) return Clause();
    if (exact && pattern.text.empty()) require_index_empty(scope_.fields);
    Clause clause = text_clause(ClauseKind::kWord);
    clause.stemmed = exact && !options_.verbatim;
    clause.patterns.push_back(std::move(pattern));
    return clause;
  }
  Clause phrase() {
    const Slice text = in_.quoted();
    Clause clause = text_clause(ClauseKind::kPhrase);
    for (Words words(text); words.next(); count_clause()) clause.patterns.push_back({.text = words.word()});
    if (text.empty()) {
      require_index_empty(scope_.fields);
      clause.patterns.emplace_back();
    }
    if (std::ranges::all_of(clause.patterns, [&](const Pattern& p) { return is_dropped(p.text); }))
      return Clause();
    if (clause.patterns.size() > 1) return clause;
    clause.kind = ClauseKind::kWord;
    const bool star_after = in_.peek() == '*' && in_.accept("*");
    clause.patterns.front().kind = kind_by_stars(false, star_after);
    return clause;
  }

  // --- fields ---

  FieldName field_name() {
    in_.skip_blanks();
    const size_t offset = in_.offset();
    in_.expect("@");
    // LangChain does not escape the dots of its names, such as metadata.year.
    std::string name = in_.word();
    while (in_.peek() == '.' && in_.sees_word(1)) {
      name.push_back(in_.take());
      name += in_.word();
    }
    return {std::move(name), offset};
  }
  // A field with NOINDEX gives kNoField, and so no results. In dialect 1, so does an unknown or unsuitable
  // one.
  [[nodiscard]] size_t resolve(const FieldName& field, std::optional<FieldType> type) const {
    const size_t i = schema_.find(field.name);
    const std::string problem = i == kNoField ? "Unknown field"
                                : type && schema_.fields[i].type != *type
                                    ? std::string("Expected a ") + name_of(*type) + " field"
                                    : "";
    if (problem.empty()) return schema_.fields[i].indexed || !type ? i : kNoField;
    if (!first_dialect_) QueryScanner::fail_at(problem, field.offset, field.name);
    return kNoField;
  }
  static Clause on_field(size_t field, Clause clause) {
    if (field == kNoField) return Clause(ClauseKind::kNone);
    clause.fields = {field};
    return clause;
  }

  Clause field_clause() {
    std::vector<FieldName> names{field_name()};
    while (in_.peek() == '|' && in_.sees_word(1) && names.size() < kMaxFields) {
      in_.take();
      names.push_back({in_.word(), names.front().offset});
    }
    if (!in_.accept(":")) {
      if (first_dialect_ || names.size() > 1) in_.fail_syntax();
      return comparison(names.front());
    }
    if (names.size() == 1 && in_.accept("{")) return tags(resolve(names.front(), FieldType::kTag));
    if (names.size() == 1 && in_.accept("[")) return bracket(names.front());
    Scope inner{{}, true};
    for (const FieldName& name : names) {
      const size_t i = resolve(name, FieldType::kText);
      if (std::ranges::binary_search(searchable_, i) && std::ranges::count(inner.fields, i) == 0)
        inner.fields.push_back(i);
    }
    Scope outer = std::exchange(scope_, std::move(inner));
    Clause clause = first_dialect_ ? alternatives() : term();
    scope_ = std::move(outer);
    return clause;
  }

  Clause missing() {
    in_.expect("ismissing(");
    const size_t field = resolve(field_name(), std::nullopt);
    in_.expect(")");
    if (!schema_.fields[field].index_missing) {
      fail("'ismissing' requires field '" + excerpt(schema_.fields[field].name) +
           "' to be defined with 'INDEXMISSING'");
    }
    return on_field(field, Clause(ClauseKind::kMissing));
  }

  Clause comparison(const FieldName& name) {
    const bool unequal = in_.accept("!=");
    const bool equal = unequal || in_.accept("==");
    const bool above = !equal && in_.accept(">");
    if (!equal && !above) in_.expect("<");
    const bool open = !equal && !in_.accept("=");
    const double x = query_number(in_.value(), "number");
    Clause clause(ClauseKind::kRange);
    if (equal || above) clause.range.low = x;
    if (!above) clause.range.high = x;
    (above ? clause.range.low_open : clause.range.high_open) = open;
    clause = on_field(resolve(name, FieldType::kNumeric), std::move(clause));
    return unequal ? wrap(ClauseKind::kNot, std::move(clause)) : clause;
  }

  Clause bracket(const FieldName& name) {
    if (!first_dialect_ && in_.accept_keyword("VECTOR_RANGE")) return vector_range(name);
    for (const char* relation : {"WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"}) {
      if (in_.accept_keyword(relation)) fail_unsupported("GEOSHAPE");
    }
    std::vector<std::string> values;
    do {
      values.push_back(in_.value());
      in_.accept(",");
    } while (values.size() < 4 && !in_.sees("]"));
    if (values.size() == 3 || (values.size() == 1 && (first_dialect_ || values[0].starts_with('('))))
      in_.fail_syntax();
    in_.expect("]");
    const bool is_circle = values.size() == 4;
    Clause clause(is_circle ? ClauseKind::kCircle : ClauseKind::kRange);
    if (is_circle) {
      clause.circle = parse_circle(values[0], values[1], values[2], values[3]);
    } else {
      clause.range = parse_range(values.front(), values.back());
    }
    return on_field(resolve(name, is_circle ? FieldType::kGeo : FieldType::kNumeric), std::move(clause));
  }

  // --- tags ---

  Clause tags(size_t field) {
    Clause clause(ClauseKind::kTags);
    do {
      Pattern pattern = limited(tag());
      if (field == kNoField) continue;
      if (pattern.kind == Pattern::Kind::kExact) pattern.text = trim(pattern.text).str();
      if (pattern.kind == Pattern::Kind::kExact && pattern.text.empty()) require_index_empty({field});
      if (!schema_.fields[field].case_sensitive) pattern.text = lowercase(pattern.text);
      clause.patterns.push_back(std::move(pattern));
    } while (in_.accept("|"));
    in_.expect("}");
    return on_field(field, std::move(clause));
  }
  // Whether at most a star is left of the tag.
  [[nodiscard]] bool sees_tag_end(size_t ahead) const {
    while (is_blank(in_.peek(ahead))) ahead++;
    if (in_.peek(ahead) == '*') ahead++;
    while (is_blank(in_.peek(ahead))) ahead++;
    return in_.peek(ahead) == '|' || in_.peek(ahead) == '}';
  }
  [[nodiscard]] bool sees_quoted_tag(size_t ahead) const {
    return sees_tag_end(ahead + in_.quoted_size(ahead));
  }
  [[nodiscard]] bool sees_parameter_tag() const {
    if (in_.peek() != '$') return false;
    size_t end = 1;
    while (in_.sees_word(end)) end += in_.peek(end) == '\\' ? 2 : 1;
    return end > 1 && sees_tag_end(end);
  }
  // Clients of valkey-search escape no punctuation, so quotes and `$` count only if they make the whole tag.
  Pattern tag() {
    in_.skip_blanks();
    if (sees_wildcard() && sees_quoted_tag(1)) return wildcard();
    const bool star_before = in_.accept("*");
    Pattern pattern;
    pattern.text = sees_quotation() && sees_quoted_tag(0) ? without_escapes(in_.quoted())
                   : sees_parameter_tag()                 ? in_.text_parameter()
                                                          : bare_tag();
    pattern.kind = kind_by_stars(star_before, in_.accept("*"));
    return pattern;
  }
  // A run of blanks between its words stands for one space. A `{` shows that a `}` was forgotten.
  std::string bare_tag() {
    std::string text;
    while (!in_.done() && in_.peek() != '{' && (is_blank(in_.peek()) || !sees_tag_end(0))) {
      if (in_.sees_word()) {
        text += in_.word();
      } else if (is_blank(in_.peek())) {
        in_.skip_blanks();
        text.push_back(' ');
      } else {
        text.push_back(in_.take());
      }
    }
    if (text.empty()) in_.fail_syntax();
    return text;
  }

  // --- vectors ---

  VectorSearch vector_search(const FieldName& name) {
    const size_t field = resolve(name, FieldType::kVector);
    return make_vector_search(schema_, field, in_.parameter());
  }

  Clause vector_range(const FieldName& name) {
    if (query_.vector_ranges.size() == kMaxVectorRanges)
      fail("A query is limited to " + std::to_string(kMaxVectorRanges) + " vector ranges");
    const double radius = nonnegative_number(in_.value(), "radius");
    Clause clause(ClauseKind::kVectorRange);
    clause.vector_range = query_.vector_ranges.size();
    query_.vector_ranges.emplace_back(vector_search(name)).radius = radius;
    in_.expect("]");
    return clause;
  }
  VectorSearch nearest() {
    if (first_dialect_) QueryScanner::fail_at("Syntax error", in_.offset(), ">[");
    in_.expect("=>");
    in_.expect("[");
    if (!in_.accept_keyword("KNN")) in_.fail_syntax();
    const size_t count = query_count(in_.value(), "K", 0, kMaxResults);
    const FieldName name = field_name();
    VectorSearch search = vector_search(name);
    search.count = count;
    search.distance_name = "__" + name.name + "_score";
    while (!in_.accept("]")) {
      const std::string option = lowercase(in_.word());
      set_vector_attribute(option == "as" ? "yield_distance_as" : option, in_.value(), &search);
    }
    in_.skip_blanks();
    if (in_.sees_arrow('{')) attributes(nullptr, &search);
    return search;
  }

  // --- attributes ---

  void attributes(Clause* clause, VectorSearch* search) {
    in_.expect("=>");
    in_.expect("{");
    while (!in_.accept("}")) {
      in_.expect("$");
      const std::string name = lowercase(in_.word());
      in_.expect(":");
      const std::string value = in_.value();
      if (clause == nullptr || !set_clause_attribute(name, value, clause))
        set_vector_attribute(name, value, search);
      if (!in_.accept(";") && !in_.sees("}")) in_.fail_syntax();
    }
  }
  static bool set_clause_attribute(const std::string& name, const std::string& value, Clause* clause) {
    if (name == "weight") {
      clause->weight = nonnegative_number(value, "weight");
      if (clause->weight > std::numeric_limits<float>::max()) fail("Bad weight: " + excerpt(value));
    } else if (name == "slop") {
      clause->proximity.slop = value == "-1" ? Proximity::kAnySlop : query_count(value, "slop", 0, INT32_MAX);
    } else if (name == "inorder") {
      clause->proximity.in_order = equals_nocase(value, "true") || value == "1";
      if (!clause->proximity.in_order && !equals_nocase(value, "false") && value != "0")
        fail("Bad inorder: " + excerpt(value));
    } else {
      return name == "phonetic" && (equals_nocase(value, "false") || value == "0");
    }
    if (name != "weight" && clause->kind == ClauseKind::kPhrase)
      fail_unsupported("$" + name + " on a phrase");
    return true;
  }
  QueryScanner in_;
  const Schema& schema_;
  const QueryOptions& options_;
  const bool first_dialect_;
  std::vector<size_t> searchable_;  // text fields
  Scope scope_;
  Query query_;
  size_t depth_ = 0, clauses_ = 0;
};

}  // namespace

Query parse_query(Slice text, const Schema& schema, const QueryOptions& options) {
  return QueryParser(text, schema, options).parse();
}

VectorSearch make_vector_search(const Schema& schema, size_t field, Slice blob) {
  VectorSearch search;
  search.field = field;
  const VectorOptions& options = schema.fields[search.field].vector;
  search.effort = options.ef_runtime;
  search.epsilon = options.epsilon;
  const vec::Space space = options.space();
  if (blob.size != space.component_bytes()) {
    fail("Error parsing vector similarity query: query vector blob size (" + std::to_string(blob.size) +
         ") does not match index's expected size (" + std::to_string(space.component_bytes()) + ").");
  }
  search.vector.resize(space.stored_bytes());
  if (!space.from_bytes(blob, search.vector.data()))
    fail("Error parsing vector similarity query: a component of the query vector is not finite");
  return search;
}
void set_vector_attribute(const std::string& name, const std::string& value, VectorSearch* search) {
  if (search == nullptr) fail_unsupported("The attribute `" + excerpt(name) + "` on this clause");
  if (name == "yield_distance_as") {
    search->distance_name = value;
  } else if (name == "ef_runtime") {
    search->effort = query_count(value, "EF_RUNTIME", 1, kMaxEffort);
  } else if (name == "epsilon") {
    search->epsilon = nonnegative_number(value, "EPSILON");
  } else if (name == "hybrid_policy" && equals_nocase(value, "ADHOC_BF")) {
    search->exact = true;
  } else if (name == "hybrid_policy" && equals_nocase(value, "BATCHES")) {
    search->exact = false;
  } else if (name == "batch_size") {
    // This and the next trade recall for time in Redis. Here a filter or a cluster costs no recall.
    query_count(value, "BATCH_SIZE", 1, INT64_MAX);
  } else if (name == "shard_k_ratio") {
    if (const double ratio = query_number(value, "SHARD_K_RATIO"); ratio <= 0 || ratio > 1)
      fail("Bad SHARD_K_RATIO: " + excerpt(value));
  } else {
    fail_unsupported("The attribute `" + excerpt(name) + " " + excerpt(value) + "`");
  }
}

NumberRange parse_range(Slice low, Slice high) {
  NumberRange range;
  range.low_open = low.view().starts_with('(');
  range.high_open = high.view().starts_with('(');
  range.low = query_number(low.view().substr(range.low_open ? 1 : 0), "lower range");
  range.high = query_number(high.view().substr(range.high_open ? 1 : 0), "upper range");
  return range;
}

Circle parse_circle(Slice longitude, Slice latitude, Slice radius, Slice unit) {
  const geo::Point centre{query_number(longitude, "longitude"), query_number(latitude, "latitude")};
  if (!geo::valid(centre)) fail("Invalid GeoFilter lat/lon");
  constexpr std::pair<const char*, double> kUnits[] = {
      {"m", 1}, {"km", 1000}, {"mi", 1609.34}, {"ft", 0.3048}};
  for (const auto& [name, metres] : kUnits) {
    if (equals_nocase(unit, name)) return {centre, nonnegative_number(radius, "radius") * metres};
  }
  fail("Invalid GeoFilter unit");
}

std::vector<const VectorSearch*> Query::reported() const {
  std::vector<const VectorSearch*> searches;
  if (nearest && !nearest->distance_name.empty()) searches.push_back(&*nearest);
  for (const VectorSearch& range : vector_ranges) {
    if (!range.distance_name.empty()) searches.push_back(&range);
  }
  return searches;
}

void Query::require(Clause clause) {
  if (filter.kind != ClauseKind::kAnd) filter = wrap(ClauseKind::kAnd, std::move(filter));
  filter.children.push_back(std::move(clause));
}

}  // namespace kvasir::search
