#include "types/hyperloglog/hyperloglog.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>
#include <utility>

#include "base/hashing/murmur.h"

namespace kvasir::hll {

namespace {

constexpr unsigned kIndexBits = 14;
constexpr unsigned kRankBits = 64 - kIndexBits;
constexpr uint8_t kInvalidCache = 0x80;  // in the last byte of the cardinality

constexpr uint8_t kValueRun = 0x80;
constexpr uint8_t kLongZeroRun = 0x40;
constexpr uint8_t kMaxSparseValue = 32;
constexpr size_t kMaxValueRun = 4;
constexpr size_t kMaxShortZeroRun = 64;

// Part of the format: registers of two servers can be merged only if both hash alike.
constexpr uint64_t kHashSeed = 0xadc83b19;

uint8_t* registers_of(const String& s) { return s.data + kHeaderSize; }
const uint8_t* registers_of(Slice s) { return reinterpret_cast<const uint8_t*>(s.data) + kHeaderSize; }

Change raise_dense(uint8_t* registers, size_t index, uint8_t value) {
  if (value <= dense_register(registers, index)) return Change::kNone;
  set_dense_register(registers, index, value);
  return Change::kChanged;
}

// Adjacent registers of one value, and the size of their sparse encoding.
struct SparseRun {
  uint8_t value;
  size_t length;
  size_t bytes;
};

// False at the end of the string, or if it ends within the run.
bool read_run(const String& s, size_t at, SparseRun* run) {
  if (at >= s.size) return false;
  const uint8_t b = s.data[at];
  if (b >= kValueRun) {
    *run = {static_cast<uint8_t>((b >> 2 & 0x1f) + 1), size_t{b & 3u} + 1, 1};
  } else if (b < kLongZeroRun) {
    *run = {0, size_t{b} + 1, 1};
  } else {
    if (at + 1 == s.size) return false;
    *run = {0, (size_t{b & 0x3fu} << 8 | s.data[at + 1]) + 1, 2};
  }
  return true;
}

// Encodes the runs around an edit, joining neighbours of equal value. Only the first kJoinWindow runs are
// joined: PFADD is replicated as a command, and must give the same bytes on a Valkey replica.
class RunEncoder {
 public:
  static constexpr size_t kJoinWindow = 6;

  void append(const SparseRun& run) {
    appended_++;
    if (run.value != 0 && run.value == last_.value && last_.length + run.length <= kMaxValueRun) {
      last_.length += run.length;
      size_--;
    } else {
      last_ = run;
    }
    const size_t n = last_.length - 1;
    if (last_.bytes == 2) bytes_[size_++] = static_cast<uint8_t>(kLongZeroRun | n >> 8);
    bytes_[size_++] = static_cast<uint8_t>(last_.value == 0 ? n : kValueRun | (last_.value - 1U) << 2 | n);
  }

  [[nodiscard]] bool full() const { return appended_ == kJoinWindow; }

  // Replaces the bytes [from, to) of the string with the encoded runs.
  void splice_into(String& s, size_t from, size_t to) const {
    const size_t tail = s.size - to;
    const size_t new_size = from + size_ + tail;
    if (new_size > s.size) s.resize(new_size);
    memmove(s.data + from + size_, s.data + to, tail);
    memcpy(s.data + from, bytes_, size_);
    if (new_size < s.size) s.resize(new_size);
  }

