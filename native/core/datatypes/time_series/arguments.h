// The arguments of the TS commands. A parser that takes a Call has replied with an error if it returns false.
#pragma once

#include "datatypes/time_series/command.h"
#include "datatypes/time_series/label_index.h"
#include "types/time_series/range.h"

namespace kvasir::ts {

using Words = std::span<const Slice>;

// As in Redis, an option is found by its keyword, in any order, and unknown words are skipped.
// Gives the words after the keyword, or nothing if it is absent.
std::optional<Words> after(Words words, Slice keyword);
// Gives all words if the keyword is absent.
Words before(Words words, Slice keyword);

std::vector<std::string_view> split(std::string_view text, char separator);
bool parse_value(Slice word, double* out);
bool parse_name(Slice word, Aggregator* out);
bool parse_name(Slice word, Policy* out);

// These two change only what the words name.
bool parse_policy(const Call& call, Words words, Slice keyword, Policy* out);
bool parse_options(const Call& call, Words words, Series* out);

// `words` start with the two times.
bool parse_span(const Call& call, Words words, Span* out);
bool parse_range(const Call& call, Words words, RangeQuery* out);
// `words` follow AGGREGATION.
bool parse_aggregation(const Call& call, Words words, RangeQuery* out);
bool parse_matchers(const Call& call, Words words, std::vector<Matcher>* out);

}  // namespace kvasir::ts
