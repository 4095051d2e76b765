#include "datatypes/time_series/arguments.h"

namespace kvasir::ts {

namespace {

constexpr size_t kMaxAggregators = 16;

bool integer_at(Words words, size_t i, int64_t* out) { return i < words.size() && parse_i64(words[i], out); }
bool means_start(Slice word) { return word == "-" || equals_nocase(word, "start"); }
bool means_end(Slice word) { return word == "+" || equals_nocase(word, "end"); }

bool is_json_number(std::string_view text) {
  size_t at = 0;
  const auto skip = [&](char low, char high) {
    const bool found = at < text.size() && text[at] >= low && text[at] <= high;
    if (found) at++;
    return found;
  };
  const auto symbol = [&](char c) { return skip(c, c); };
  const auto digits = [&] {
    const size_t from = at;
    while (skip('0', '9')) {
    }
    return at > from;
  };
  symbol('-');
  if (!(symbol('0') || digits()) || (symbol('.') && !digits())) return false;
  if (symbol('e') || symbol('E')) {
    if (!symbol('-')) symbol('+');
    if (!digits()) return false;
  }
  return at == text.size();
}

// The enum's numbers start at 1.
template <class Enum>
bool find_name(std::span<const char* const> names, Slice word, Enum* out) {
  const auto found = std::ranges::find_if(names, [&](Slice name) { return equals_nocase(word, name); });
  if (found != names.end()) *out = static_cast<Enum>(found - names.begin() + 1);
  return found != names.end();
}

bool parse_labels(const Call& call, Words words, Labels* out) {
  size_t bytes = 0;
  for (const Slice word : words) bytes += sizeof(Text) + word.size;
  if (bytes > Series::kMaxLabelBytes && !is_replayed(call)) return fail(call, "the labels exceed 16 MB");
  out->reserve(words.size() / 2);
  for (size_t i = 0; i + 1 < words.size(); i += 2) {
    const Slice name = words[i], value = words[i + 1];
    if (name.empty() || value.empty() || value.view().find_first_of("(),") != std::string_view::npos)
      return fail(call, "Couldn't parse LABELS");
    out->push_back({Text(name), Text(value)});
  }
  return true;
}

bool parse_storage(const Call& call, Words words, Samples* out) {
  if (const auto rest = after(words, "chunk_size")) {
    int64_t bytes = 0;
    if (!integer_at(*rest, 0, &bytes)) return fail(call, "Couldn't parse CHUNK_SIZE");
    if (!Samples::is_chunk_size(bytes))
      return fail(call, "CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]");
    out->chunk_bytes = static_cast<uint32_t>(bytes);
  }
  if (const auto rest = after(words, "encoding")) {
    if (rest->empty()) return fail_arity(call);
    out->compressed = equals_nocase(rest->front(), "compressed");
    return out->compressed || equals_nocase(rest->front(), "uncompressed") ||
           fail(call, "unknown ENCODING parameter");
  }
  if (after(words, "uncompressed")) out->compressed = false;
  return true;
}

// `following` is the number of words after AGGREGATION.
bool parse_bucket_options(const Call& call, Words words, size_t following, RangeQuery* out) {
  if (const auto rest = after(words, "empty")) {
    const size_t place = following - rest->size();
    if (place != 3 && place != 5)
      return fail(call, "EMPTY flag should be the 3rd or 5th flag after AGGREGATION flag");
    out->reports_empty = true;
  }
  const auto rest = after(words, "buckettimestamp");
  if (!rest) return true;
  const size_t place = following - rest->size();
  if (place != 3 && place != 4)
    return fail(call, "BUCKETTIMESTAMP flag should be the 3rd or 4th flag after AGGREGATION flag");
  if (rest->empty()) return fail_arity(call);
  const Slice word = rest->front();
  if (means_start(word)) return true;
  if (!means_end(word) && word != "~" && !equals_nocase(word, "mid"))
    return fail(call, "unknown BUCKETTIMESTAMP parameter");
  out->report_offset = out->buckets.duration / (means_end(word) ? 1 : 2);
  return true;
}

bool parse_alignment(const Call& call, Words words, RangeQuery* out) {
  const auto rest = after(words, "align");
  if (!rest) return true;
  if (rest->empty()) return fail_arity(call);
  const bool at_start = means_start(rest->front()), at_end = means_end(rest->front());
  Time& alignment = out->buckets.alignment;
  alignment = at_start ? out->span.from : out->span.to;
  if (!at_start && !at_end && (!integer_at(*rest, 0, &alignment) || alignment < 0))
    return fail(call, "unknown ALIGN parameter");
  if (out->aggregators.empty()) return fail(call, "ALIGN parameter can only be used with AGGREGATION");
  if (at_start && words[0] == "-")
    return fail(call, "start alignment can only be used with explicit start timestamp");
  if (at_end && words[1] == "+")
    return fail(call, "end alignment can only be used with explicit end timestamp");
  return true;
}

bool parse_filters(const Call& call, Words words, RangeQuery* out) {
  if (const auto rest = after(words, "filter_by_value")) {
    if (rest->size() < 2) return fail(call, "FILTER_BY_VALUE one or more arguments are missing");
    RangeQuery::Values values{};
    if (!parse_double((*rest)[0], &values.min)) return fail(call, "Couldn't parse MIN");
    if (!parse_double((*rest)[1], &values.max)) return fail(call, "Couldn't parse MAX");
    out->values = values;
  }
  if (const auto rest = after(words, "filter_by_ts")) {
    for (Time time = 0; integer_at(*rest, out->times.size(), &time) && time >= 0;) out->times.push_back(time);
    if (out->times.empty()) return fail(call, "FILTER_BY_TS one or more arguments are missing");
    std::ranges::sort(out->times);
  }
  return true;
}

bool parse_limit(const Call& call, Words words, size_t* out) {
  for (size_t i = 2; i < words.size(); i++) {
    // The word also names an aggregator.
    if (!equals_nocase(words[i], "count") || equals_nocase(words[i - 1], "aggregation") ||
        equals_nocase(words[i - 1], "reduce"))
      continue;
    int64_t count = 0;
    if (i + 1 == words.size()) return fail(call, "COUNT argument is missing");
    if (!integer_at(words, i + 1, &count)) return fail(call, "Couldn't parse COUNT");
    *out = static_cast<size_t>(count);
    return count > 0 || fail(call, "Invalid COUNT value");
  }
  return true;
}

// label=value, label=(value,...) or label=, each also with !=.
bool parse_matcher(std::string_view text, Matcher* out) {
  const size_t equals = text.find('=');
  if (equals == std::string_view::npos || equals == 0) return false;
  out->negated = text[equals - 1] == '!';
  out->label = text.substr(0, equals - (out->negated ? 1 : 0));
  text.remove_prefix(equals + 1);
  if (text.starts_with('(')) {
    if (!text.ends_with(')')) return false;
    for (const std::string_view value : split(text.substr(1, text.size() - 2), ','))
      out->values.emplace_back(value);
    std::ranges::sort(out->values);
    if (out->values.size() > 1 && out->values[0].empty()) return false;
    out->values.erase(std::unique(out->values.begin(), out->values.end()), out->values.end());
  } else if (!text.empty()) {
    out->values.emplace_back(text);
  }
  return !out->label.empty();
}

}  // namespace

Words before(Words words, Slice keyword) {
  return {words.begin(),
          std::ranges::find_if(words, [&](Slice word) { return equals_nocase(word, keyword); })};
}

std::optional<Words> after(Words words, Slice keyword) {
  const size_t at = before(words, keyword).size();
  return at == words.size() ? std::nullopt : std::optional(words.subspan(at + 1));
}

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (size_t at = 0; at <= text.size(); at += parts.back().size() + 1)
    parts.push_back(text.substr(at, text.find(separator, at) - at));
  return parts;
}

