#include "persist/journal/batch_format.h"

#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <climits>
#include <string_view>
#include <vector>

#include "base/hashing/crc64.h"
#include "base/system/file_size.h"
#include "base/system/scratch_file.h"
#include "persist/aof/aof_annotations.h"
#include "persist/aof/aof_reader.h"

namespace kvasir {

namespace {

constexpr std::string_view kPositionPrefix = "#AT:";
// Longer than a header line, and than a position line.
constexpr size_t kMaxBatchLine = 128;
constexpr size_t kScanBufferBytes = size_t{256} << 10;

uint64_t length_check(uint64_t seed, uint64_t length) { return crc64(seed, &length, sizeof length) & 0xffff; }

// Reads a file through a buffer.
class FileWindow {
 public:
  FileWindow(int fd, uint64_t begin, uint64_t size) : fd_(fd), buffer_(kScanBufferBytes) {
    size_ = std::max(begin, find_zero_tail(fd, begin, buffer_).value_or(size));
  }

  // The file's size, without the zeros at its end.
  [[nodiscard]] uint64_t size() const { return size_; }

  // At least `least` bytes from `offset` on, unless the file ends before. Empty after an error; see errno.
  std::optional<std::string_view> at(uint64_t offset, size_t least) {
    if (offset < begin_ || std::min(offset + least, size_) > end_) {
      begin_ = offset;
      end_ = std::min(offset + buffer_.size(), size_);
      if (!transfer_all(::pread, fd_, buffer_.data(), end_ - begin_, begin_)) return std::nullopt;
    }
    return std::string_view(buffer_.data() + (offset - begin_), end_ - offset);
  }

 private:
  int fd_;
  std::vector<char> buffer_;
  uint64_t size_ = 0;
  uint64_t begin_ = 0, end_ = 0;  // of the buffer's contents in the file
};

// Takes the header line from the front of `text`.
std::optional<BatchSum> take_header(std::string_view* text, uint64_t seed) {
  if (!text->starts_with('#')) return std::nullopt;
  text->remove_prefix(1);
  const std::optional<uint64_t> length = take_number(text, 16, ":");
  const std::optional<uint64_t> check = take_number(text, 16, ":");
  const std::optional<uint64_t> crc = take_number(text, 16, "\r\n");
  if (!length || !crc || check != length_check(seed, *length)) return std::nullopt;
  return BatchSum{.length = *length, .crc = *crc};
}

std::optional<BatchPosition> parse_position(std::string_view payload) {
  if (!payload.starts_with(kPositionPrefix)) return std::nullopt;
  payload.remove_prefix(kPositionPrefix.size());
  const std::optional<uint64_t> offset = take_number(&payload, 10, ":");
  const std::optional<uint64_t> db = take_number(&payload, 10, ":");
  if (!offset || !db || *offset > INT64_MAX || *db > INT_MAX) return std::nullopt;
  return BatchPosition{.id = std::string(payload.substr(0, payload.find('\r'))),
                       .offset = static_cast<int64_t>(*offset),
                       .db = static_cast<int>(*db)};
}

// Moves `payload` to the batch at `begin`, and returns kMore if that is valid.
std::expected<SegmentScan::End, int> check_batch(FileWindow& file, uint64_t seed, uint64_t begin,
                                                 std::pair<uint64_t, uint64_t>* payload) {
  const std::optional<std::string_view> head = file.at(begin, kMaxBatchLine);
  if (!head) return std::unexpected(errno);
  const std::string_view line = head->substr(0, kMaxBatchLine);
  std::string_view rest = line;
  const std::optional<BatchSum> header = take_header(&rest, seed);
  if (!header) {
    const bool is_cut = line.size() < kMaxBatchLine && !line.contains('\n');
    return is_cut ? SegmentScan::End::kTorn : SegmentScan::End::kDamaged;
  }
  begin += line.size() - rest.size();
  if (header->length > file.size() - begin) return SegmentScan::End::kTorn;
  const uint64_t end = begin + header->length;
  uint64_t crc = seed;
  for (uint64_t at = begin; at < end;) {
    const std::optional<std::string_view> bytes = file.at(at, 1);
    if (!bytes) return std::unexpected(errno);
    const size_t count = std::min<uint64_t>(bytes->size(), end - at);
    crc = crc64(crc, bytes->data(), count);
    at += count;
  }
  if (crc != header->crc) return SegmentScan::End::kDamaged;
  *payload = {begin, end};
  return SegmentScan::End::kMore;
}

}  // namespace

uint64_t segment_seed(const std::string& segment_id) { return crc64(segment_id); }

void write_batch_position(std::string* out, const BatchPosition& position) {
  out->append(kPositionPrefix).append(std::to_string(position.offset)).push_back(':');
  out->append(std::to_string(position.db)).push_back(':');
  out->append(position.id).append("\r\n");
}

void write_batch_header(std::string* out, uint64_t seed, uint64_t length, uint64_t crc) {
  out->push_back('#');
  append_hex(out, length, static_cast<int>(std::bit_width(length | 1) + 3) / 4);
  out->push_back(':');
  append_hex(out, length_check(seed, length), 4);
  out->push_back(':');
  append_hex(out, crc, 16);
  out->append("\r\n");
}

std::expected<SegmentScan, int> scan_segment(int fd, uint64_t seed, uint64_t begin, uint64_t budget) {
  const std::optional<uint64_t> size = regular_file_size(fd);
  if (!size) return std::unexpected(EINVAL);
  FileWindow file(fd, begin, *size);
  SegmentScan scan{.status = SegmentScan::End::kMore, .end = begin, .position = {}};
  std::pair payload{begin, begin};
  while (scan.status == SegmentScan::End::kMore && scan.end - begin <= budget) {
    if (scan.end == file.size()) {
      scan.status = scan.end == *size ? SegmentScan::End::kWhole : SegmentScan::End::kTorn;
      break;
    }
    const std::expected<SegmentScan::End, int> status = check_batch(file, seed, scan.end, &payload);
    if (!status) return std::unexpected(status.error());
    scan.status = *status;
    scan.end = payload.second;
  }
  const std::optional<std::string_view> last = file.at(payload.first, kMaxBatchLine);
  if (!last) return std::unexpected(errno);
  scan.position =
      parse_position(last->substr(0, std::min<uint64_t>(kMaxBatchLine, payload.second - payload.first)));
  return scan;
}

}  // namespace kvasir
