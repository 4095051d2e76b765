// The LZ4 frame format:
//
//   frame     magic, flags, block size code, [content size (8)], header checksum (1), blocks, 0 (4), [XXH32]
//   block     size (4; top bit: not compressed), data, [XXH32 of the data]
//   sequence  token (4 bits each of literal and match length), [length bytes], literals,
//             distance (2), [length bytes]; the last one of a block ends after its literals
#include <string>

#include "base/hashing/xxhash.h"
#include "persist/compression/frame_decoder.h"

namespace kvasir {

namespace {

class Lz4Decoder final : public FrameDecoder {
  static constexpr uint32_t kMagic = 0x184d2204, kStored = 0x80000000;
  static constexpr size_t kWindow = 64 * 1024, kShortestMatch = 4;
  static constexpr uint8_t kVersion = 0x40, kIndependent = 0x20, kBlockChecksum = 0x10, kContentSize = 0x08,
                           kContentChecksum = 0x04;

  [[nodiscard]] bool has(uint8_t flag) const { return (flags_ & flag) != 0; }

  bool read_header(RdbInput& in) override {
    uint64_t magic, size = 0;
    uint8_t size_code, checksum;
    if (!read_le(in, 4, &magic)) return false;
    if (magic != kMagic) return in.refuse("not an LZ4 frame");
    if (!in.byte(&flags_) || !in.byte(&size_code)) return false;
    constexpr uint8_t kOptions = kIndependent | kBlockChecksum | kContentSize | kContentChecksum;
    if ((flags_ & ~kOptions) != kVersion || (size_code & ~0x30) != 0x40)
      return in.refuse("unsupported LZ4 frame options");
    std::string descriptor{static_cast<char>(flags_), static_cast<char>(size_code)};
    if (has(kContentSize)) {
      if (!in.le64(&size)) return false;
      content_size_ = size;
      RdbWriter(&descriptor, false).le64(size);
    }
    if (!in.byte(&checksum)) return false;
    if (checksum != static_cast<uint8_t>(Xxh32::of(descriptor) >> 8))
      return in.refuse("wrong LZ4 header checksum");
    max_block_ = size_t{1} << (8 + 2 * (size_code >> 4));
    has_checksum_ = has(kBlockChecksum | kContentChecksum);
    return true;
  }

  bool read_block(RdbInput& in) override {
    uint64_t header;
    Slice data;
    if (!read_le(in, 4, &header)) return false;
    begin_block(has(kIndependent) ? 0 : kWindow, max_block_);
    if (header == 0) {
      done_ = true;
      return !has(kContentChecksum) || verify(in, content_.digest());
    }
    const size_t size = header & ~kStored;
    if (size > max_block_) return in.refuse("an LZ4 block is too long");
    if (!in.bytes(size, &data)) return false;
    if (!((header & kStored) != 0 ? append(data.data, size) : decode(data)))
      return in.refuse("invalid LZ4 block");
    if (has(kContentChecksum)) content_.update(block());
    return !has(kBlockChecksum) || verify(in, Xxh32::of(data));
  }

  static bool verify(RdbInput& in, uint32_t expected) {
    uint64_t stored;
    return read_le(in, 4, &stored) && (stored == expected || in.refuse("wrong LZ4 checksum"));
  }

  bool decode(Slice data) {
    size_t at = 0;
    const auto next_byte = [&]() -> size_t { return static_cast<uint8_t>(data[at++]); };
    // A length of 15 goes on with bytes, up to the first that is not 255.
    const auto extend = [&](size_t* length) {
      for (size_t more = *length == 15 ? 255 : 0; more == 255; *length += more) {
        if (at == data.size) return false;
        more = next_byte();
      }
      return true;
    };
    while (at < data.size) {
      const size_t token = next_byte();
      size_t literals = token >> 4, match = token & 15;
      if (!extend(&literals) || literals > data.size - at || !append(data.data + at, literals)) return false;
      at += literals;
      if (at == data.size) return true;
      if (data.size - at < 2) return false;
      size_t distance = next_byte();
      distance |= next_byte() << 8;
      if (!extend(&match) || !append_match(distance, match + kShortestMatch)) return false;
    }
    return false;
  }

  uint8_t flags_ = 0;
  size_t max_block_ = 0;
  Xxh32 content_;
};

}  // namespace

std::unique_ptr<FrameDecoder> make_lz4_decoder() { return std::make_unique<Lz4Decoder>(); }

}  // namespace kvasir
