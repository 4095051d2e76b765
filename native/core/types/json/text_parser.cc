#include <charconv>
#include <cmath>

#include "base/math/numbers.h"
#include "types/json/builder.h"
#include "types/json/parser.h"

namespace kvasir::json {

namespace {

// Finds the first quote, backslash or control character.
const char* skip_plain_bytes(const char* at, const char* end) {
  constexpr uint64_t kEach = 0x0101010101010101;
  for (; end - at >= 8; at += 8) {
    uint64_t word;
    memcpy(&word, at, sizeof word);
    const uint64_t special =
        (word - kEach * 0x20) | ((word ^ kEach * '"') - kEach) | ((word ^ kEach * '\\') - kEach);
    if (const uint64_t found = special & ~word & kEach * 0x80; found != 0)
      return at + std::countr_zero(found) / 8;
  }
  while (at < end && *at != '"' && *at != '\\' && static_cast<uint8_t>(*at) >= 0x20) at++;
  return at;
}

// Reads \uXXXX.
bool read_code_unit(const char** at, const char* end, uint32_t* unit) {
  const char* p = *at;
  if (end - p < 6 || p[0] != '\\' || p[1] != 'u' || std::from_chars(p + 2, p + 6, *unit, 16).ptr != p + 6)
    return false;
  *at += 6;
  return true;
}

void append_utf8(uint32_t code, std::string* out) {
  constexpr uint32_t kLead[] = {0, 0xc0, 0xe0, 0xf0};
  int rest = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  *out += static_cast<char>(kLead[rest] | code >> 6 * rest);
  while (rest-- > 0) *out += static_cast<char>(0x80 | (code >> 6 * rest & 63));
}

// The largest exponent that valkey-json accepts, so that each server can load the other's documents. It is
// 308 plus the number of decimals, counted up to the 18th digit or, for a mantissa below 1, up to the 17th
// significant digit.
size_t largest_exponent(std::string_view mantissa) {
  const size_t point = mantissa.find('.');
  if (point == std::string_view::npos) return 308;
  const std::string_view decimals = mantissa.substr(point + 1);
  const size_t counted = mantissa[0] == '0' ? std::min(decimals.find_first_not_of('0'), decimals.size()) + 17
                                            : 18 - std::min<size_t>(point, 18);
  return 308 + std::min(decimals.size(), counted);
}

class TextParser {
 public:
  TextParser(Slice text, size_t max_depth, const TextOptions& options)
      : begin_(text.data),
        at_(text.data),
        end_(text.end()),
        max_depth_(max_depth),
        options_(options),
        out_(options.allowance) {}

  Parsed run() {
    // A byte order mark.
    if (!options_.as_redis && std::string_view(at_, end_).starts_with("\xef\xbb\xbf")) at_ += 3;
    const bool complete = value(0) && peek() == 0 && at_ == end_;
    Parsed parsed = finish_parsing(out_, complete, static_cast<size_t>(at_ - begin_), depth_, max_depth_);
    if (out_of_range_) parsed.status = Parsed::Status::kOutOfRange;
    return parsed;
  }

 private:
  // Skips white space. Returns 0 at the end.
  char peek() {
    for (; at_ < end_; at_++) {
      if (*at_ > ' ' || (*at_ != ' ' && *at_ != '\n' && *at_ != '\t' && *at_ != '\r')) return *at_;
    }
    return 0;
  }
  bool take(char c) {
    if (peek() != c) return false;
    at_++;
    return true;
  }
  bool take_adjacent(char c) {
    if (at_ == end_ || *at_ != c) return false;
    at_++;
    return true;
  }
  bool word(std::string_view text) {
    return std::ranges::all_of(text, [this](char c) { return take_adjacent(c); });
  }
  bool digits() {
    const char* const first = at_;
    while (at_ < end_ && *at_ >= '0' && *at_ <= '9') at_++;
    return at_ > first;
  }

  bool value(size_t depth) {
    switch (peek()) {
      case '"':
        return string();
      case '{':
      case '[':
        return container(depth + 1);
      case 't':
        out_.boolean(true);
        return word("true");
      case 'f':
        out_.boolean(false);
        return word("false");
      case 'n':
        out_.null();
        return word("null");
      default:
        return number();
    }
  }

