// How vectors are stored and compared.
//
// A stored vector is its components followed by a Trailer. It needs no alignment. Every result is the same on
// every CPU, bit for bit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/strings/slice.h"

namespace kvasir::vec {

inline constexpr size_t kMaxDimensions = 65536;

enum class Component : uint8_t {
  kFloat32,
  kFloat16,
  kBfloat16,
  kInt8,
  kUint8,
  kScaledInt8,  // floats, rounded to 8 bits after scaling the largest one to 127; never -128
  kBit,         // signs, which count as 1 and -1; in 64-bit words, lowest bit first
  kFloat64,     // within the range of a float, and their distances are rounded to one
};

enum class Metric : uint8_t {
  kL2,            // the squared Euclidean distance
  kInnerProduct,  // 1 - dot product
  kCosine,        // 1 - cosine, from 0 to 2; a zero vector is at 1 from every vector
  kInverted,      // kL2 after dividing each vector by its squared length; see Space::for_linking()
};

double euclidean_length(std::span<const float> values);

class Space {
 public:
  struct Trailer {
    float scale;   // turns a dot product of components into one of the metric's vectors
    float length;  // the Euclidean length; only kInverted, and kScaledInt8 with kL2, depend on it
  };

  // A vector whose components may be stored apart from its trailer.
  struct View {
    const uint8_t* components;
    const uint8_t* trailer;
  };

  // `dimensions` is from 1 to kMaxDimensions.
  Space(Component component, Metric metric, size_t dimensions);

  [[nodiscard]] Component component() const { return component_; }
  [[nodiscard]] Metric metric() const { return metric_; }
  [[nodiscard]] size_t dimensions() const { return dimensions_; }
  [[nodiscard]] size_t component_bytes() const { return component_bytes_; }
  [[nodiscard]] size_t stored_bytes() const { return component_bytes_ + sizeof(Trailer); }
  // The space in which a graph chooses its links. It has the same stored form. By the inner product every
  // vector is nearest to the same few long ones, which cannot take all those links. Inversion (Zhou and
  // others, 2019) gives a true metric in which the long vectors are neighbors of each other.
  [[nodiscard]] Space for_linking() const {
    return {component_, metric_ == Metric::kInnerProduct ? Metric::kInverted : metric_, dimensions_};
  }

  // Both write stored_bytes() to `out`, and return false if the size is wrong or a component is not finite.
  //
  // From little-endian components, which are kept as they are. Not for kScaledInt8.
  [[nodiscard]] bool from_bytes(Slice components, uint8_t* out) const;
  // From numbers, which are rounded to the component type. Also false if one is outside its range.
  [[nodiscard]] bool from_floats(std::span<const float> values, uint8_t* out) const;
  // Writes dimensions() numbers. With kScaledInt8 and kCosine, they are those of the unit vector. Only
  // that type needs the trailer.
  void to_floats(const uint8_t* stored, float* out) const;

  [[nodiscard]] Trailer trailer(const uint8_t* stored) const;
  void set_trailer(uint8_t* stored, Trailer trailer) const;

  // Symmetric, and never NaN.
  [[nodiscard]] float distance(View a, View b) const;
  [[nodiscard]] float distance(const uint8_t* a, const uint8_t* b) const {
    return distance(view(a), view(b));
  }
  [[nodiscard]] View view(const uint8_t* stored) const { return {stored, stored + component_bytes_}; }

 private:
  Component component_;
  Metric metric_;
  uint32_t dimensions_;
  uint32_t component_bytes_;
};

}  // namespace kvasir::vec
