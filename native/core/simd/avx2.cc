// Kernels for AVX2: 32 bytes at a time.
#include "simd/sets.h"

#ifdef KVASIR_X86
#include <immintrin.h>

#include <cstring>

#define KVASIR_TARGET __attribute__((target("avx2,popcnt")))

namespace kvasir::simd {

namespace {

KVASIR_TARGET inline __m256i load(const uint8_t* p) {
  return _mm256_loadu_si256(reinterpret_cast<const __m256i*>(p));
}
KVASIR_TARGET inline void store(uint8_t* p, __m256i v) {
  _mm256_storeu_si256(reinterpret_cast<__m256i*>(p), v);
}

// Popcount of each 64-bit lane, using a 16-entry lookup table for both nibbles of every byte.
KVASIR_TARGET inline __m256i count_lanes(__m256i v) {
  const __m256i table = _mm256_setr_epi8(0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4, 0, 1, 1, 2, 1, 2, 2,
                                         3, 1, 2, 2, 3, 2, 3, 3, 4);
  const __m256i half = _mm256_set1_epi8(15);
  const __m256i low = _mm256_shuffle_epi8(table, _mm256_and_si256(v, half));
  const __m256i high = _mm256_shuffle_epi8(table, _mm256_and_si256(_mm256_srli_epi16(v, 4), half));
  return _mm256_sad_epu8(_mm256_add_epi8(low, high), _mm256_setzero_si256());
}

// A bitwise full adder: adds a and b to *sum and returns the carry.
KVASIR_TARGET inline __m256i add_bits(__m256i* sum, __m256i a, __m256i b) {
  const __m256i u = _mm256_xor_si256(a, b);
  const __m256i carry = _mm256_or_si256(_mm256_and_si256(a, b), _mm256_and_si256(u, *sum));
  *sum = _mm256_xor_si256(u, *sum);
  return carry;
}

KVASIR_TARGET inline uint64_t sum_lanes(__m256i v) {
  const __m128i two = _mm_add_epi64(_mm256_castsi256_si128(v), _mm256_extracti128_si256(v, 1));
  return static_cast<uint64_t>(_mm_cvtsi128_si64(two)) + static_cast<uint64_t>(_mm_extract_epi64(two, 1));
}

// Harley-Seal popcount: carry-save adders leave only one vector in sixteen to be counted (Mula, Kurz, Lemire:
// Faster population counts using AVX2 instructions, 2018).
struct Counter {
  __m256i ones, twos, fours, eights, sixteens;

