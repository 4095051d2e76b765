// Estimates the distance of two long 32-bit vectors from their sketches: copies in 8 bits, which a walk reads
// in a quarter of the time. See docs/internals/vectors.md.
//
// A sketch needs no alignment. Every result is the same on every CPU, bit for bit.
#pragma once

#include "types/vector/space.h"

namespace kvasir::vec {

inline constexpr float kNoEstimate = -1;

// 0 if the space has no use for sketches.
size_t sketch_bytes(const Space& space);
void write_sketch(const Space& space, Space::View vector, uint8_t* out);
// Symmetric and not negative; kNoEstimate if the vectors are too close to each other for what the rounding
// has lost.
float estimate_distance(const Space& space, const uint8_t* a, const uint8_t* b);

}  // namespace kvasir::vec