bool parse_value(Slice word, double* out) {
  if (is_json_number(word.view())) {
    *out = word[0] == '-' ? -0.0 : 0.0;
    // A number that is too small becomes zero.
    return parse_double(word, out) || word.view().find('-', 1) != std::string_view::npos;
  }
  *out = kNan;
  return equals_nocase(word, "nan") || equals_nocase(word, "-nan") || equals_nocase(word, "+nan");
}

bool parse_name(Slice word, Aggregator* out) { return find_name(kAggregatorNames, word, out); }
bool parse_name(Slice word, Policy* out) { return find_name(kPolicyNames, word, out); }

bool parse_policy(const Call& call, Words words, Slice keyword, Policy* out) {
  const auto rest = after(words, keyword);
  if (!rest) return true;
  if (rest->empty()) return fail(call, "Couldn't parse DUPLICATE_POLICY");
  return parse_name(rest->front(), out) || fail(call, "Unknown DUPLICATE_POLICY");
}

bool parse_options(const Call& call, Words words, Series* out) {
  if (const auto rest = after(words, "labels"); rest && !parse_labels(call, *rest, &out->labels))
    return false;
  if (const auto rest = after(words, "retention")) {
    if (!integer_at(*rest, 0, &out->retention)) return fail(call, "Couldn't parse RETENTION");
    if (out->retention < 0) return fail_bare(call, "Couldn't parse RETENTION");
  }
  if (!parse_storage(call, words, &out->samples) ||
      !parse_policy(call, words, "duplicate_policy", &out->policy))
    return false;
  if (const auto rest = after(words, "ignore")) {
    if (rest->size() < 2 || !integer_at(*rest, 0, &out->ignore_time) ||
        !parse_double((*rest)[1], &out->ignore_value))
      return fail(call, "Couldn't parse IGNORE");
    if (out->ignore_time < 0 || out->ignore_value < 0)
      return fail(call, "IGNORE arguments cannot be negative");
  }
  return true;
}

