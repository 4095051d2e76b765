#include "persist/compression/zstd_entropy.h"

#include "base/check.h"

namespace kvasir::zstd {

namespace {

unsigned bit_width(uint32_t value) { return 32 - static_cast<unsigned>(std::countl_zero(value)); }

// The weight of the last symbol is not stored.
using Weights = std::array<uint8_t, 256>;
constexpr size_t kMaxStoredWeights = 255;

// Two FSE states take turns until the stream is exhausted. Returns the number of weights, 0 on an error.
size_t decode_weights(Slice in, Weights* weights) {
  FseTable table;
  if (!table.read(&in, 6, 12)) return 0;
  BackwardBits bits(in);
  std::array<uint32_t, 2> states{};
  for (uint32_t& state : states) state = table.first_state(bits);
  if (bits.left() < 0) return 0;
  for (size_t n = 0; n + 2 <= kMaxStoredWeights; n++) {
    uint32_t& state = states[n % 2];
    (*weights)[n] = table.symbol(state);
    state = table.next_state(state, bits);
    if (bits.left() >= 0) continue;
    (*weights)[n + 1] = table.symbol(states[(n + 1) % 2]);
    return n + 2;
  }
  return 0;
}

}  // namespace

bool FseTable::read(Slice* in, unsigned max_log, unsigned max_symbol) {
  DCHECK(max_log <= kMaxLog && max_symbol < kMaxSymbols);
  const unsigned log = 5 + bits_at(*in, 0, 4);
  if (log > max_log) return false;
  std::array<int16_t, kMaxSymbols> counts{};
  size_t at = 4, symbol = 0;
  for (uint32_t remaining = 1U << log; remaining > 0;) {
    if (symbol > max_symbol) return false;
    // The stored value is the count plus 1, in [0, remaining + 1]. The lowest values are stored with one bit
    // less.
    const unsigned width = bit_width(remaining + 1);
    const uint32_t short_values = (1U << width) - 2 - remaining;
    uint32_t value = bits_at(*in, at, width - 1);
    if (value < short_values) {
      at += width - 1;
    } else {
      value = bits_at(*in, at, width);
      at += width;
      if (value >> (width - 1) != 0) value -= short_values;
    }
    counts[symbol++] = static_cast<int16_t>(static_cast<int>(value) - 1);
    remaining -= value == 0 ? 1 : value - 1;
    // A count of 0 is followed by the number of further zero counts, in groups of two bits.
    for (uint32_t zeros = value == 1 ? 3 : 0; zeros == 3; at += 2) {
      zeros = bits_at(*in, at, 2);
      symbol += zeros;
    }
  }
  Slice description;
  if (!take(in, (at + 7) / 8, &description)) return false;
  build({counts.data(), symbol}, log);
  return true;
}

void FseTable::build(std::span<const int16_t> counts, unsigned log) {
  CHECK(log <= kMaxLog && counts.size() <= kMaxSymbols);
  const uint32_t size = 1U << log, step = size / 2 + size / 8 + 3;
  std::array<uint32_t, kMaxSymbols> next{};
  uint32_t end = size, at = 0;
  for (size_t s = 0; s < counts.size(); s++) {
    next[s] = counts[s] < 0 ? 1 : static_cast<uint32_t>(counts[s]);
    if (counts[s] < 0) cells_[--end].symbol = static_cast<uint8_t>(s);
  }
  for (size_t s = 0; s < counts.size(); s++) {
    for (int i = 0; i < counts[s]; i++) {
      cells_[at].symbol = static_cast<uint8_t>(s);
      do {
        at = (at + step) & (size - 1);
      } while (at >= end);
    }
  }
  for (Cell& cell : std::span(cells_).first(size)) {
    const uint32_t n = next[cell.symbol]++;
    cell.bits = static_cast<uint8_t>(log + 1 - bit_width(n));
    cell.base = static_cast<uint16_t>((n << cell.bits) - size);
  }
  log_ = log;
  built_ = true;
}

void FseTable::build_single(uint8_t symbol) {
  cells_[0] = {0, 0, symbol};
  log_ = 0;
  built_ = true;
}

bool HuffmanTable::read(Slice* in) {
  Weights weights{};
  uint32_t header;
  Slice stored;
  if (!take_le(in, 1, &header)) return false;
  size_t count;
  if (header < 128) {
    if (!take(in, header, &stored)) return false;
    count = decode_weights(stored, &weights);
  } else {
    count = header - 127;
    if (!take(in, (count + 1) / 2, &stored)) return false;
    // Four bits each, the high half of a byte first.
    for (size_t i = 0; i < count; i++) weights[i] = static_cast<uint8_t>(bits_at(stored, 4 * (i ^ 1), 4));
  }
  return build({weights.data(), count + 1});
}

// A symbol of weight w takes 2^(w-1) cells. The last weight, which is 0 so far, is chosen to bring the total
// to a power of two.
bool HuffmanTable::build(std::span<uint8_t> weights) {
  const auto cells_of = [](unsigned weight) { return 1U << weight >> 1; };
  uint32_t total = 0;
  for (const uint8_t weight : weights) total += cells_of(weight);
  const unsigned bits = bit_width(total);
  const uint32_t rest = (1U << bits) - total;
  if (total == 0 || bits > kMaxBits || !std::has_single_bit(rest)) return false;
  weights.back() = static_cast<uint8_t>(bit_width(rest));
  Cell* cell = cells_.data();
  for (unsigned weight = 1; weight <= bits; weight++) {
    for (size_t s = 0; s < weights.size(); s++) {
      if (weights[s] != weight) continue;
      cell = std::fill_n(cell, cells_of(weight),
                         Cell{static_cast<uint8_t>(bits + 1 - weight), static_cast<uint8_t>(s)});
    }
  }
  bits_ = bits;
  return true;
}

bool HuffmanTable::decode(Slice stream, std::span<char> out) const {
  if (bits_ == 0) return false;
  BackwardBits bits(stream);
  for (char& c : out) {
    const Cell cell = cells_[bits.peek(bits_)];
    c = static_cast<char>(cell.symbol);
    bits.skip(cell.bits);
  }
  return bits.left() == 0;
}

}  // namespace kvasir::zstd
