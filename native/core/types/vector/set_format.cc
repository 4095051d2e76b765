#include "types/vector/set_format.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>

#include "types/vector/graph.h"

namespace kvasir::vec {

namespace {

constexpr float kQ8Steps = 127;

Component component_for(Quantization quantization) {
  return quantization == Quantization::kNone ? Component::kFloat32
         : quantization == Quantization::kQ8 ? Component::kScaledInt8
                                             : Component::kBit;
}

// Sums floats four at a time, unless their squares are too large or too small for that.
float length_in_floats(std::span<const float> values) {
  float sum = 0;
  const auto square = [&](size_t at) { return values[at] * values[at]; };
  size_t i = 0;
  for (; i + 4 <= values.size(); i += 4) sum += square(i) + square(i + 1) + square(i + 2) + square(i + 3);
  for (; i < values.size(); i++) sum += square(i);
  return std::isnormal(sum) ? std::sqrt(sum) : static_cast<float>(euclidean_length(values));
}

// Like lround(), but a loop of these needs no calls.
uint8_t round_to_byte(float value) {
  const auto whole = static_cast<int32_t>(value);
  return static_cast<uint8_t>(whole + static_cast<int32_t>(2 * (value - static_cast<float>(whole))));
}

}  // namespace

bool SetShape::valid() const {
  if (dimensions < 1 || dimensions > kMaxDimensions || degree < kMinSetDegree || degree > kMaxDegree ||
      quantization > Quantization::kBinary)
    return false;
  return input_dimensions == 0 ||
         (input_dimensions <= kMaxDimensions && input_dimensions * dimensions <= kMaxProjectionEntries);
}

SetFormat::SetFormat(const SetShape& shape, Slice matrix)
    : shape_(shape), space_(component_for(shape.quantization), Metric::kCosine, shape.dimensions) {
  CHECK(shape.valid());
  const size_t columns = shape.input_dimensions;
  matrix_.resize(shape.dimensions * columns);
  if (!matrix.empty()) {
    CHECK(fits_matrix(shape, matrix));
    memcpy(matrix_.begin(), matrix.data, matrix.size);
  } else if (columns > 0) {
    const float entry = 1 / std::sqrt(static_cast<float>(columns));
    for (size_t row = 0; row < shape.dimensions; row++) {
      for (size_t column = 0; column < columns; column++)
        matrix_[row * columns + column] = std::popcount(row & column) % 2 == 0 ? entry : -entry;
    }
  }
}

bool SetFormat::fits_matrix(const SetShape& shape, Slice matrix) {
  return matrix.size == shape.dimensions * shape.input_dimensions * sizeof(float);
}

Slice SetFormat::matrix() const {
  return matrix_.empty()
             ? Slice("")
             : Slice(reinterpret_cast<const char*>(matrix_.begin()), matrix_.size() * sizeof(float));
}

// Each row is summed in order. Several rows at a time keep the CPU busy.
std::vector<float> SetFormat::project(std::span<const float> values) const {
  CHECK(values.size() == shape_.input_dimensions);
  constexpr size_t kRows = 8;
  std::vector<float> projected(shape_.dimensions);
  for (size_t first = 0; first < projected.size(); first += kRows) {
    const float* rows[kRows];
    float sums[kRows] = {};
    for (size_t r = 0; r < kRows; r++)
      rows[r] = &matrix_[std::min(first + r, projected.size() - 1) * values.size()];
    for (size_t i = 0; i < values.size(); i++) {
      for (size_t r = 0; r < kRows; r++) sums[r] += rows[r][i] * values[i];
    }
    std::copy_n(sums, std::min(kRows, projected.size() - first), &projected[first]);
  }
  return projected;
}

std::optional<SetVector> SetFormat::encode(std::vector<float> values, Input input) const {
  if (input == Input::kOriginal && shape_.input_dimensions != 0) values = project(values);
  CHECK(values.size() == shape_.dimensions);
  const float length = length_in_floats(values);
  if (!std::isfinite(length)) return std::nullopt;
  if (length == 0) return zero();
  for (float& value : values) value /= length;

  SetVector vector{std::vector<uint8_t>(space_.stored_bytes())};
  if (shape_.quantization == Quantization::kQ8) {
    for (const float value : values) vector.range = std::max(vector.range, std::fabs(value));
    const float scale = kQ8Steps / vector.range;
    std::ranges::transform(values, vector.stored.begin(),
                           [scale](float value) { return round_to_byte(value * scale); });
  } else if (shape_.quantization == Quantization::kNone) {
    memcpy(vector.stored.data(), values.data(), space_.component_bytes());
  } else {
    CHECK(space_.from_floats(values, vector.stored.data()));
  }
  set_trailer(&vector, length);
  return vector;
}

void SetFormat::set_trailer(SetVector* vector, float length) const {
  const float scale = shape_.quantization == Quantization::kQ8 ? vector->range / kQ8Steps : 1;
  space_.set_trailer(vector->stored.data(), {scale, length});
}

std::optional<SetVector> SetFormat::restore(Slice components, float length, float range) const {
  if (components.size != space_.component_bytes()) return std::nullopt;
  SetVector vector{std::vector<uint8_t>(space_.stored_bytes())};
  bool finite = std::isfinite(length) && std::isfinite(range);
  if (shape_.quantization == Quantization::kQ8) {
    // Only a damaged file has a component of -128.
    std::ranges::replace_copy(components.view(), vector.stored.begin(), '\x80', '\x81');
    vector.range = range;
  } else {
    finite &= space_.from_bytes(components, vector.stored.data());
  }
  if (!finite) return zero();
  set_trailer(&vector, length);
  return vector;
}

SetVector SetFormat::zero() const {
  SetVector vector{std::vector<uint8_t>(space_.stored_bytes())};
  set_trailer(&vector, 1);
  return vector;
}

std::vector<float> SetFormat::decode(const uint8_t* stored, float range) const {
  std::vector<float> values(shape_.dimensions);
  space_.to_floats(stored, values.data());
  if (shape_.quantization == Quantization::kBinary) return values;
  const float length = space_.trailer(stored).length;
  for (size_t i = 0; i < values.size(); i++) {
    if (shape_.quantization == Quantization::kQ8)
      values[i] = static_cast<float>(static_cast<int8_t>(stored[i])) * range / kQ8Steps;
    values[i] *= length;
  }
  return values;
}

}  // namespace kvasir::vec
