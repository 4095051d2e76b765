#include "datatypes/time_series/replies.h"

#include <charconv>

namespace kvasir::ts {

namespace {

// Nothing else bounds them: two samples can have 2^63 buckets between them.
constexpr size_t kMaxEmptyValues = 10'000'000;
// Decoding this many samples takes about as long as replying with one element.
constexpr size_t kSamplesPerElement = 8;

// The magnitude d.ddd times 10^exponent.
struct Decimal {
  explicit Decimal(double magnitude) {
    char buffer[kDoubleChars];
    std::string_view text(buffer, format_double_short(buffer, magnitude));
    if (const size_t e = text.find('e'); e != std::string_view::npos) {
      std::from_chars(buffer + e + (text[e + 1] == '+' ? 2 : 1), buffer + text.size(), exponent);
      text = text.substr(0, e);
    }
    exponent += static_cast<int>(std::min(text.find('.'), text.size())) - 1;
    for (const char c : text) {
      if (c == '0' && count == 0) {
        exponent--;
      } else if (c != '.') {
        digits[count++] = c;
      }
    }
    while (digits[count - 1] == '0') count--;
  }

  char digits[kDoubleChars];
  int count = 0, exponent = 0;
};

// RESP2 has an exponent unless the magnitude is from 1 to below 1E16.
size_t format_value(char* out, double v) {
  if (!std::isfinite(v)) {
    const std::string_view name = std::isnan(v) ? "NaN" : v > 0 ? "Infinity" : "-Infinity";
    return name.copy(out, name.size());
  }
  const double magnitude = std::abs(v);
  const bool is_plain = v == 0 || (magnitude >= 1 && magnitude < 1e16);
  if (is_plain) {
    const size_t size = format_double(out, v);
    if (memchr(out, 'e', size) == nullptr) return size;
  }
  const Decimal decimal(magnitude);
  size_t size = 0;
  if (v < 0) out[size++] = '-';
  for (int i = 0; i < decimal.count; i++) {
    if (i == (is_plain ? decimal.exponent + 1 : 1)) out[size++] = '.';
    out[size++] = decimal.digits[i];
  }
  if (is_plain) return size;
  out[size++] = 'E';
  return size + format_i64(out + size, decimal.exponent);
}

// Most measurements have at most three decimals, and then the same text in both protocols. Such a decimal is
// too far inside its double's rounding interval for format_double() to miss it. Returns 0 for other values.
size_t format_thousandths(char* out, double v) {
  const double magnitude = std::abs(v);
  if (!(magnitude >= 1 && magnitude < 1e9)) return 0;
  const double scaled = std::nearbyint(magnitude * 1000);
  if (scaled / 1000 != magnitude) return 0;
  const auto thousandths = static_cast<int64_t>(scaled);
  const auto fraction = static_cast<unsigned>(thousandths % 1000);
  const size_t size = format_i64(out, (v < 0 ? -thousandths : thousandths) / 1000);
  out[size] = '.';
  memcpy(out + size + 1, two_digits(fraction / 10), 2);
  out[size + 3] = static_cast<char>('0' + fraction % 10);
  return size + (fraction != 0 ? 2 : 0) + (fraction % 100 != 0 ? 1 : 0) + (fraction % 10 != 0 ? 1 : 0);
}

size_t estimate_elements(const RangeQuery& query, const Series& series) {
  size_t samples = 0;
  const bool reports_each = query.aggregators.empty() && !query.has_filters();
  // The sample beyond a gap can be anywhere if it has to pass filters.
  const Span span = query.reports_empty && query.has_filters() ? query.reach() : query.span;
  for (const Chunk& chunk : series.samples.chunks_in(series.retained(span))) {
    samples += chunk.size();
    if (reports_each && samples >= query.limit) break;
  }
  return 1 + samples / kSamplesPerElement;
}

}  // namespace

void reply_row(Reply& reply, Time time, std::span<const double> values) {
  char text[2 * (kInt64Chars + 3) + kDoubleChars + 3];
  size_t size = format_length_line(text, '*', 1 + values.size());
  size += format_length_line(text + size, ':', time);
  for (const double v : values) {
    text[size++] = reply.resp == 2 ? '+' : ',';
    size_t digits = format_thousandths(text + size, v);
    if (digits == 0)
      digits = reply.resp == 2 ? format_value(text + size, v) : format_double(text + size, canonical(v));
    size += digits;
    memcpy(text + size, "\r\n", 2);
    reply.raw({text, std::exchange(size, 0) + 2});
  }
}

void reply_newest(Reply& reply, const Series& series, std::optional<Sample> open_bucket) {
  if (!open_bucket && series.samples.empty()) return reply.array(0);
  const Sample sample = open_bucket ? *open_bucket : series.samples.last();
  reply_row(reply, sample.time, {&sample.value, 1});
}

void begin_named_items(Reply& reply, size_t count) {
  reply.resp == 2 ? reply.array(static_cast<int64_t>(count)) : reply.map(static_cast<int64_t>(count));
}

void begin_named_item(Reply& reply, Slice name, int resp2_fields, int resp3_fields) {
  if (reply.resp == 2) reply.array(1 + resp2_fields);
  reply.bulk(name);
  if (reply.resp != 2) reply.array(resp3_fields);
}

void reply_label(Reply& reply, Slice name, std::optional<Slice> value) {
  if (reply.resp == 2) reply.array(2);
  reply.bulk(name);
  value ? reply.bulk(*value) : reply.null();
}

void reply_labels(Reply& reply, const Labels& labels) {
  begin_named_items(reply, labels.size());
  for (const Label& label : labels) reply_label(reply, label.name.slice(), label.value.slice());
}

RangeInput::RangeInput(const Entry& e, Span reach, std::optional<Sample> open_bucket)
    : entry_(&e), reach_(reach), horizon_(as_series(e.collection()).horizon()) {
  if (!open_bucket) return;
  detach();
  Samples& samples = copy_->series.samples;
  samples.push({*open_bucket, samples.compressed});
}

void RangeInput::detach() {
  if (copy_ != nullptr) return;
  const Series& original = series();
  copy_ = std::make_shared<Copy>();
  copy_->key = Text(entry_->key());
  copy_->series.labels = original.labels;
  for (const Chunk& chunk : original.samples.chunks_in(reach_)) copy_->series.samples.push(chunk);
}

void RangeCost::add(const RangeQuery& query, const RangeInput& input) {
  elements_ += estimate_elements(query, input.series());
  empty_values_ +=
      std::min(count_empty_buckets(query, input.series().samples, input.horizon()), kMaxEmptyValues + 1) *
      query.width();
}

bool RangeCost::check(Reply& reply) const {
  if (empty_values_ <= kMaxEmptyValues) return true;
  reply.error("ERR TSDB: EMPTY would report over 10000000 values; use COUNT or longer buckets");
  return false;
}

}  // namespace kvasir::ts
