// Decodes UTF-8.
#pragma once

#include <bit>
#include <cstdint>

#include "base/strings/slice.h"

namespace kvasir::json {

inline constexpr uint32_t kInvalidCharacter = 0x110000;

// Reads one character and moves *at past it. An invalid byte is read as kInvalidCharacter. Precondition: *at
// < end.
inline uint32_t read_character(const char** at, const char* end) {
  constexpr uint32_t kSmallest[] = {0, 0x80, 0x800, 0x10000};
  const auto lead = static_cast<uint8_t>(*(*at)++);
  if (lead < 0x80) return lead;
  const int rest = std::countl_one(lead) - 1;
  if (rest < 1 || rest > 3 || end - *at < rest) return kInvalidCharacter;
  uint32_t code = lead & (0x3fU >> rest);
  for (int i = 0; i < rest; i++) {
    const auto byte = static_cast<uint8_t>((*at)[i]);
    if ((byte & 0xc0) != 0x80) return kInvalidCharacter;
    code = code << 6 | (byte & 0x3fU);
  }
  if (code < kSmallest[rest] || code >= kInvalidCharacter || (code & ~0x7ffU) == 0xd800)
    return kInvalidCharacter;
  *at += rest;
  return code;
}

inline bool is_utf8(Slice text) {
  for (const char* at = text.data; at < text.end();) {
    if (read_character(&at, text.end()) == kInvalidCharacter) return false;
  }
  return true;
}

inline size_t count_characters(Slice text) {
  size_t count = 0;
  for (const char* at = text.data; at < text.end(); count++) read_character(&at, text.end());
  return count;
}

}  // namespace kvasir::json
