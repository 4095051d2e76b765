#include "persist/aof/aof_reader.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/hashing/crc64.h"
#include "base/memory/alloc.h"
#include "base/system/file_size.h"
#include "base/system/scratch_file.h"

namespace kvasir {

namespace {
constexpr size_t kBufferBytes = 256 * 1024;
// More digits than any valid length has.
constexpr size_t kMaxDigits = 18;
}  // namespace

std::optional<uint64_t> find_zero_tail(int fd, uint64_t begin, std::span<char> buffer) {
  const uint64_t size = regular_file_size(fd).value_or(0);
  uint64_t end = size;
  while (end > begin) {
    const size_t count = std::min<uint64_t>(buffer.size(), end - begin);
    end -= count;
    // The sequential read reports the error.
    if (!transfer_all(::pread, fd, buffer.data(), count, end)) return {};
    const size_t last = std::string_view(buffer.data(), count).find_last_not_of('\0');
    if (last != std::string_view::npos) {
      end += last + 1;
      break;
    }
  }
  return end < size ? std::optional(end) : std::nullopt;
}

AofReader::AofReader(int fd, uint64_t offset, Options options)
    : fd_(fd),
      options_(options),
      buf_(static_cast<char*>(mem_alloc(kBufferBytes))),
      cap_(kBufferBytes),
      offset_(offset),
      zero_tail_(find_zero_tail(fd, offset, {buf_, cap_})) {
  // A non-seekable file is read from its current position.
  ::lseek(fd, static_cast<off_t>(offset), SEEK_SET);
}

AofReader::~AofReader() {
  mem_free(buf_);
  ::close(fd_);
}

AofReader::Line AofReader::length(size_t* at, char prefix, uint64_t* out) const {
  size_t i = *at;
  if (i == size_) return Line::kMore;
  if (buf_[i++] != prefix) return Line::kBad;
  uint64_t n = 0;
  const size_t digits = i;
  for (; i < size_ && buf_[i] >= '0' && buf_[i] <= '9'; i++) {
    if (i - digits == kMaxDigits) return Line::kBad;
    n = n * 10 + static_cast<uint64_t>(buf_[i] - '0');
  }
  if (i == size_) return Line::kMore;
  if (i == digits || buf_[i] != '\r') return Line::kBad;
  if (++i == size_) return Line::kMore;
  if (buf_[i++] != '\n') return Line::kBad;
  *out = n;
  *at = i;
  return Line::kWhole;
}

std::optional<uint64_t> AofReader::checksum_of(uint64_t begin, uint64_t end) const {
  uint64_t crc = 0;
  std::vector<char> part;
  for (; begin < std::min(end, offset_); begin += part.size()) {
    part.resize(std::min<uint64_t>(kBufferBytes, std::min(end, offset_) - begin));
    if (!transfer_all(::pread, fd_, part.data(), part.size(), begin)) return std::nullopt;
    crc = crc64(crc, part.data(), part.size());
  }
  return begin == end ? crc : crc64(crc, buf_ + (begin - offset_), end - begin);
}

bool AofReader::read_annotation(std::string_view line) {
  const uint64_t begin = offset(), end = begin + line.size();
  if (const std::optional<BatchSum> sum = parse_batch_sum(line)) {
    sum_ = *sum;
    sum_begin_ = begin;
    sum_end_ = end;
    return true;
  }
  if (options_.verifies && begin == sum_end_ && is_offset_annotation(line)) {
    if (sum_.length > sum_begin_) return false;
    const std::optional<uint64_t> crc = checksum_of(sum_begin_ - sum_.length, sum_begin_);
    if (!crc || crc64(*crc, line.data(), line.size()) != sum_.crc) return false;
  }
  if (const std::optional<int64_t> annotated = parse_offset(line)) last_annotation_ = {*annotated, end};
  return true;
}

AofReader::Next AofReader::next(std::vector<Slice>* argv) {
  wanted_ = 0;
  while (pos_ < size_ && buf_[pos_] == '#') {
    const size_t most = std::min(size_ - pos_, kLineMax);
    const auto* end = static_cast<const char*>(memchr(buf_ + pos_, '\n', most));
    if (end == nullptr) return most == kLineMax ? Next::kBadFormat : Next::kMore;
    if (!read_annotation({buf_ + pos_, end + 1})) return Next::kDamaged;
    pos_ = static_cast<size_t>(end + 1 - buf_);
  }
  if (pos_ == size_) return Next::kMore;
  const size_t before = argv->size();
  const auto leave = [&](Next how) {
    argv->resize(before);
    return how;
  };
  size_t at = pos_;
  uint64_t argc = 0;
  const auto incomplete = [&](Line line) {
    return leave(line == Line::kBad ? Next::kBadFormat : Next::kMore);
  };
  if (const Line line = length(&at, '*', &argc); line != Line::kWhole) return incomplete(line);
  if (argc == 0) return leave(Next::kBadFormat);
  for (uint64_t i = 0; i < argc; i++) {
    uint64_t len = 0;
    if (const Line line = length(&at, '$', &len); line != Line::kWhole) return incomplete(line);
    if (size_ - at < len + 2) {
      // A partial terminator must be a prefix of CRLF.
      if (size_ - at == len + 1 && buf_[at + len] != '\r') return leave(Next::kBadFormat);
      wanted_ = at - pos_ + static_cast<size_t>(len) + 2;
      return leave(Next::kMore);
    }
    if (buf_[at + len] != '\r' || buf_[at + len + 1] != '\n') return leave(Next::kBadFormat);
    argv->emplace_back(buf_ + at, static_cast<size_t>(len));
    at += static_cast<size_t>(len) + 2;
  }
  pos_ = at;
  return Next::kCommand;
}

AofReader::Refill AofReader::refill() {
  const size_t rest = size_ - pos_;
  memmove(buf_, buf_ + pos_, rest);
  offset_ += pos_;
  pos_ = 0;
  size_ = rest;
  const uint64_t readable = std::min(zero_tail_.value_or(UINT64_MAX), options_.end) - offset_ - size_;
  if (readable == 0) return offset_ == options_.end ? Refill::kEnd : Refill::kTorn;
  if (rest == cap_ || wanted_ > cap_) {
    // Double the buffer, or grow it to the command's size if the file is that long.
    const uint64_t size = regular_file_size(fd_).value_or(0);
    const uint64_t left = size > offset_ ? size - offset_ : 0;
    const size_t cap = std::max(rest == cap_ ? 2 * cap_ : cap_, wanted_ <= left ? wanted_ : 0);
    char* bigger = static_cast<char*>(mem_alloc(cap));
    memcpy(bigger, buf_, size_);
    mem_free(buf_);
    buf_ = bigger;
    cap_ = cap;
  }
  while (true) {
    const ssize_t n = ::read(fd_, buf_ + size_, std::min<uint64_t>(cap_ - size_, readable));
    if (n > 0) {
      size_ += static_cast<size_t>(n);
      return Refill::kMore;
    }
    if (n == 0) return size_ == 0 ? Refill::kEnd : Refill::kTorn;
    if (errno != EINTR) return Refill::kError;
  }
}

}  // namespace kvasir
