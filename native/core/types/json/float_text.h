// Floating-point numbers as Redis prints them: the fewest digits that read back as the same number, with
// ".0" after a whole number and exponents as in 1e21 and 1.5e-7.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kvasir::json {

// Redis can store the elements of an array with less precision than a double.
enum class FloatWidth : uint8_t { kDouble, kSingle, kHalf, kBfloat };

inline constexpr size_t kFloatTextChars = 32;

// Rounds to the nearest number of that width. Infinite if it is out of range.
double narrow(double v, FloatWidth width);
// Returns the length. Precondition: v is finite and has that width.
size_t format_float(char* out, double v, FloatWidth width = FloatWidth::kDouble);

}  // namespace kvasir::json
