// Parses an append-only file: RESP arrays of bulk strings, with annotation lines (#...) between them. The
// file is untrusted: a declared length is allocated only if the file holds that many bytes, and any malformed
// input is an error.
//
// After a power loss, a file can have its new length but not its last bytes, which read as zeros. No command
// or annotation ends in a zero, so such a file counts as torn where those zeros begin.
//
// Arguments point into the reader's buffer. next() returns complete commands without moving the buffer, so
// the caller can hold several at once. When it returns kMore, refill() reads more of the file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/strings/slice.h"
#include "persist/aof/aof_annotations.h"

namespace kvasir {

// Where the zeros at the end of a regular file begin, at `begin` or later. Overwrites `buffer`.
std::optional<uint64_t> find_zero_tail(int fd, uint64_t begin, std::span<char> buffer);

class AofReader {
 public:
  enum class Next : uint8_t {
    kCommand,
    kMore,       // call refill(); a command or a line may have begun
    kBadFormat,  // not a valid command
    kDamaged,    // the bytes before offset() do not match their checksum (aof_annotations.h)
  };
  enum class Refill : uint8_t {
    kMore,   // there are new bytes
    kEnd,    // end of file, at a command boundary
    kTorn,   // end of file, inside a command or a line; or only zeros follow
    kError,  // errno
  };

  struct Options {
    uint64_t end = UINT64_MAX;  // the file offset at which to stop
    bool verifies = true;       // false: the file is an excerpt, to which its checksums do not apply
  };

  // Reads fd from `offset` on. The destructor closes it.
  AofReader(int fd, uint64_t offset) : AofReader(fd, offset, {}) {}
  AofReader(int fd, uint64_t offset, Options options);
  ~AofReader();
  AofReader(const AofReader&) = delete;
  AofReader& operator=(const AofReader&) = delete;

  // Appends the arguments of the next command to *argv; they are valid until refill(). Any result but
  // kCommand leaves *argv unchanged.
  Next next(std::vector<Slice>* argv);
  Refill refill();
  // File offset of the first byte that next() has not consumed.
  [[nodiscard]] uint64_t offset() const { return offset_ + pos_; }

  // A line `#OFFSET:n`.
  struct OffsetAnnotation {
    int64_t replication_offset = -1;  // -1: there is no such line
    uint64_t end = 0;                 // file offset after the line
  };
  // The last one that next() has consumed.
  [[nodiscard]] OffsetAnnotation last_annotation() const { return last_annotation_; }

  // Maximum length of an annotation line, including its terminator.
  static constexpr size_t kLineMax = 1024;

 private:
  enum class Line : uint8_t { kWhole, kMore, kBad };
  // Reads "<prefix><digits>\r\n" at *at.
  Line length(size_t* at, char prefix, uint64_t* out) const;
  // Takes note of the annotation at offset(). False: it ends a damaged batch.
  bool read_annotation(std::string_view line);
  // Empty if the file cannot be read again.
  [[nodiscard]] std::optional<uint64_t> checksum_of(uint64_t begin, uint64_t end) const;

  int fd_;
  const Options options_;
  char* buf_ = nullptr;
  size_t cap_ = 0;
  size_t size_ = 0;      // bytes of the file in buf_
  size_t pos_ = 0;       // bytes of buf_ already parsed
  size_t wanted_ = 0;    // minimum size of the incomplete command
  uint64_t offset_ = 0;  // of buf_[0] in the file
  // The file offset from which there are only zeros.
  std::optional<uint64_t> zero_tail_;
  OffsetAnnotation last_annotation_;
  // The last checksum annotation, and the file offsets of its line.
  BatchSum sum_;
  uint64_t sum_begin_ = 0, sum_end_ = UINT64_MAX;
};

}  // namespace kvasir
