#include "types/bloom/recipe.h"

#include <algorithm>
#include <cfloat>
#include <cmath>
#include <numbers>

#include "base/math/portable_math.h"

namespace kvasir::bloom {

namespace {

// RedisBloom rounds its constants to these digits.
constexpr double kRedisLn2 = 0.693147180559945, kRedisLn2Squared = 0.480453013918201;

// Exponentiation by squaring, which rounds in the same way as Rust's powi in valkey-bloom.
double power(double base, size_t exponent) {
  double result = 1;
  for (; exponent != 0; exponent /= 2, base *= base) {
    if (exponent % 2 != 0) result *= base;
  }
  return result;
}

Status valkey_shape(uint64_t capacity, double error, Shape* out) {
  constexpr double kLn2 = std::numbers::ln2;
  const auto items = static_cast<double>(capacity);
  const double bytes = std::ceil(items * std::log(error) / (-8 * (kLn2 * kLn2)));
  if (bytes > static_cast<double>(kMaxBytes)) return Status::kTooLarge;
  *out = {.capacity = capacity,
          .bytes = static_cast<uint64_t>(bytes),
          .hashes = static_cast<uint32_t>(std::max(1.0, std::round(bytes * 8 / items * kLn2)))};
  return Status::kOk;
}

double redis_hashes(double bits_per_item) { return std::ceil(kRedisLn2 * bits_per_item); }

Status redis_shape(uint64_t capacity, double error, bool exact_size, Shape* out) {
  if (error == 0) return Status::kErrorRateUnderflow;
  // This value is stored, so its last bit must not depend on the C library.
  const double per_item = -portable_log(error) / kRedisLn2Squared;
  const double needed = static_cast<double>(capacity) * per_item;
  if (needed > static_cast<double>(kMaxBytes * 8)) return Status::kTooLarge;
  *out = {.capacity = capacity,
          .hashes = static_cast<uint32_t>(redis_hashes(per_item)),
          .error = error,
          .bits_per_item = per_item};
  uint64_t bits = std::max(uint64_t{1}, static_cast<uint64_t>(needed));
  if (!exact_size) {
    out->exponent = static_cast<uint8_t>(std::bit_width(bits));
    bits = uint64_t{1} << out->exponent;
    out->capacity += static_cast<uint64_t>(std::floor(static_cast<double>(bits) - needed) / per_item);
  }
  out->bytes = (bits + 63) / 64 * 8;
  return Status::kOk;
}

}  // namespace

Probes Recipe::probes(Slice item) const {
  if (scheme == Scheme::kValkey) return Probes::sip(item, seed);
  return (options & kHash64) != 0 ? Probes::murmur64(item) : Probes::murmur32(item);
}

double Recipe::error_of(size_t index, const Shape& shape) const {
  return scheme == Scheme::kValkey ? error * power(ratio, index) : shape.error;
}

Status Recipe::first_shape(uint64_t capacity, double requested_error, Shape* out) const {
  CHECK(capacity > 0 && is_fraction(requested_error));
  if (scheme == Scheme::kValkey) return valkey_shape(capacity, requested_error, out);
  return redis_shape(capacity, std::min(requested_error, 0.25) * (scales() ? 0.5 : 1), true, out);
}

Status Recipe::next_shape(const Shape& last, size_t count, Shape* out) const {
  if (!scales()) return Status::kFull;
  if (count >= kMaxFilters) return Status::kTooManyFilters;
  if (last.capacity > uint64_t{INT64_MAX} / expansion) return Status::kTooLarge;
  const uint64_t capacity = last.capacity * expansion;
  if (scheme == Scheme::kRedis)
    return redis_shape(capacity, last.error / 2, (options & kExactSize) != 0, out);
  const double tightened = error_of(count, last);
  return tightened > DBL_MIN ? valkey_shape(capacity, tightened, out) : Status::kErrorRateUnderflow;
}

bool Recipe::is_valid() const {
  if (scheme == Scheme::kRedis) return (options & ~uint32_t{kExactSize | kHash64 | kNoScaling}) == 0;
  return is_fraction(error) && is_fraction(ratio);
}

bool Recipe::allows(const Shape& shape) const {
  if (shape.capacity == 0 || shape.capacity > INT64_MAX || shape.bytes == 0 || shape.bytes > kMaxBytes)
    return false;
  if (shape.hashes == 0 || shape.hashes > kMaxHashes) return false;
  if (scheme == Scheme::kValkey) return shape.exponent == 0 && shape.error == 0 && shape.bits_per_item == 0;
  return is_fraction(shape.error) && shape.hashes == redis_hashes(shape.bits_per_item) &&
         shape.exponent < 64 && uint64_t{1} << shape.exponent <= shape.bytes * 8;
}

}  // namespace kvasir::bloom
