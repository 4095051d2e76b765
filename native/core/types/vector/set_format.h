// How a vector set turns a client's vector into the one that it stores: an optional projection to fewer
// dimensions, normalization, and quantization. Each step rounds as Redis does, so a replica of one server
// stores the same bits as the other.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "types/vector/flat_array.h"
#include "types/vector/space.h"

namespace kvasir::vec {

// The numbers are those of the RDB format.
enum class Quantization : uint8_t { kNone, kQ8, kBinary };

inline constexpr size_t kMinSetDegree = 4;
inline constexpr size_t kMaxProjectionEntries = size_t{1} << 24;

// The properties that a set's first element fixes.
struct SetShape {
  size_t dimensions = 1;
  size_t input_dimensions = 0;  // before the projection; 0 without one
  size_t degree = 16;
  Quantization quantization = Quantization::kQ8;

  [[nodiscard]] bool valid() const;
};

struct SetVector {
  std::vector<uint8_t> stored;  // its trailer has the length before normalization
  float range = 0;              // kQ8: the component of the unit vector that 127 stands for
};

class SetFormat {
 public:
  // The shape must be valid, and `matrix` empty or such that fits_matrix(). Without one, a projection uses
  // the first rows of a Hadamard matrix, as Redis does.
  explicit SetFormat(const SetShape& shape, Slice matrix = {});
  static bool fits_matrix(const SetShape& shape, Slice matrix);

  [[nodiscard]] const SetShape& shape() const { return shape_; }
  [[nodiscard]] const Space& space() const { return space_; }
  // Floats, in a row for each stored dimension.
  [[nodiscard]] Slice matrix() const;

  enum class Input : uint8_t { kOriginal, kProjected };
  // Nothing if the numbers, or their length, are not finite.
  [[nodiscard]] std::optional<SetVector> encode(std::vector<float> values, Input input) const;
  [[nodiscard]] SetVector zero() const;
  // From saved parts; nothing if `components` has the wrong size. What is not finite becomes the zero vector,
  // because Redis accepts infinity and then stores NaN.
  [[nodiscard]] std::optional<SetVector> restore(Slice components, float length, float range) const;
  // The vector after its projection, as far as quantization has kept it. kBinary keeps only the signs.
  [[nodiscard]] std::vector<float> decode(const uint8_t* stored, float range) const;

  [[nodiscard]] size_t bytes() const { return matrix_.bytes(); }
  void defrag(Relocator& relocator) { matrix_.defrag(relocator); }

 private:
  [[nodiscard]] std::vector<float> project(std::span<const float> values) const;
  void set_trailer(SetVector* vector, float length) const;

  SetShape shape_;
  Space space_;
  FlatArray<float> matrix_;
};

}  // namespace kvasir::vec
