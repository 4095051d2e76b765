#include <cmath>

#include "base/math/numbers.h"
#include "types/json/builder.h"
#include "types/json/parser.h"

namespace kvasir::json {

namespace {

enum class Major : uint8_t { kUnsigned, kNegative, kBytes, kText, kArray, kMap, kTag, kSimple };

// The first byte of an item and the number that follows it.
struct Head {
  static constexpr uint8_t kIndefinite = 31;
  Major major;
  uint8_t info;
  uint64_t argument;
};

double decode_float(uint64_t bits, size_t bytes) {
  if (bytes == 8) return std::bit_cast<double>(bits);
  if (bytes == 4) return std::bit_cast<float>(static_cast<uint32_t>(bits));
  const auto exponent = static_cast<int>(bits >> 10 & 31);
  const auto fraction = static_cast<double>(bits & 1023);
  if (exponent == 31) return INFINITY;
  const double magnitude =
      exponent == 0 ? std::ldexp(fraction, -24) : std::ldexp(fraction + 1024, exponent - 25);
  return (bits & 0x8000) != 0 ? -magnitude : magnitude;
}

class CborParser {
 public:
  CborParser(Slice bytes, size_t max_depth, const Allowance& allowance)
      : input_(bytes), max_depth_(max_depth), out_(allowance) {}

  Parsed run() {
    const bool complete = item(0) && left() == 0;
    return finish_parsing(out_, complete, at_, depth_, max_depth_);
  }

 private:
  [[nodiscard]] size_t left() const { return input_.size - at_; }

  // Precondition: left() >= bytes.
  uint64_t read(size_t bytes, bool little_endian) {
    uint64_t n = 0;
    for (size_t i = 0; i < bytes; i++)
      n = n << 8 | static_cast<uint8_t>(input_[at_ + (little_endian ? bytes - 1 - i : i)]);
    at_ += bytes;
    return n;
  }

  bool read_head(Head* head) {
    if (left() == 0) return false;
    const auto first = static_cast<uint8_t>(input_[at_++]);
    const auto info = static_cast<uint8_t>(first & 31);
    *head = {static_cast<Major>(first >> 5), info, info};
    if (info < 24) return true;
    if (info == Head::kIndefinite) return head->major == Major::kArray || head->major == Major::kMap;
    const size_t bytes = size_t{1} << (info - 24);
    if (bytes > 8 || bytes > left()) return false;
    head->argument = read(bytes, false);
    return true;
  }

  bool item(size_t depth) {
    Head head{};
    if (!read_head(&head)) return false;
    switch (head.major) {
      case Major::kUnsigned:
        unsigned_number(head.argument);
        return true;
      case Major::kNegative:
        if (head.argument > INT64_MAX) return real(-1 - static_cast<double>(head.argument));
        out_.integer(-1 - static_cast<int64_t>(head.argument));
        return true;
      case Major::kBytes:
        return false;
      case Major::kText:
        return text(head);
      case Major::kArray:
      case Major::kMap:
        return enter(depth + 1) && container(head, depth + 1);
      case Major::kTag:
        return enter(depth + 1) && typed_array(head.argument);
      case Major::kSimple:
        return simple(head);
    }
    return false;
  }

  bool enter(size_t depth) {
    depth_ = std::max(depth_, depth);
    return depth <= max_depth_;
  }

  bool text(const Head& head) {
    if (head.major != Major::kText || head.argument > left()) return false;
    out_.string({input_.data + at_, head.argument});
    at_ += head.argument;
    return true;
  }

  bool container(const Head& head, size_t depth) {
    Builder::Open open = out_.open(head.major == Major::kMap);
    const bool indefinite = head.info == Head::kIndefinite;
    for (; indefinite ? left() == 0 || input_[at_] != '\xff' : open.count < head.argument; open.count++) {
      if (Head name{}; open.object && (!read_head(&name) || !text(name))) return false;
      if (!item(depth) || out_.excess() != Builder::Excess::kNone) return false;
    }
    if (indefinite) at_++;
    out_.close(open);
    return true;
  }

  bool simple(const Head& head) {
    constexpr uint8_t kFalse = 20, kTrue = 21, kNull = 22, kHalf = 25;
    if (head.info >= kHalf) return real(decode_float(head.argument, size_t{2} << (head.info - kHalf)));
    head.info == kNull ? out_.null() : out_.boolean(head.info == kTrue);
    return head.info >= kFalse && head.info <= kNull;
  }

  // Tags 64 to 87 have the bit pattern 010fsell (RFC 8746): f is float, s signed, e little-endian and ll the
  // width.
  bool typed_array(uint64_t tag) {
    constexpr uint64_t kBfloat16 = 65536, kHalfLittleEndian = 84;
    const bool bfloat = tag == kBfloat16;
    if (bfloat) tag = kHalfLittleEndian;
    const bool is_float = (tag & 16) != 0, is_signed = (tag & 8) != 0, little_endian = (tag & 4) != 0;
    const size_t width = size_t{is_float ? 2U : 1U} << (tag & 3);
    Head head{};
    if (tag < 64 || tag > 87 || width > 8 || !read_head(&head)) return false;
    if (head.major != Major::kBytes || head.argument > left() || head.argument % width != 0) return false;
    const FloatWidth float_width = bfloat       ? FloatWidth::kBfloat
                                   : width == 2 ? FloatWidth::kHalf
                                   : width == 4 ? FloatWidth::kSingle
                                                : FloatWidth::kDouble;
    Builder::Open open = out_.open(false);
    for (; open.count < head.argument / width; open.count++) {
      if (out_.excess() != Builder::Excess::kNone) return false;
      const uint64_t bits = read(width, little_endian);
      if (is_float) {
        if (!real(bfloat ? decode_float(bits << 16, 4) : decode_float(bits, width), float_width))
          return false;
      } else if (is_signed) {
        const size_t unused = 64 - 8 * width;
        out_.integer(static_cast<int64_t>(bits << unused) >> unused);
      } else {
        unsigned_number(bits);
      }
    }
    out_.close(open);
    return true;
  }

  void unsigned_number(uint64_t n) {
    char text[kInt64Chars];
    out_.number({text, format_u64(text, n)});
  }

  bool real(double v, FloatWidth width = FloatWidth::kDouble) {
    if (std::isfinite(v)) out_.real(v, width);
    return std::isfinite(v);
  }

  const Slice input_;
  const size_t max_depth_;
  size_t at_ = 0;
  size_t depth_ = 0;
  Builder out_;
};

}  // namespace

Parsed parse_cbor(Slice bytes, size_t max_depth, const Allowance& allowance) {
  CHECK(max_depth <= kMaxDepth && bytes.size <= kMaxTextBytes);
  return CborParser(bytes, max_depth, allowance).run();
}

}  // namespace kvasir::json
