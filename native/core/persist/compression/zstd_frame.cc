// The Zstandard frame format, as in section 3 of RFC 8878:
//
//   frame   magic, descriptor, [window], [dictionary], [content size], blocks, [low 32 bits of XXH64]
//   block   header (3 bytes: last, type, size), then raw bytes, one byte to repeat, or literals and sequences
//
// A sequence copies some of the literals, then a match from earlier output.
#include <string>

#include "base/hashing/xxhash.h"
#include "persist/compression/frame_decoder.h"
#include "persist/compression/zstd_entropy.h"

namespace kvasir {

namespace zstd {

namespace {

constexpr size_t kMaxBlock = 128 * 1024;
// The default limit of the reference decoder, and the most that its highest compression level uses.
constexpr uint64_t kMaxWindow = 128 << 20;

// A length is the base of its code plus a number of extra bits.
template <size_t N>
struct LengthCodes {
  constexpr LengthCodes(uint32_t first, const std::array<uint8_t, N>& extra) : extra_bits(extra) {
    for (size_t code = 0; code < N; code++) {
      base[code] = first;
      first += 1U << extra[code];
    }
  }
  uint32_t read(uint8_t code, BackwardBits& bits) const { return base[code] + bits.read(extra_bits[code]); }

  std::array<uint8_t, N> extra_bits;
  std::array<uint32_t, N> base{};
};

constexpr LengthCodes<36> kLiteralLengths(0, {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,  0,  0,  0,  0,  1,  1,
                                              1, 1, 2, 2, 3, 3, 4, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16});
constexpr LengthCodes<53> kMatchLengths(3, {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,  0,  0,  0,  0,  0,  0, 0,
                                            0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,  0,  0,  0,  1,  1,  1, 1,
                                            2, 2, 3, 3, 4, 4, 5, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16});

// The predefined distributions.
constexpr int16_t kLiteralCounts[] = {4, 3, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2, 1, 1,  1,  2,  2,
                                      2, 2, 2, 2, 2, 2, 2, 3, 2, 1, 1, 1, 1, 1, -1, -1, -1, -1};
constexpr int16_t kOffsetCounts[] = {1, 1, 1, 1, 1, 1, 2, 2, 2, 1,  1,  1,  1,  1, 1,
                                     1, 1, 1, 1, 1, 1, 1, 1, 1, -1, -1, -1, -1, -1};
constexpr int16_t kMatchCounts[] = {1, 4, 3, 2, 2, 2, 2, 2, 2, 1, 1,  1,  1,  1,  1,  1,  1, 1,
                                    1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1,  1,  1,  1,  1,  1,  1, 1,
                                    1, 1, 1, 1, 1, 1, 1, 1, 1, 1, -1, -1, -1, -1, -1, -1, -1};

struct Alphabet {
  unsigned max_symbol, max_log;
  std::span<const int16_t> predefined;
  unsigned predefined_log;
};
constexpr Alphabet kLiteralAlphabet{35, 9, kLiteralCounts, 6};
constexpr Alphabet kOffsetAlphabet{31, 8, kOffsetCounts, 5};
constexpr Alphabet kMatchAlphabet{52, 9, kMatchCounts, 6};

bool read_table(Slice* in, uint32_t mode, const Alphabet& alphabet, FseTable* table) {
  enum Mode : uint8_t { kPredefined, kSingleSymbol, kDescribed };
  uint32_t symbol;
  switch (mode) {
    case kPredefined:
      table->build(alphabet.predefined, alphabet.predefined_log);
      return true;
    case kSingleSymbol:
      if (!take_le(in, 1, &symbol) || symbol > alphabet.max_symbol) return false;
      table->build_single(static_cast<uint8_t>(symbol));
      return true;
    case kDescribed:
      return table->read(in, alphabet.max_log, alphabet.max_symbol);
    default:  // reuse the table of the previous block
      return table->built();
  }
}

bool read_sequence_count(Slice* in, uint32_t* count) {
  uint32_t rest;
  if (!take_le(in, 1, count)) return false;
  if (*count < 128) return true;
  if (!take_le(in, *count == 255 ? 2 : 1, &rest)) return false;
  *count = rest + (*count == 255 ? 0x7f00 : (*count - 128) << 8);
  return true;
}

class Decoder final : public FrameDecoder {
  static constexpr uint32_t kMagic = 0xfd2fb528;
  // The type of a block or of its literals. A fourth value is invalid for a block; for literals it means that
  // the previous Huffman table is reused.
  enum Kind : uint8_t { kRaw, kRepeatedByte, kCompressed };

  bool read_header(RdbInput& in) override {
    constexpr size_t kDictionaryBytes[] = {0, 1, 2, 4};
    uint64_t magic, dictionary, size;
    uint8_t descriptor, window_code = 0;
    if (!read_le(in, 4, &magic)) return false;
    if (magic != kMagic) return in.refuse("not a Zstandard frame");
    if (!in.byte(&descriptor)) return false;
    const bool single_segment = (descriptor & 0x20) != 0;
    const size_t size_bytes = descriptor >> 6 == 0 && !single_segment ? 0 : size_t{1} << (descriptor >> 6);
    if (!single_segment && !in.byte(&window_code)) return false;
    if (!read_le(in, kDictionaryBytes[descriptor & 3], &dictionary) || !read_le(in, size_bytes, &size))
      return false;
    if ((descriptor & 0x08) != 0 || dictionary != 0) return in.refuse("unsupported Zstandard frame options");
    if (size_bytes == 2) size += 256;
    if (size_bytes != 0) content_size_ = size;
    const uint64_t window =
        single_segment ? size : uint64_t{8U + (window_code & 7U)} << (7 + (window_code >> 3));
    if (window > kMaxWindow) return in.refuse("the Zstandard window exceeds 128 MB");
    window_size_ = window;
    has_checksum_ = (descriptor & 0x04) != 0;
    return true;
  }

