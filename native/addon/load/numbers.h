// Where the numbers in requests come from.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <numeric>
#include <optional>

namespace kvasir::load {

// splitmix64 (Steele, Lea, Flood 2014), then Lemire's multiplication into the range.
class Dice {
 public:
  explicit Dice(uint64_t seed) : state_(seed) {}

  // Uniform in [0, n).
  uint64_t below(uint64_t n) {
    uint64_t z = (state_ += 0x9e3779b97f4a7c15);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    z ^= z >> 31;
    return static_cast<uint64_t>((static_cast<unsigned __int128>(z) * n) >> 64);
  }

 private:
  uint64_t state_;
};

// Zipf's law, from the inverse of its continuous form. Popular numbers are scattered over [0, n).
class Zipf {
 public:
  // The exponent is below 1.
  Zipf(uint64_t n, double exponent)
      : n_(n),
        stride_(n * 618'034 / 1'000'000),
        power_(1 - exponent),
        low_(std::pow(0.5, power_)),
        span_(std::pow(static_cast<double>(n) + 0.5, power_) - low_) {
    while (std::gcd(stride_, n) != 1) stride_++;
  }

  uint64_t draw(Dice& dice) const {
    const double uniform = static_cast<double>(dice.below(uint64_t{1} << 53)) * 0x1p-53;
    const auto rank = static_cast<uint64_t>(std::pow(low_ + uniform * span_, 1 / power_) - 0.5);
    return static_cast<uint64_t>(static_cast<unsigned __int128>(rank) * stride_ % n_);
  }

 private:
  uint64_t n_, stride_;
  double power_, low_, span_;
};

class Numbers {
 public:
  // `first_serial` is the first number that serial() gives.
  Numbers(uint64_t keyspace, bool sequential, uint64_t seed, uint64_t first_serial, double zipf = 0)
      : keyspace_(keyspace), dice_(seed), serial_(first_serial), sequential_(sequential) {
    if (zipf > 0) zipf_.emplace(keyspace, zipf);
  }

  // Of a key: random in [0, keyspace), or 0, 1, 2 … wrapping at keyspace.
  uint64_t key() {
    if (!sequential_) return zipf_ ? zipf_->draw(dice_) : dice_.below(keyspace_);
    const uint64_t n = counter_++;
    if (counter_ == keyspace_) counter_ = 0;
    return n;
  }
  uint64_t below(uint64_t n) { return dice_.below(n); }
  void fill_with_noise(char* out, size_t size) {
    for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
      const uint64_t word = dice_.below(UINT64_MAX);
      std::memcpy(out + at, &word, std::min(sizeof word, size - at));
    }
  }
  uint64_t serial() { return serial_++; }
  uint64_t keyspace() const { return keyspace_; }

 private:
  uint64_t keyspace_;
  Dice dice_;
  uint64_t counter_ = 0;
  uint64_t serial_;
  bool sequential_;
  std::optional<Zipf> zipf_;
};

}  // namespace kvasir::load