 private:
  uint8_t bytes_[2 * kJoinWindow];
  size_t size_ = 0;
  size_t appended_ = 0;
  SparseRun last_{};
};

// Converts to dense and raises the register, for an update that the sparse encoding cannot hold.
Change raise_in_dense(String& s, size_t index, uint8_t value) {
  if (!to_dense(s)) return Change::kCorrupt;
  return raise_dense(registers_of(s), index, value);
}

// The start of a run, from which a search may begin.
struct SparsePlace {
  size_t at = kHeaderSize;
  size_t index = 0;  // of its first register
};

// A place shortly before the run that holds the register, or the first run. Reads eight runs at once where
// all have one byte.
SparsePlace place_before(const String& s, size_t index) {
  constexpr uint64_t kEachByte = 0x0101010101010101, kEvenBytes = 0x00ff00ff00ff00ff;
  SparsePlace before, last, place;
  while (place.index <= index && place.at + sizeof(uint64_t) <= s.size) {
    before = last;
    last = place;
    uint64_t runs = 0;
    memcpy(&runs, s.data + place.at, sizeof runs);
    const uint64_t values = runs >> 7 & kEachByte;
    if ((runs >> 6 & kEachByte & ~values) != 0) {
      SparseRun run{};
      read_run(s, place.at, &run);
      place = {place.at + run.bytes, place.index + run.length};
      continue;
    }
    const uint64_t lengths = (runs & ~(values * 0xfc)) + kEachByte;
    const uint64_t pairs = (lengths & kEvenBytes) + (lengths >> 8 & kEvenBytes);
    place = {place.at + sizeof runs, place.index + (pairs * 0x0001000100010001 >> 48)};
  }
  return before;
}

// `from` is before the run that holds the register, or at the first run. It advances to a place that is
// so for any later register.
Change raise_sparse(String& s, size_t index, uint8_t value, size_t sparse_max_bytes, SparsePlace* from) {
  if (value > kMaxSparseValue) return raise_in_dense(s, index, value);

  SparseRun previous{}, run{};
  size_t at = from->at;
  size_t offset = index - from->index;  // of the register, from the start of `run`
  SparsePlace unchanged = *from;        // the run before `previous`
  for (;; at += run.bytes, offset -= run.length, previous = run) {
    if (!read_run(s, at, &run)) return Change::kCorrupt;
    if (offset < run.length) break;
    unchanged = {at - previous.bytes, index - offset - previous.length};
  }
  *from = unchanged;
  if (run.value >= value) return Change::kNone;

  // Split the run around the register. The size limit applies before any joining.
  RunEncoder encoder;
  if (previous.length != 0) encoder.append(previous);
  size_t split_size = s.size - run.bytes;
  const std::pair<uint8_t, size_t> pieces[] = {
      {run.value, offset}, {value, 1}, {run.value, run.length - offset - 1}};
  for (const auto& [piece_value, length] : pieces) {
    if (length == 0) continue;
    const size_t bytes = length > kMaxShortZeroRun ? 2 : 1;
    encoder.append({piece_value, length, bytes});
    split_size += bytes;
  }
  if (split_size > std::max(s.size, sparse_max_bytes)) return raise_in_dense(s, index, value);

  size_t end = at + run.bytes;
  for (; !encoder.full() && read_run(s, end, &run); end += run.bytes) encoder.append(run);
  encoder.splice_into(s, at - previous.bytes, end);
  invalidate_cardinality(s.data);
  return Change::kChanged;
}

Change raise(String& s, size_t index, uint8_t value, size_t sparse_max_bytes, SparsePlace* from) {
  if (encoding_of(s.slice()) == Encoding::kDense) return raise_dense(registers_of(s), index, value);
  return raise_sparse(s, index, value, sparse_max_bytes, from);
}

// Otmar Ertl, New cardinality estimation algorithms for HyperLogLog sketches, 2017: sigma and tau.
double sigma(double x) {
  if (x == 1) return std::numeric_limits<double>::infinity();
  double y = 1;
  double z = x;
  for (;;) {
    x *= x;
    const double last = z;
    z += x * y;
    y += y;
    if (last == z) return z;
  }
}

double tau(double x) {
  if (x == 0 || x == 1) return 0;
  double y = 1;
  double z = 1 - x;
  for (;;) {
    x = std::sqrt(x);
    const double last = z;
    y *= 0.5;
    z -= (1 - x) * (1 - x) * y;
    if (last == z) return z / 3;
  }
}

// The order of these operations decides the last digit of large estimates.
uint64_t estimate(const uint32_t* histogram) {
  constexpr double kAlpha = 0.721347520444481703680;  // 1 / (2 ln 2)
  constexpr double m = kRegisters;
  double z = m * tau((m - histogram[kRankBits + 1]) / m);
  for (size_t j = kRankBits; j >= 1; j--) {
    z += histogram[j];
    z *= 0.5;
  }
  z += m * sigma(histogram[0] / m);
  return static_cast<uint64_t>(std::llround(kAlpha * m * m / z));
}

}  // namespace

void write_empty(uint8_t* out) {
  memset(out, 0, kHeaderSize);
  memcpy(out, "HYLL", 4);
  out[4] = static_cast<uint8_t>(Encoding::kSparse);
  out[kHeaderSize] = static_cast<uint8_t>(kLongZeroRun | (kRegisters - 1) >> 8);
  out[kHeaderSize + 1] = static_cast<uint8_t>(kRegisters - 1);
}

bool is_hll(Slice s) {
  if (s.size < kHeaderSize || memcmp(s.data, "HYLL", 4) != 0) return false;
  const auto encoding = static_cast<uint8_t>(s[4]);
  if (encoding > static_cast<uint8_t>(Encoding::kSparse)) return false;
  return encoding_of(s) != Encoding::kDense || s.size == kDenseSize;
}

bool cached_cardinality(Slice s, uint64_t* cardinality) {
  if ((static_cast<uint8_t>(s[15]) & kInvalidCache) != 0) return false;
  memcpy(cardinality, s.data + 8, 8);
  return true;
}
void cache_cardinality(uint8_t* data, uint64_t cardinality) { memcpy(data + 8, &cardinality, 8); }
void invalidate_cardinality(uint8_t* data) { data[15] |= kInvalidCache; }

uint8_t dense_register(const uint8_t* registers, size_t index) {
  // Reads a second byte only if the register extends into it, so that the last register reads nothing past
  // the end.
  const size_t bit = index * kRegisterBits;
  unsigned v = registers[bit / 8];
  if (bit % 8 > 2) v |= static_cast<unsigned>(registers[bit / 8 + 1]) << 8;
  return static_cast<uint8_t>(v >> bit % 8 & 63);
}

void set_dense_register(uint8_t* registers, size_t index, uint8_t value) {
  const size_t bit = index * kRegisterBits;
  const unsigned mask = 63u << bit % 8;
  const unsigned v = static_cast<unsigned>(value) << bit % 8;
  uint8_t* p = registers + bit / 8;
  p[0] = static_cast<uint8_t>((p[0] & ~mask) | v);
  if (bit % 8 > 2) p[1] = static_cast<uint8_t>((p[1] & ~(mask >> 8)) | v >> 8);
}

Register register_of(Slice element) {
  const uint64_t hash = seeded_murmur64(element, kHashSeed);
  const uint64_t rest = hash >> kIndexBits | uint64_t{1} << kRankBits;
  return {hash & (kRegisters - 1), static_cast<uint8_t>(std::countr_zero(rest) + 1)};
}

Change add(String& s, Slice element, size_t sparse_max_bytes) {
  const auto [index, value] = register_of(element);
  if (encoding_of(s.slice()) == Encoding::kDense) return raise_dense(registers_of(s), index, value);
  SparsePlace from = place_before(s, index);
  return raise_sparse(s, index, value, sparse_max_bytes, &from);
}

void raise_all(String& s, const uint8_t* raw, size_t sparse_max_bytes) {
  SparsePlace from;
  for (size_t first = 0; first < kRegisters; first += sizeof(uint64_t)) {
    uint64_t eight;
    memcpy(&eight, raw + first, sizeof eight);
    for (size_t i = first; eight != 0; i++, eight >>= 8) {
      if (raw[i] != 0) raise(s, i, raw[i], sparse_max_bytes, &from);
    }
  }
}

bool to_dense(String& s) {
  if (encoding_of(s.slice()) == Encoding::kDense) return true;
  uint8_t raw[kRegisters] = {};
  if (!merge(raw, s.slice())) return false;
  s.resize(kDenseSize);
  s.data[4] = static_cast<uint8_t>(Encoding::kDense);
  simd::kernels().hll_pack(registers_of(s), raw);
  return true;
}

void merge_dense(uint8_t* raw, std::span<const Slice> strings) {
  std::array<const uint8_t*, 16> registers;
  while (!strings.empty()) {
    const size_t n = std::min(strings.size(), registers.size());
    for (size_t i = 0; i < n; i++) registers[i] = registers_of(strings[i]);
    simd::kernels().hll_merge(raw, registers.data(), n);
    strings = strings.subspan(n);
  }
}

bool merge(uint8_t* raw, Slice s) {
  if (encoding_of(s) == Encoding::kDense) {
    merge_dense(raw, {&s, 1});
    return true;
  }
  size_t index = 0;
  bool fits = true;
  for_each_run(s, [&](uint8_t value, size_t length, bool) {
    fits = length <= kRegisters - index;
    if (!fits) return false;
    const size_t end = index + length;
    if (value == 0) index = end;
    for (; index < end; index++) {
      if (value > raw[index]) raw[index] = value;
    }
    return true;
  });
  return fits && index == kRegisters;
}

bool cardinality(Slice s, uint64_t* result) {
  uint32_t histogram[simd::kHllValues] = {};
  if (encoding_of(s) == Encoding::kDense) {
    simd::kernels().hll_count_dense(registers_of(s), histogram);
  } else {
    size_t index = 0;
    for_each_run(s, [&](uint8_t value, size_t length, bool) {
      if (length > kRegisters - index) {
        index = 0;
        return false;
      }
      index += length;
      histogram[value] += static_cast<uint32_t>(length);
      return true;
    });
    if (index != kRegisters) return false;
  }
  *result = estimate(histogram);
  return true;
}

uint64_t cardinality_of_raw(const uint8_t* raw) {
  uint32_t histogram[simd::kHllValues];
  simd::kernels().hll_count_raw(raw, histogram);
  return estimate(histogram);
}

}  // namespace kvasir::hll
