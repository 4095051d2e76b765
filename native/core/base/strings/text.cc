#include "base/strings/text.h"

#include <bit>
#include <cstdint>
#include <cstring>

namespace kvasir {

namespace {

constexpr char16_t kEscaped = 0xDC00;  // an invalid byte decodes to this plus its value
constexpr uint64_t kHighBits = 0x8080808080808080;

bool is_continuation(uint8_t byte) { return (byte & 0xC0) == 0x80; }

struct Character {
  uint32_t code;
  size_t size;  // in bytes; 0: invalid sequence
};

// Decodes a multibyte character at p, per Unicode 15, table 3-7: no overlong forms, no surrogates, nothing
// above U+10FFFF.
Character read_character(const uint8_t* p, size_t left) {
  constexpr Character kNone{.code = 0, .size = 0};
  const uint8_t first = p[0];
  if (first < 0xC2 || first > 0xF4) return kNone;
  const size_t size = first < 0xE0 ? 2 : first < 0xF0 ? 3 : 4;
  if (left < size) return kNone;
  uint32_t code = first & (0xFFU >> (size + 1));
  for (size_t i = 1; i < size; i++) {
    if (!is_continuation(p[i])) return kNone;
    code = code << 6 | (p[i] & 0x3FU);
  }
  if (size == 3 && (code < 0x800 || (code >= 0xD800 && code < 0xE000))) return kNone;
  if (size == 4 && (code < 0x10000 || code > 0x10FFFF)) return kNone;
  return {.code = code, .size = size};
}

char16_t* write_units(char16_t* out, uint32_t code) {
  if (code >= 0x10000) *out++ = static_cast<char16_t>(0xD7C0 + (code >> 10));
  *out++ = static_cast<char16_t>(code < 0x10000 ? code : 0xDC00 | (code & 0x3FF));
  return out;
}

char* write_character(char* out, uint32_t code) {
  const auto following = [code](int shift) { return static_cast<char>(0x80 | (code >> shift & 0x3F)); };
  if (code < 0x80) {
    *out++ = static_cast<char>(code);
  } else if (code < 0x800) {
    *out++ = static_cast<char>(0xC0 | code >> 6);
    *out++ = following(0);
  } else if (code < 0x10000) {
    *out++ = static_cast<char>(0xE0 | code >> 12);
    *out++ = following(6);
    *out++ = following(0);
  } else {
    *out++ = static_cast<char>(0xF0 | code >> 18);
    *out++ = following(12);
    *out++ = following(6);
    *out++ = following(0);
  }
  return out;
}

}  // namespace

bool is_ascii(Slice bytes) {
  const char* p = bytes.data;
  size_t left = bytes.size;
  // One vector register on every CPU.
  using Words = uint64_t __attribute__((vector_size(16)));
  for (; left >= 8 * sizeof(Words); p += 8 * sizeof(Words), left -= 8 * sizeof(Words)) {
    const auto w = [p](size_t i) {
      Words words;
      memcpy(&words, p + i * sizeof words, sizeof words);
      return words;
    };
    const Words some = (w(0) | w(1)) | (w(2) | w(3)) | (w(4) | w(5)) | (w(6) | w(7));
    if (((some[0] | some[1]) & kHighBits) != 0) return false;
  }
  uint64_t all = 0;
  for (; left >= 8; p += 8, left -= 8) {
    uint64_t word;
    memcpy(&word, p, 8);
    all |= word;
  }
  for (; left > 0; p++, left--) all |= static_cast<uint8_t>(*p);
  return (all & kHighBits) == 0;
}

void decode_text(Slice bytes, std::u16string* text) {
  const auto* p = reinterpret_cast<const uint8_t*>(bytes.data);
  size_t left = bytes.size;
  // No character has more units than bytes.
  text->reserve(text->size() + left);
  while (left > 0) {
    size_t size = 1;
    if (*p < 0x80) {
      text->push_back(*p);
    } else if (const Character c = read_character(p, left); c.size == 0) {
      text->push_back(kEscaped + *p);
    } else {
      size = c.size;
      char16_t units[2];
      text->append(units, write_units(units, c.code));
    }
    p += size;
    left -= size;
  }
}

std::optional<size_t> decode_valid_text(Slice bytes, char16_t* text) {
  static_assert(std::endian::native == std::endian::little && kDecodeSlack == sizeof(uint64_t));
  using Bytes = uint8_t __attribute__((vector_size(kDecodeSlack)));
  using Units = uint16_t __attribute__((vector_size(2 * kDecodeSlack)));
  const auto* p = reinterpret_cast<const uint8_t*>(bytes.data);
  const uint8_t* const end = p + bytes.size;
  char16_t* out = text;
  while (p < end) {
    // The common cases need eight readable bytes.
    if (static_cast<size_t>(end - p) >= sizeof(uint64_t)) [[likely]] {
      uint64_t word;
      memcpy(&word, p, sizeof word);
      if ((word & 0x80) == 0) {
        const Units units = __builtin_convertvector(__builtin_bit_cast(Bytes, word), Units);
        memcpy(out, &units, sizeof units);
        const int ascii = std::countr_zero(word & kHighBits) / 8;
        p += ascii;
        out += ascii;
        continue;
      }
      if ((word & 0xC0E0) == 0x80C0 && (word & 0x1E) != 0) {
        *out++ = static_cast<char16_t>((word & 0x1F) << 6 | (word >> 8 & 0x3F));
        p += 2;
        continue;
      }
      const uint64_t code = (word & 0x0F) << 12 | (word >> 2 & 0xFC0) | (word >> 16 & 0x3F);
      if ((word & 0xC0C0F0) == 0x8080E0 && code >= 0x800 && (code & 0xF800) != 0xD800) {
        *out++ = static_cast<char16_t>(code);
        p += 3;
        continue;
      }
    }
    const Character c = *p < 0x80 ? Character{*p, 1} : read_character(p, static_cast<size_t>(end - p));
    if (c.size == 0) return std::nullopt;
    out = write_units(out, c.code);
    p += c.size;
  }
  return static_cast<size_t>(out - text);
}

bool encode_ascii(std::u16string_view text, char* bytes) {
  // Nearly all text is ASCII, so copy optimistically and check once at the end.
  uint16_t all = 0;
  for (size_t i = 0; i < text.size(); i++) {
    all |= text[i];
    bytes[i] = static_cast<char>(text[i]);
  }
  return all < 0x80;
}

size_t encode_text(std::u16string_view text, char* bytes) {
  char* out = bytes;
  for (size_t i = 0; i < text.size(); i++) {
    const uint32_t unit = text[i];
    if ((unit & 0xF800) != 0xD800) {
      out = write_character(out, unit);
    } else if (unit < 0xDC00 && i + 1 < text.size() && (text[i + 1] & 0xFC00) == 0xDC00) {
      out = write_character(out, ((unit - 0xD7C0) << 10) + (text[++i] & 0x3FFU));
    } else if (unit >= kEscaped + 0x80 && unit <= kEscaped + 0xFF) {
      *out++ = static_cast<char>(unit);
    } else {
      // An unpaired surrogate becomes the replacement character.
      out = write_character(out, 0xFFFD);
    }
  }
  return static_cast<size_t>(out - bytes);
}

}  // namespace kvasir
