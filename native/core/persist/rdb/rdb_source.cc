#include "persist/rdb/rdb_source.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/hashing/crc64.h"
#include "persist/compression/frame_decoder.h"

namespace kvasir {

namespace {

// The size of one read. Decoding that much takes a few hundred microseconds.
constexpr size_t kReadBytes = 128 * 1024;

// The envelope of a compressed RDB: "VCS", version 1, the codec, 0, and 1 for an RDB.
constexpr size_t kEnvelopeBytes = 7, kMagicBytes = 9;
constexpr char kLz4Envelope[] = "VCS\1\1\0\1", kZstdEnvelope[] = "VCS\1\2\0\1";

}  // namespace

RdbSource::RdbSource(Pacer* pacer, int fd, uint64_t size)
    : RdbInput({}), pacer_(*pacer), fd_(fd), size_(size) {}

RdbSource::~RdbSource() { free(data_); }

uint64_t RdbSource::max_remaining() const {
  if (size_ == kUnknown || compressed_) return std::numeric_limits<uint64_t>::max();
  return left() + (size_ > fetched_ ? size_ - fetched_ : 0);
}

uint64_t RdbSource::estimated_remaining() const {
  constexpr uint64_t kUnknownSizeEstimate = 1 << 20;
  if (compressed_) return std::max<uint64_t>(left(), compressed_->estimated_remaining());
  return size_ == kUnknown ? std::max<uint64_t>(left(), kUnknownSizeEstimate) : max_remaining();
}

void RdbSource::note_read() {
  const auto read = static_cast<size_t>(at_ - data_);
  if (checksummed_) crc_ = crc64(crc_, data_ + crc_done_, read - crc_done_);
  crc_done_ = read;
}

uint64_t RdbSource::checksum() {
  if (data_ != nullptr) note_read();
  return crc_;
}

// Drops the consumed bytes from the window.
void RdbSource::drop_consumed() {
  if (data_ == nullptr) return;
  note_read();
  const size_t rest = left();
  window_offset_ += static_cast<uint64_t>(at_ - data_);
  memmove(data_, at_, rest);
  at_ = data_;
  end_ = data_ + rest;
  crc_done_ = 0;
}

// Makes room for n bytes after the unread ones.
bool RdbSource::make_room(size_t n) {
  drop_consumed();
  const size_t have = left();
  const size_t want = have + n;
  // Reallocate to grow, or to shrink once a huge string has been consumed.
  if (want <= capacity_ && (capacity_ <= 8 * kReadBytes || want * 4 > capacity_)) return true;
  const size_t capacity = std::max(want, 2 * kReadBytes);
  auto* const grown = static_cast<char*>(realloc(data_, capacity));
  if (grown == nullptr) {
    log_out_of_memory(capacity);
    return false;
  }
  data_ = grown;
  capacity_ = capacity;
  at_ = data_;
  end_ = data_ + have;
  return true;
}

bool RdbSource::push(Slice bytes) { return compressed_ ? compressed_->push(bytes) : append(bytes); }

bool RdbSource::append(Slice bytes) {
  if (!make_room(std::max(bytes.size, left()))) return false;
  memcpy(const_cast<char*>(end_), bytes.data, bytes.size);
  end_ += bytes.size;
  fetched_ += bytes.size;
  return true;
}

bool RdbSource::read_magic(Slice* magic) {
  if (!bytes(kMagicBytes, magic)) return false;
  const bool lz4 = memcmp(magic->data, kLz4Envelope, kEnvelopeBytes) == 0;
  if (!lz4 && memcmp(magic->data, kZstdEnvelope, kEnvelopeBytes) != 0) return true;
  at_ -= kMagicBytes - kEnvelopeBytes;
  begin_frame(lz4 ? make_lz4_decoder() : make_zstd_decoder());
  return bytes(kMagicBytes, magic);
}

// Hands the input and the window to an inner source. From then on, this source's window holds the decoder's
// output.
void RdbSource::begin_frame(std::unique_ptr<FrameDecoder> decoder) {
  CHECK(!compressed_ && window_offset_ == 0 && crc_done_ == 0);
  decoder_ = std::move(decoder);
  compressed_ = std::make_unique<RdbSource>(&pacer_, fd_, size_);
  compressed_->fetched_ = fetched_;
  compressed_->ended_ = std::exchange(ended_, false);
  compressed_->capacity_ = std::exchange(capacity_, 0);
  compressed_->data_ = std::exchange(data_, nullptr);
  compressed_->at_ = std::exchange(at_, nullptr);
  compressed_->end_ = std::exchange(end_, nullptr);
}

bool RdbSource::decode_block() {
  Slice block;
  // The caller may try again after a failed read, but the decoder must not be called again after a failure.
  if (ended_ || decoder_->done()) return false;
  if (decoder_->next(*compressed_, &block) && (block.empty() || append(block))) return pacer_.pause(false);
  ended_ = true;
  if (compressed_->refused())
    refuse(("Corrupt compressed RDB stream: " + std::string(compressed_->refusal())).c_str());
  return false;
}

bool RdbSource::finish() {
  if (!compressed_) return true;
  while (left() == 0 && !decoder_->done()) {
    if (!decode_block()) return false;
  }
  return left() == 0 || refuse("Corrupt compressed RDB stream: data follows the end of the RDB");
}

bool RdbSource::has_frame_checksum() const { return compressed_ && decoder_->has_checksum(); }

bool RdbSource::more() {
  if (compressed_) return decode_block();
  if (fd_ < 0) {
    const uint64_t before = fetched_;
    while (fetched_ == before && !ended_) {
      if (!pacer_.pause(true)) return false;
    }
    return fetched_ != before;
  }
  // Doubling keeps the total copying linear in the length of a string.
  if (!make_room(std::max(kReadBytes, left()))) return false;
  const auto room = capacity_ - static_cast<size_t>(end_ - data_);
  ssize_t n;
  do {
    n = ::read(fd_, const_cast<char*>(end_), std::min(room, kReadBytes));
  } while (n < 0 && errno == EINTR);
  if (n < 0) error_ = errno;
  if (n <= 0) return false;
  end_ += n;
  fetched_ += static_cast<uint64_t>(n);
  return pacer_.pause(false);
}

bool RdbSource::refill(size_t n) {
  if (n > max_remaining()) return false;
  while (left() < n) {
    if (!more()) return false;
  }
  return true;
}

bool RdbSource::read_into(char* to, size_t n) {
  if (n > max_remaining()) return false;
  while (n > 0) {
    const size_t here = std::min(n, left());
    memcpy(to, at_, here);
    at_ += here;
    to += here;
    n -= here;
    if (n > 0 && !more()) return false;
  }
  return true;
}

}  // namespace kvasir
