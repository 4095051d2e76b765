#include "types/time_series/chunk.h"

#include <bit>

namespace kvasir::ts {

namespace {

// The bits of a change of interval, by the number of 1 bits that announce it.
constexpr unsigned kChangeBits[] = {0, 5, 8, 11, 15, 32, 64};
constexpr unsigned kLongestPrefix = 6, kWindowBits = 11;

// `bits` is 1 to 64.
uint64_t low_bits(uint64_t v, unsigned bits) { return v & (UINT64_MAX >> (64 - bits)); }
int64_t sign_extended(uint64_t v, unsigned bits) {
  return static_cast<int64_t>(v << (64 - bits)) >> (64 - bits);
}
Time wrapping_sum(Time a, Time b) {
  return static_cast<Time>(static_cast<uint64_t>(a) + static_cast<uint64_t>(b));
}

// Safe on any data: the bits after its end are zeros.
struct Decoder {
  Slice data;
  Chunk::Tail tail;

  // At least 57 bits.
  [[nodiscard, gnu::always_inline]] uint64_t peek() const {
    const size_t at = tail.bits / 8;
    uint64_t word = 0;
    if (at + 8 <= data.size) [[likely]] {
      memcpy(&word, data.data + at, 8);
    } else {
      for (size_t i = data.size; i > at; i--) word = word << 8 | static_cast<uint8_t>(data[i - 1]);
    }
    return word >> (tail.bits % 8);
  }

  [[gnu::always_inline]] uint64_t take(unsigned bits) {
    uint64_t word = peek();
    if (bits > 57) {
      tail.bits += 32;
      word |= peek() << 32;
      tail.bits -= 32;
    }
    tail.bits += bits;
    return low_bits(word, bits);
  }

  // Returns false for an invalid window.
  [[gnu::always_inline]] bool next() {
    // Branches, unlike computed lengths, let the processor start on the next sample early.
    uint64_t code = peek();
    if ((code & 1) == 0) {
      tail.bits++;
      code >>= 1;
    } else {
      const unsigned ones = std::min<unsigned>(std::countr_one(code), kLongestPrefix);
      tail.bits += std::min(ones + 1, kLongestPrefix);
      tail.interval = wrapping_sum(tail.interval, sign_extended(take(kChangeBits[ones]), kChangeBits[ones]));
      code = peek();
    }
    tail.sample.time = wrapping_sum(tail.sample.time, tail.interval);

    tail.bits++;
    if ((code & 1) == 0) return true;
    tail.bits++;
    if ((code & 2) != 0) {
      tail.bits += kWindowBits;
      tail.leading = code >> 2 & 31;
      tail.trailing = static_cast<uint8_t>(63 - tail.leading - (code >> 7 & 63));
    }
    if (tail.leading + tail.trailing >= 64) return false;
    const uint64_t difference = take(64 - tail.leading - tail.trailing) << tail.trailing;
    tail.sample.value = std::bit_cast<double>(std::bit_cast<uint64_t>(tail.sample.value) ^ difference);
    return true;
  }