bool parse_span(const Call& call, Words words, Span* out) {
  if (words[0] != "-" && (!parse_i64(words[0], &out->from) || out->from < 0))
    return fail(call, "wrong fromTimestamp");
  if (words[1] != "+" && (!parse_i64(words[1], &out->to) || out->to < 0))
    return fail(call, "wrong toTimestamp");
  return true;
}

bool parse_aggregation(const Call& call, Words words, RangeQuery* out) {
  if (!integer_at(words, 1, &out->buckets.duration)) return fail(call, "Couldn't parse AGGREGATION");
  if (static_cast<size_t>(std::ranges::count(words[0], ',')) >= kMaxAggregators)
    return fail(call, "Too many aggregation types");
  for (const Slice name : split(words[0].view(), ',')) {
    if (name.empty()) return fail(call, "Empty aggregation type in list");
    if (!parse_name(name, &out->aggregators.emplace_back(Aggregator::kMin)))
      return fail(call, "Unknown aggregation type");
  }
  return out->buckets.duration > 0 || fail(call, "bucketDuration must be greater than zero");
}

bool parse_range(const Call& call, Words words, RangeQuery* out) {
  if (!parse_span(call, words, &out->span) || !parse_limit(call, words, &out->limit)) return false;
  out->latest = after(words, "latest").has_value();
  if (const auto rest = after(words, "aggregation")) {
    if (!parse_aggregation(call, *rest, out) || !parse_bucket_options(call, words, rest->size(), out))
      return false;
  }
  return parse_alignment(call, words, out) && parse_filters(call, words, out);
}

bool parse_matchers(const Call& call, Words words, std::vector<Matcher>* out) {
  // Each matcher is tested against each label of each candidate.
  constexpr size_t kMaxMatchers = 500;
  if (words.size() > kMaxMatchers) return fail(call, "a filter has at most 500 matchers");
  for (const Slice word : words) {
    if (!parse_matcher(word.view(), &out->emplace_back())) return fail(call, "failed parsing labels");
  }
  return std::ranges::any_of(*out, &Matcher::is_selective) ||
         fail(call, "please provide at least one matcher");
}

}  // namespace kvasir::ts