  bool container(size_t depth) {
    depth_ = std::max(depth_, depth);
    if (depth > max_depth_) return false;
    Builder::Open open = out_.open(*at_++ == '{');
    const char closer = open.object ? '}' : ']';
    bool narrows = !open.object && options_.array_width.has_value();
    if (!take(closer)) {
      do {
        if (open.object && (peek() != '"' || !string() || !take(':'))) return false;
        narrows = narrows && (peek() == '-' || (peek() >= '0' && peek() <= '9'));
        if (!(narrows ? number(options_.array_width) : value(depth)) ||
            out_.excess() != Builder::Excess::kNone)
          return false;
        open.count++;
      } while (take(','));
      if (!take(closer)) return false;
    }
    out_.close(open);
    return true;
  }

  bool string() {
    const char* const first = ++at_;
    at_ = skip_plain_bytes(at_, end_);
    const Slice plain(first, static_cast<size_t>(at_ - first));
    if (!take_adjacent('"')) return escaped_string(plain);
    out_.plain_string(plain);
    return true;
  }

  bool escaped_string(Slice start) {
    unescaped_.assign(start.view());
    while (!take_adjacent('"')) {
      if (at_ == end_ || *at_ != '\\' || !decode_escape(&at_, end_, &unescaped_)) return false;
      const char* const first = std::exchange(at_, skip_plain_bytes(at_, end_));
      unescaped_.append(first, at_);
    }
    out_.string(unescaped_);
    return true;
  }

  bool number(std::optional<FloatWidth> width = {}) {
    const char* const first = at_;
    take_adjacent('-');
    const char* const whole = at_;
    if (!take_adjacent('0') && !digits()) return false;
    if (take_adjacent('.') && !digits()) return false;
    const std::string_view mantissa(whole, at_);
    if ((take_adjacent('e') || take_adjacent('E')) && !exponent(largest_exponent(mantissa))) return false;
    const Slice text(first, static_cast<size_t>(at_ - first));
    if (options_.as_redis) return reformatted_number(text, width);
    out_.number(text);
    return true;
  }

  // Redis keeps integers of 64 bits, signed or not, and reads every other number as a double.
  bool reformatted_number(Slice text, std::optional<FloatWidth> width) {
    int64_t small = 0;
    uint64_t large = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), large);
    if (!width && ((error == std::errc() && end == text.end()) || parse_i64(text, &small))) {
      out_.number(text);
      return true;
    }
    const double v = to_double(text);
    if (!std::isfinite(v)) return false;
    const double stored = narrow(v, width.value_or(FloatWidth::kDouble));
    out_of_range_ = !std::isfinite(stored);
    if (!out_of_range_) out_.real(stored, width.value_or(FloatWidth::kDouble));
    return !out_of_range_;
  }

  bool exponent(size_t largest) {
    const bool negative = !take_adjacent('+') && take_adjacent('-');
    const char* const first = at_;
    if (!digits()) return false;
    size_t power = 0;
    if (negative || (std::from_chars(first, at_, power).ec == std::errc() && power <= largest)) return true;
    at_ = first;
    return false;
  }

  const char* const begin_;
  const char* at_;
  const char* const end_;
  const size_t max_depth_;
  const TextOptions& options_;
  size_t depth_ = 0;
  bool out_of_range_ = false;
  std::string unescaped_;
  Builder out_;
};

}  // namespace

bool decode_escape(const char** at, const char* end, std::string* out) {
  constexpr std::string_view kLetters = "\"\\/bfnrt", kBytes = "\"\\/\b\f\n\r\t";
  const char* p = *at;
  if (end - p < 2) return false;
  if (const size_t i = kLetters.find(p[1]); i != std::string_view::npos) {
    *out += kBytes[i];
    *at += 2;
    return true;
  }
  uint32_t code = 0, low = 0;
  if (!read_code_unit(&p, end, &code) || (code & 0xfc00) == 0xdc00) return false;
  if ((code & 0xfc00) == 0xd800) {
    if (!read_code_unit(&p, end, &low) || (low & 0xfc00) != 0xdc00) return false;
    code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
  }
  append_utf8(code, out);
  *at = p;
  return true;
}

Parsed finish_parsing(Builder& builder, bool complete, size_t offset, size_t depth, size_t max_depth) {
  using Status = Parsed::Status;
  Owned value = complete ? builder.finish() : Owned();
  if (builder.excess() != Builder::Excess::kNone)
    return {
        {}, builder.excess() == Builder::Excess::kText ? Status::kTooLarge : Status::kOutOfMemory, offset};
  if (complete) return {std::move(value), Status::kOk, 0, depth};
  return {{}, depth > max_depth ? Status::kTooDeep : Status::kInvalid, offset};
}

Parsed parse_text(Slice text, size_t max_depth, const TextOptions& options) {
  CHECK(max_depth <= kMaxDepth && text.size <= kMaxTextBytes);
  return TextParser(text, max_depth, options).run();
}

}  // namespace kvasir::json