  bool read_block(RdbInput& in) override {
    uint64_t header, stored;
    Slice data;
    if (!read_le(in, 3, &header)) return false;
    const uint64_t kind = header >> 1 & 3, size = header >> 3;
    if (kind > kCompressed || size > kMaxBlock) return in.refuse("invalid Zstandard block header");
    if (!in.bytes(kind == kRepeatedByte ? 1 : size, &data)) return false;
    begin_block(window_size_, std::min(window_size_, kMaxBlock));
    const bool valid = kind == kRaw ? append(data.data, size)
                       : kind == kRepeatedByte
                           ? size == 0 || (append(data.data, 1) && append_match(1, size - 1))
                           : read_literals(&data) && read_sequences(data);
    if (!valid) return in.refuse("invalid Zstandard block");
    done_ = (header & 1) != 0;
    if (!has_checksum_) return true;
    content_.update(block());
    if (!done_) return true;
    return read_le(in, 4, &stored) &&
           (stored == static_cast<uint32_t>(content_.digest()) || in.refuse("wrong Zstandard checksum"));
  }

  bool read_literals(Slice* in) {
    const uint32_t kind = bits_at(*in, 0, 2), format = bits_at(*in, 2, 2);
    Slice header, data;
    if (kind == kRaw || kind == kRepeatedByte) {
      const bool one_byte = format % 2 == 0;
      if (!take(in, one_byte ? 1 : 2 + format / 2, &header)) return false;
      const size_t size = bits_at(header, one_byte ? 3 : 4, 20);
      if (size > kMaxBlock || !take(in, kind == kRaw ? size : 1, &data)) return false;
      if (kind == kRaw) {
        literals_.assign(data.data, size);
      } else {
        literals_.assign(size, data[0]);
      }
      return true;
    }
    const unsigned width = format < 2 ? 10 : 6 + 4 * format;
    if (!take(in, (4 + 2 * width) / 8, &header)) return false;
    const size_t size = bits_at(header, 4, width);
    if (size > kMaxBlock || !take(in, bits_at(header, 4 + width, width), &data)) return false;
    if (kind == kCompressed && !huffman_.read(&data)) return false;
    literals_.resize(size);
    return format == 0 ? huffman_.decode(data, literals_) : decode_four_streams(data);
  }

  bool decode_four_streams(Slice in) {
    const size_t quarter = (literals_.size() + 3) / 4;
    const std::span<char> out(literals_);
    Slice sizes, stream;
    if (3 * quarter > out.size() || !take(&in, 6, &sizes)) return false;
    for (size_t i = 0; i < 3; i++) {
      if (!take(&in, bits_at(sizes, 16 * i, 16), &stream)) return false;
      if (!huffman_.decode(stream, out.subspan(i * quarter, quarter))) return false;
    }
    return huffman_.decode(in, out.subspan(3 * quarter));
  }

  bool read_sequences(Slice in) {
    uint32_t count, modes;
    if (!read_sequence_count(&in, &count)) return false;
    if (count == 0) return in.empty() && append(literals_.data(), literals_.size());
    return take_le(&in, 1, &modes) && (modes & 3) == 0 &&
           read_table(&in, modes >> 6, kLiteralAlphabet, &literal_table_) &&
           read_table(&in, modes >> 4 & 3, kOffsetAlphabet, &offset_table_) &&
           read_table(&in, modes >> 2 & 3, kMatchAlphabet, &match_table_) && run_sequences(in, count);
  }

  bool run_sequences(Slice stream, uint32_t count) {
    BackwardBits bits(stream);
    uint32_t literal_state = literal_table_.first_state(bits);
    uint32_t offset_state = offset_table_.first_state(bits);
    uint32_t match_state = match_table_.first_state(bits);
    Slice literals = literals_, run;
    for (;;) {
      const uint8_t offset_code = offset_table_.symbol(offset_state);
      const uint32_t offset = (1U << offset_code) + bits.read(offset_code);
      const uint32_t match = kMatchLengths.read(match_table_.symbol(match_state), bits);
      const uint32_t length = kLiteralLengths.read(literal_table_.symbol(literal_state), bits);
      if (!take(&literals, length, &run) || !append(run.data, length)) return false;
      if (!append_match(distance_of(offset, length), match)) return false;
      if (--count == 0) return bits.left() == 0 && append(literals.data, literals.size);
      literal_state = literal_table_.next_state(literal_state, bits);
      match_state = match_table_.next_state(match_state, bits);
      offset_state = offset_table_.next_state(offset_state, bits);
    }
  }

  // Offsets 1 to 3 name recent distances, shifted by one if the sequence has no literals.
  uint32_t distance_of(uint32_t offset, uint32_t literals) {
    const uint32_t index = offset > 3 ? 3 : offset - (literals == 0 ? 0 : 1);
    const uint32_t distance = offset > 3 ? offset - 3 : index == 3 ? recent_[0] - 1 : recent_[index];
    if (index >= 2) recent_[2] = recent_[1];
    if (index >= 1) recent_[1] = recent_[0];
    return recent_[0] = distance;
  }

  size_t window_size_ = 0;
  Xxh64 content_;
  std::string literals_;
  // These carry over from block to block.
  HuffmanTable huffman_;
  FseTable literal_table_, offset_table_, match_table_;
  std::array<uint32_t, 3> recent_ = {1, 4, 8};
};

}  // namespace

}  // namespace zstd

std::unique_ptr<FrameDecoder> make_zstd_decoder() { return std::make_unique<zstd::Decoder>(); }

}  // namespace kvasir