  [[gnu::always_inline]] bool next_plain() {
    if (tail.bits / 8 + sizeof(Sample) > data.size) return false;
    memcpy(&tail.sample, data.data + tail.bits / 8, sizeof(Sample));
    tail.bits += 8 * sizeof(Sample);
    return true;
  }
};

}  // namespace

Chunk::Chunk(Sample first, bool compressed)
    : first_(first), tail_{first}, nans_(std::isnan(first.value) ? 1 : 0), compressed_(compressed) {
  if (compressed) return;
  put(first.time, 64);
  put(std::bit_cast<uint64_t>(first.value), 64);
}

std::optional<Chunk> Chunk::parse(Sample first, bool compressed, uint64_t count, Slice data) {
  Decoder in{data, {first}};
  if (count == 0 || data.size > kMaxBytes || (!compressed && !in.next_plain()) || in.tail.sample.time < 0)
    return std::nullopt;
  Chunk chunk(in.tail.sample, compressed);
  for (; chunk.count_ < count; chunk.count_++) {
    const Time before = in.tail.sample.time;
    if (!(compressed ? in.next() : in.next_plain()) || in.tail.sample.time <= before ||
        in.tail.bits > data.size * 8)
      return std::nullopt;
    if (std::isnan(in.tail.sample.value)) chunk.nans_++;
  }
  chunk.adopt(data, in.tail, 0);
  return chunk;
}

bool Chunk::parse_unordered(Sample first, bool compressed, uint64_t count, Slice data,
                            std::vector<Sample>* out) {
  if (data.size > kMaxBytes) return false;
  Decoder in{data, {first}};
  for (uint64_t i = 0; i < count; i++) {
    const bool decoded = compressed ? i == 0 || in.next() : in.next_plain();
    if (!decoded || in.tail.sample.time < 0 || in.tail.bits > data.size * 8) return false;
    out->push_back(in.tail.sample);
  }
  return true;
}

void Chunk::adopt(Slice codes, Tail tail, size_t min_capacity) {
  tail_ = tail;
  const uint32_t bits = tail.bits;
  if (bits > 0) buffer_ = SharedBuffer(std::max(data().size, min_capacity), {codes.data, (bits + 7) / 8});
  if (bits % 64 != 0) buffer_.words()[bits / 64] &= low_bits(UINT64_MAX, bits % 64);
}

void Chunk::grow(size_t needed, size_t max_bytes) {
  buffer_ = SharedBuffer(std::min(mem_good_size(needed * 3 / 2), max_bytes), data());
}

bool Chunk::reserve(unsigned bits, size_t max_bytes) {
  const size_t needed = (size_t{tail_.bits} + bits + 63) / 64 * 8;
  if (needed > max_bytes) return false;
  if (needed > buffer_.capacity() || buffer_.is_shared()) grow(needed, max_bytes);
  return true;
}

void Chunk::put(uint64_t value, unsigned bits) {
  value = low_bits(value, bits);
  uint64_t* const word = buffer_.words() + tail_.bits / 64;
  const unsigned used = tail_.bits % 64;
  word[0] |= value << used;
  if (used + bits > 64) word[1] = value >> (64 - used);
  tail_.bits += bits;
}

bool Chunk::append_compressed(Sample sample, size_t max_bytes) {
  const Time interval = sample.time - last().time, change = interval - tail_.interval;
  unsigned ones = change == 0 ? 0 : 1;
  while (ones > 0 && sign_extended(change, kChangeBits[ones]) != change) ones++;
  const unsigned prefix = std::min(ones + 1, kLongestPrefix);

  const uint64_t difference = std::bit_cast<uint64_t>(sample.value) ^ std::bit_cast<uint64_t>(last().value);
  const unsigned leading = std::min(std::countl_zero(difference), 31),
                 trailing = std::countr_zero(difference);
  const unsigned width = 64 - leading - trailing, old_width = 64 - tail_.leading - tail_.trailing;
  const bool keeps_window =
      leading >= tail_.leading && trailing >= tail_.trailing && old_width < width + kWindowBits;
  const unsigned value_bits = difference == 0 ? 1 : 2 + (keeps_window ? old_width : kWindowBits + width);
  if (!reserve(prefix + kChangeBits[ones] + value_bits, max_bytes)) return false;

  put((1U << ones) - 1, prefix);
  if (ones > 0) put(change, kChangeBits[ones]);
  tail_.interval = interval;
  if (difference == 0) {
    put(0, 1);
  } else if (keeps_window) {
    put(1, 2);
    put(difference >> tail_.trailing, old_width);
  } else {
    put(3 | leading << 2 | (width - 1) << 7, 2 + kWindowBits);
    put(difference >> trailing, width);
    tail_.leading = static_cast<uint8_t>(leading);
    tail_.trailing = static_cast<uint8_t>(trailing);
  }
  return true;
}

[[gnu::flatten]] bool Chunk::append(Sample sample, size_t max_bytes) {
  DCHECK(sample.time > last().time);
  if (compressed_) {
    if (!append_compressed(sample, max_bytes)) return false;
  } else {
    if (!reserve(8 * sizeof sample, max_bytes)) return false;
    put(sample.time, 64);
    put(std::bit_cast<uint64_t>(sample.value), 64);
  }
  tail_.sample = sample;
  count_++;
  if (std::isnan(sample.value)) nans_++;
  return true;
}

void Chunk::decode(std::vector<Sample>* out, Span span) const {
  Decoder in{data(), {first_}};
  if (!compressed_) in.next_plain();
  size_t left = count_;
  for (; left > 0 && in.tail.sample.time < span.from; left--) compressed_ ? in.next() : in.next_plain();
  out->resize(span.from == span.to ? std::min<size_t>(left, 1) : left);
  Sample* next = out->data();
  for (const Sample* const end = next + out->size(); next != end && in.tail.sample.time <= span.to; next++) {
    next->time = in.tail.sample.time;
    next->value = in.tail.sample.value;
    compressed_ ? in.next() : in.next_plain();
  }
  out->resize(next - out->data());
}

bool Chunk::append_codes(const Chunk& other, uint32_t from_bit, size_t max_bytes) {
  if (!reserve(other.tail_.bits - from_bit, max_bytes)) return false;
  Decoder in{other.data(), {.sample = {}, .bits = from_bit}};
  while (const unsigned bits = std::min(other.tail_.bits - in.tail.bits, 56U)) put(in.take(bits), bits);
  const uint32_t total = tail_.bits;
  tail_ = other.tail_;
  tail_.bits = total;
  return true;
}

[[gnu::flatten]] std::optional<Chunk> Chunk::with(Sample sample, size_t max_bytes) const {
  DCHECK(sample.time > first_.time && sample.time <= last().time);
  Chunk chunk(first_, compressed_);
  Decoder in{data(), chunk.tail_};
  Tail kept = in.tail;
  uint32_t count = 0;
  for (; in.tail.sample.time < sample.time; count++) {
    kept = in.tail;
    compressed_ ? in.next() : in.next_plain();
  }
  const bool replaces_nan = in.tail.sample.time == sample.time && std::isnan(in.tail.sample.value);
  chunk.count_ = count;
  chunk.adopt(data(), kept, buffer_.capacity());
  if (!chunk.append(sample, max_bytes)) return std::nullopt;
  for (; count < count_; count++) {
    if (in.tail.sample.time != sample.time && !chunk.append(in.tail.sample, max_bytes)) return std::nullopt;
    // Once both are in the same state, the remaining codes stay as they are.
    if (in.tail.sample.time != sample.time && in.tail.interval == chunk.tail_.interval &&
        in.tail.leading == chunk.tail_.leading && in.tail.trailing == chunk.tail_.trailing) {
      if (!chunk.append_codes(*this, in.tail.bits, max_bytes)) return std::nullopt;
      chunk.count_ += count_ - count - 1;
      break;
    }
    compressed_ ? in.next() : in.next_plain();
  }
  chunk.nans_ = nans_;
  if (replaces_nan) chunk.nans_--;
  if (std::isnan(sample.value)) chunk.nans_++;
  return chunk;
}

}  // namespace kvasir::ts
