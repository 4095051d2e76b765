// The properties of a chain of Bloom filters, and the size of each filter that follows from them. The
// arithmetic repeats that of valkey-bloom and RedisBloom step by step, because a replica must compute the
// same sizes.
#pragma once

#include <bit>
#include <cstdint>

#include "types/bloom/probes.h"

namespace kvasir::bloom {

// These limits apply to every chain, however it was created.
inline constexpr uint64_t kMaxBytes = uint64_t{64} << 30;
inline constexpr size_t kMaxFilters = 4096;
inline constexpr uint32_t kMaxHashes = 1100;  // the smallest error rate needs about 1080

enum class Scheme : uint8_t { kValkey, kRedis };

enum RedisOption : uint8_t { kExactSize = 1, kHash64 = 4, kNoScaling = 8 };

enum class Status : uint8_t {
  kOk,
  kFull,
  kTooLarge,
  kTooManyFilters,
  kErrorRateUnderflow,
  kOutOfMemory,
  kCorrupt,
};

// valkey-bloom's seed for filters without a random one.
inline constexpr Seed kFixedSeed = std::bit_cast<Seed>(
    std::array<uint64_t, 4>{0xda1178ea22f50f59, 0xd97b3e3b09d814a7, 0x8788983e738a891d, 0x83330728cd977f30});

inline bool is_fraction(double v) { return v > 0 && v < 1; }

struct Shape {
  uint64_t capacity = 0;
  uint64_t bytes = 0;
  uint32_t hashes = 0;
  // Only in Redis's scheme; otherwise 0.
  uint8_t exponent = 0;  // unless 0, the filter uses 2^exponent bits
  double error = 0;
  double bits_per_item = 0;
};

struct Recipe {
  Scheme scheme = Scheme::kValkey;
  uint32_t expansion = 0;  // 0: does not scale
  uint32_t options = 0;    // RedisOption; 0 in Valkey's scheme
  // Only in Valkey's scheme.
  bool random_seed = false;
  double error = 0;
  double ratio = 0.5;
  Seed seed{};

  [[nodiscard]] bool scales() const { return expansion != 0 && (options & kNoScaling) == 0; }
  [[nodiscard]] Probes probes(Slice item) const;
  // The error rate of the filter at `index`.
  [[nodiscard]] double error_of(size_t index, const Shape& shape) const;

  Status first_shape(uint64_t capacity, double requested_error, Shape* out) const;
  // The shape that follows `last` in a chain of `count` filters.
  Status next_shape(const Shape& last, size_t count, Shape* out) const;

  // Validation of untrusted input.
  [[nodiscard]] bool is_valid() const;
  [[nodiscard]] bool allows(const Shape& shape) const;
};

}  // namespace kvasir::bloom
