// Converts between bytes and JavaScript strings (UTF-16 code units).
//
// Bytes are decoded as UTF-8. Each invalid byte becomes a lone surrogate, U+DC80 to U+DCFF, which encodes
// back to that byte. So a script can write back any bytes that it has read.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/strings/slice.h"

namespace kvasir {

bool is_ascii(Slice bytes);

// Appends to `text`.
void decode_text(Slice bytes, std::u16string* text);

// The units by which decode_valid_text() may write past its result.
inline constexpr size_t kDecodeSlack = 8;

// Returns the number of units, or nothing if the bytes are not valid UTF-8. `text` needs room for bytes.size
// + kDecodeSlack units.
std::optional<size_t> decode_valid_text(Slice bytes, char16_t* text);

// Writes text.size() bytes. Returns false, leaving garbage in `bytes`, if the text is not all ASCII.
bool encode_ascii(std::u16string_view text, char* bytes);

// The most bytes that a unit of text can take.
inline constexpr size_t kMostBytesPerUnit = 3;

// Writes at most kMostBytesPerUnit * text.size() bytes, and returns how many.
size_t encode_text(std::u16string_view text, char* bytes);

}  // namespace kvasir
