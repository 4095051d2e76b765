#include "persist/files/chunk_coder.h"

#include <algorithm>
#include <cerrno>

#include "base/hashing/crc64.h"
#include "base/strings/lzf.h"
#include "persist/rdb/rdb_io.h"

namespace kvasir {

namespace {

constexpr size_t kCoderBlockBytes = 512 * 1024;
// A long string is compressed twice (see code_string()). This much of the first pass's output is kept, so
// that the second pass need not compress it again.
constexpr size_t kKeptPackedBytes = 4 * 1024 * 1024;

}  // namespace

// A string of a chunk, inline or pinned, read a block at a time.
class ChunkCoder::Blocks {
 public:
  explicit Blocks(Slice bytes) : bytes_(bytes) {}
  Blocks(const Chunk::Pinned* pinned, std::string* scratch) : pinned_(pinned), scratch_(scratch) {}

  [[nodiscard]] size_t size() const { return pinned_ != nullptr ? pinned_->size : bytes_.size; }
  // Calls visit(block) from `offset` on. Returns false if visit() does, or on a read error.
  template <class Visit>
  bool for_each(size_t offset, const Visit& visit) {
    for (; offset < size(); offset += kCoderBlockBytes) {
      const size_t n = std::min(kCoderBlockBytes, size() - offset);
      if (pinned_ != nullptr) {
        if (scratch_->size() < n) scratch_->resize(n);
        if (!pinned_->pin->read(pinned_->offset + offset, n, scratch_->data())) return false;
      }
      if (!visit(Slice(pinned_ != nullptr ? scratch_->data() : bytes_.data + offset, n))) return false;
    }
    return true;
  }

 private:
  Slice bytes_;
  const Chunk::Pinned* pinned_ = nullptr;
  std::string* scratch_ = nullptr;
};

bool ChunkCoder::code(Chunk& chunk) {
  if (!chunk.load()) return false;
  const Slice bytes = chunk.bytes;
  const Chunk::Pinned* pinned = chunk.pinned.data();
  size_t at = 0;
  for (const Chunk::String& s : chunk.strings) {
    if (!append({bytes.data + at, s.at - at})) return false;
    at = s.at + s.size;
    if (s.size != 0) {
      if (!code_string(Blocks({bytes.data + s.at, s.size}))) return false;
      continue;
    }
    Blocks string(pinned, &block_);
    if (!(pinned->raw ? copy(string) : code_string(string))) return false;
    pinned++;
  }
  if (!append({bytes.data + at, bytes.size - at}) || !flush()) return false;
  if (chunk.checksum_follows) RdbWriter(&out_, false).le64(crc_);
  return flush();
}

// The compressed length precedes the data, so a long string takes two passes. LZF's back references are
// relative, so blocks that were compressed separately form one valid stream.
bool ChunkCoder::code_string(Blocks string) {
  RdbWriter out(&out_, compress_);
  if (string.size() <= kCoderBlockBytes) {
    return string.for_each(0, [&](Slice whole) {
      out.string(whole);
      return true;
    });
  }
  std::string kept;
  size_t kept_until = 0, packed_size = 0;
  const auto measure = [&](Slice block) {
    const Slice packed = compress(block);
    packed_size += packed.size;
    if (packed_size <= kKeptPackedBytes) {
      kept.append(packed.data, packed.size);
      kept_until += block.size;
    }
    return true;
  };
  if (compress_ && !string.for_each(0, measure)) return false;
  if (!compress_ || packed_size >= string.size()) {
    out.length(string.size());
    return copy(string);
  }
  out.packed_header(packed_size, string.size());
  size_t written = kept.size();
  const auto write_packed = [&](Slice block) {
    const Slice packed = compress(block);
    written += packed.size;
    return append(packed);
  };
  if (!append(kept) || !string.for_each(kept_until, write_packed)) return false;
  if (written != packed_size) errno = EIO;
  return written == packed_size;
}

bool ChunkCoder::copy(Blocks& string) {
  return string.for_each(0, [&](Slice block) { return append(block); });
}

Slice ChunkCoder::compress(Slice block) {
  // Always fits: LZF adds one byte per 32 at worst.
  packed_.resize(kCoderBlockBytes + kCoderBlockBytes / 16);
  return {packed_.data(), lzf_compress(block, packed_.data(), packed_.size())};
}

bool ChunkCoder::append(Slice bytes) {
  if (out_.size() + bytes.size >= kCoderBlockBytes) return flush() && write(bytes);
  out_.append(bytes.data, bytes.size);
  return true;
}

bool ChunkCoder::flush() {
  const bool ok = write(out_);
  out_.clear();
  return ok;
}

bool ChunkCoder::write(Slice bytes) {
  if (checksum_) crc_ = crc64(crc_, bytes.data, bytes.size);
  return write_(bytes);
}

}  // namespace kvasir
