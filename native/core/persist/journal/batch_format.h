// The batches of a journal segment (docs/internals/formats.md). Each is a header line and a payload:
//
//   #LENGTH:CHECK:CRC     in hexadecimal. CHECK is 16 bits of the CRC of LENGTH, so that a damaged
//                         length does not pass for a batch that a crash has cut short. CRC covers the
//                         payload.
//   #AT:OFFSET:DB:ID      the replication position after the batch, if there is one
//   commands              whole transactions, as in an AOF
//
// Both lines are annotations to an AofReader. Every CRC starts from the segment's seed, so the bytes of
// another segment are never valid.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

namespace kvasir {

struct BatchPosition {
  std::string id;  // empty: the offset ranks the data, but no partial sync may continue from it
  int64_t offset = 0;
  int db = 0;  // selected in the replication log
  bool operator==(const BatchPosition&) const = default;
};

uint64_t segment_seed(const std::string& segment_id);
void write_batch_position(std::string* out, const BatchPosition& position);
// `crc` began with `seed`.
void write_batch_header(std::string* out, uint64_t seed, uint64_t length, uint64_t crc);

struct SegmentScan {
  enum class End : uint8_t {
    kMore,     // scan again from `end`
    kWhole,    // the file ends there
    kTorn,     // an incomplete batch follows, or only zeros
    kDamaged,  // bytes follow that neither a crash nor a power loss explains
  };
  End status = End::kMore;
  uint64_t end = 0;                       // of the last valid batch
  std::optional<BatchPosition> position;  // of that batch
};

// Checks the batches from the file offset `begin` on, and stops after the one that passes `budget` bytes. The
// file is untrusted. The error is an errno.
std::expected<SegmentScan, int> scan_segment(int fd, uint64_t seed, uint64_t begin, uint64_t budget);

}  // namespace kvasir