  KVASIR_TARGET Counter() { ones = twos = fours = eights = sixteens = _mm256_setzero_si256(); }
  // Counts the set bits of the 512 bytes at p.
  [[gnu::always_inline]] KVASIR_TARGET inline void add(const uint8_t* p) {
    __m256i carry2[2], carry4[2], carry8[2];
    for (size_t h = 0; h < 2; h++) {
      for (size_t q = 0; q < 2; q++) {
        const uint8_t* at = p + h * 256 + q * 128;
        carry2[0] = add_bits(&ones, load(at), load(at + 32));
        carry2[1] = add_bits(&ones, load(at + 64), load(at + 96));
        carry4[q] = add_bits(&twos, carry2[0], carry2[1]);
      }
      carry8[h] = add_bits(&fours, carry4[0], carry4[1]);
    }
    sixteens = _mm256_add_epi64(sixteens, count_lanes(add_bits(&eights, carry8[0], carry8[1])));
  }
  [[nodiscard]] KVASIR_TARGET __m256i total() const {
    __m256i sum = _mm256_slli_epi64(sixteens, 4);
    sum = _mm256_add_epi64(sum, _mm256_slli_epi64(count_lanes(eights), 3));
    sum = _mm256_add_epi64(sum, _mm256_slli_epi64(count_lanes(fours), 2));
    sum = _mm256_add_epi64(sum, _mm256_slli_epi64(count_lanes(twos), 1));
    return _mm256_add_epi64(sum, count_lanes(ones));
  }
};

constexpr size_t kMixedBytes = 512 + 128;
constexpr size_t kPrefetchDistance = 2048;

// Counts the kMixedBytes at p: 512 in `counter`, and the rest in the result. The scalar units count that rest
// while the vector units are busy.
KVASIR_TARGET inline uint64_t count_mixed(const uint8_t* p, Counter* counter) {
  for (size_t at = 0; at < kMixedBytes; at += 64) __builtin_prefetch(p + kPrefetchDistance + at);
  counter->add(p);
  uint64_t bits = 0;
#pragma GCC unroll 16
  for (size_t at = 512; at < kMixedBytes; at += 8) {
    uint64_t word = 0;
    memcpy(&word, p + at, sizeof word);
    bits += static_cast<uint64_t>(_mm_popcnt_u64(word));
  }
  return bits;
}

KVASIR_TARGET uint64_t popcount(const uint8_t* p, size_t n) {
  __m256i total = _mm256_setzero_si256();
  uint64_t scalar_bits = 0;
  if (n >= 512) {
    // A load across cache lines costs double, so align first.
    const size_t head = -reinterpret_cast<uintptr_t>(p) & 31;
    scalar_bits = kSse42.popcount(p, head);
    p += head;
    n -= head;
    Counter counter;
    if (n >= kStreamsFrom) {
      constexpr size_t kStreams = 8;
      const size_t each = stream_bytes(n, kStreams);
      for (size_t i = 0; i < each; i += 512) {
        for (size_t s = 0; s < kStreams; s++) counter.add(p + s * each + i);
      }
      p += kStreams * each;
      n -= kStreams * each;
    }
    for (; n >= kPrefetchDistance + kMixedBytes; p += kMixedBytes, n -= kMixedBytes)
      scalar_bits += count_mixed(p, &counter);
    for (; n >= 512; p += 512, n -= 512) counter.add(p);
    total = counter.total();
  }
  for (; n >= 32; p += 32, n -= 32) total = _mm256_add_epi64(total, count_lanes(load(p)));
  return scalar_bits + sum_lanes(total) + kSse42.popcount(p, n);
}

KVASIR_TARGET size_t prefix_of(const uint8_t* p, size_t n, uint8_t value) {
  const __m256i all = _mm256_set1_epi8(static_cast<char>(value));
  size_t i = 0;
  for (; i + 128 <= n; i += 128) {
    const __m256i x =
        _mm256_or_si256(_mm256_xor_si256(load(p + i), all), _mm256_xor_si256(load(p + i + 32), all));
    const __m256i y =
        _mm256_or_si256(_mm256_xor_si256(load(p + i + 64), all), _mm256_xor_si256(load(p + i + 96), all));
    const __m256i other = _mm256_or_si256(x, y);
    if (!_mm256_testz_si256(other, other)) break;
  }
  return i + portable::prefix_of(p + i, n - i, value);
}

KVASIR_TARGET void bit_and(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n) {
  size_t i = 0;
  for (; i + 32 <= n; i += 32) store(out + i, _mm256_and_si256(load(a + i), load(b + i)));
  portable::bit_and(out + i, a + i, b + i, n - i);
}
KVASIR_TARGET void bit_or(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n) {
  size_t i = 0;
  for (; i + 32 <= n; i += 32) store(out + i, _mm256_or_si256(load(a + i), load(b + i)));
  portable::bit_or(out + i, a + i, b + i, n - i);
}
KVASIR_TARGET void bit_xor(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n) {
  size_t i = 0;
  for (; i + 32 <= n; i += 32) store(out + i, _mm256_xor_si256(load(a + i), load(b + i)));
  portable::bit_xor(out + i, a + i, b + i, n - i);
}
KVASIR_TARGET void bit_not(uint8_t* out, const uint8_t* a, size_t n) {
  const __m256i ones = _mm256_set1_epi8(-1);
  size_t i = 0;
  for (; i + 32 <= n; i += 32) store(out + i, _mm256_xor_si256(load(a + i), ones));
  portable::bit_not(out + i, a + i, n - i);
}

constexpr size_t kBlockBytes = 24;  // 32 dense registers
constexpr size_t kBlocksPerPass = 4;
constexpr size_t kPassBytes = kBlocksPerPass * kBlockBytes;

// Loads a block so that each 16-bit lane has two registers: in bits 0 to 11 of an even lane, and 4 to 15 of
// an odd one. Unless kAtEdge, it also reads four bytes on either side of the block.
template <bool kAtEdge>
KVASIR_TARGET inline __m256i load_pairs(const uint8_t* block) {
  const __m128i from_0 = _mm_setr_epi8(0, 1, 1, 2, 3, 4, 4, 5, 6, 7, 7, 8, 9, 10, 10, 11);
  const __m128i from_4 = _mm_setr_epi8(4, 5, 5, 6, 7, 8, 8, 9, 10, 11, 11, 12, 13, 14, 14, 15);
  if (!kAtEdge) return _mm256_shuffle_epi8(load(block - 4), _mm256_setr_m128i(from_4, from_0));
  const __m256i bytes = _mm256_loadu2_m128i(reinterpret_cast<const __m128i*>(block + 8),
                                            reinterpret_cast<const __m128i*>(block));
  return _mm256_shuffle_epi8(bytes, _mm256_setr_m128i(from_0, from_4));
}

// Merges the kPassBytes at offset `at` of each source. The maxima are taken where the registers lie in their
// lanes, so that only the result has to be shifted into bytes.
template <bool kAtEdge>
[[gnu::always_inline]] KVASIR_TARGET inline void merge_pass(uint8_t* raw, const uint8_t* const* dense,
                                                            size_t n, size_t at) {
  // With __m256i, GCC keeps each maximum in two registers.
  using Lanes = uint16_t __attribute__((vector_size(32)));
  const auto first_bits = reinterpret_cast<Lanes>(_mm256_set1_epi32(0x03f0003f));
  Lanes first[kBlocksPerPass] = {}, second[kBlocksPerPass] = {};
  for (size_t s = 0; s < n; s++) {
#pragma GCC unroll 4
    for (size_t b = 0; b < kBlocksPerPass; b++) {
      const auto pairs = reinterpret_cast<Lanes>(load_pairs<kAtEdge>(dense[s] + at + b * kBlockBytes));
      const Lanes x = pairs & first_bits, y = pairs & (first_bits << 6), most_x = first[b],
                  most_y = second[b];
      first[b] = x > most_x ? x : most_x;
      second[b] = y > most_y ? y : most_y;
    }
  }
  const auto align_lanes = reinterpret_cast<Lanes>(_mm256_set1_epi32(0x00010010));
#pragma GCC unroll 4
  for (size_t b = 0; b < kBlocksPerPass; b++) {
    const Lanes bytes = first[b] * align_lanes >> 4 | second[b] * align_lanes >> 2;
    store(raw + 32 * b, _mm256_max_epu8(load(raw + 32 * b), reinterpret_cast<__m256i>(bytes)));
  }
}

KVASIR_TARGET void hll_merge(uint8_t* raw, const uint8_t* const* dense, size_t n) {
  if (n == 0) return;
  constexpr size_t kLastPass = kHllDenseBytes - kPassBytes, kPassRegisters = 32 * kBlocksPerPass;
  merge_pass<true>(raw, dense, n, 0);
  for (size_t at = kPassBytes; at < kLastPass; at += kPassBytes)
    merge_pass<false>(raw += kPassRegisters, dense, n, at);
  merge_pass<true>(raw + kPassRegisters, dense, n, kLastPass);
}

KVASIR_TARGET void hll_pack(uint8_t* dense, const uint8_t* raw) {
  const __m256i squeeze = _mm256_setr_epi8(0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, -1, -1, -1, -1, 0, 1, 2, 4,
                                           5, 6, 8, 9, 10, 12, 13, 14, -1, -1, -1, -1);
  const __m256i join = _mm256_setr_epi32(0, 1, 2, 4, 5, 6, 3, 7);
  for (size_t i = 0; i < kHllRegisters; i += 32, dense += 24) {
    const __m256i pairs = _mm256_maddubs_epi16(load(raw + i), _mm256_set1_epi16(0x4001));  // a + 64 b
    const __m256i fours = _mm256_madd_epi16(pairs, _mm256_set1_epi32(0x10000001));  // ... + 4096 (c + 64 d)
    const __m256i joined = _mm256_permutevar8x32_epi32(_mm256_shuffle_epi8(fours, squeeze), join);
    _mm_storeu_si128(reinterpret_cast<__m128i*>(dense), _mm256_castsi256_si128(joined));
    _mm_storel_epi64(reinterpret_cast<__m128i*>(dense + 16), _mm256_extracti128_si256(joined, 1));
  }
}

// For histogram_inl.h.
using Vector = __m256i;
constexpr uint8_t kFirstIndex = 0x70;  // a shuffle gives 0 for an index from 0x80 on
KVASIR_TARGET inline Vector look_up(const uint8_t* table, Vector indexes) {
  return _mm256_shuffle_epi8(
      _mm256_broadcastsi128_si256(_mm_loadu_si128(reinterpret_cast<const __m128i*>(table))), indexes);
}
KVASIR_TARGET inline bool any_outside(Vector indexes) { return _mm256_movemask_epi8(indexes) != 0; }
KVASIR_TARGET inline uint32_t sum_bytes(Vector v) {
  return static_cast<uint32_t>(sum_lanes(_mm256_sad_epu8(v, _mm256_setzero_si256())));
}

}  // namespace
}  // namespace kvasir::simd

#include "simd/histogram_inl.h"

namespace kvasir::simd {

const Kernels kAvx2 = {"avx2",  popcount,  prefix_of, bit_and,         bit_or,        bit_xor,
                       bit_not, hll_merge, hll_pack,  hll_count_dense, hll_count_raw, &kAvx2Distances};

}  // namespace kvasir::simd
#endif
