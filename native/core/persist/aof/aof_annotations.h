// The two annotations that end each batch in the AOF of a cluster's or a group's node:
//
//   #SUM:LENGTH:CRC   the batch is the LENGTH bytes before this line. CRC is 16 hexadecimal digits, and
//                     covers those bytes and then the next line.
//   #OFFSET:N         the replication offset of the data after the batch
//
// Bytes that no #SUM covers, such as those of another program, are not checked.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvasir {

struct BatchSum {
  uint64_t length = 0;
  uint64_t crc = 0;  // CRC-64
};

// `batch.crc` covers the batch alone.
void aof_write_batch_end(std::string* out, BatchSum batch, int64_t replication_offset);

// Each `line` includes its terminator.
std::optional<BatchSum> parse_batch_sum(std::string_view line);
std::optional<int64_t> parse_offset(std::string_view line);
// Also true if the number is damaged.
bool is_offset_annotation(std::string_view line);

// Appends the low `digits` hexadecimal digits of `value`.
void append_hex(std::string* out, uint64_t value, int digits);
// Takes a number and the `separator` after it from the front of `text`.
std::optional<uint64_t> take_number(std::string_view* text, int base, std::string_view separator);

}  // namespace kvasir
