#include "persist/aof/aof_annotations.h"

#include <charconv>

#include "base/hashing/crc64.h"

namespace kvasir {

namespace {
constexpr std::string_view kSumPrefix = "#SUM:";
constexpr std::string_view kOffsetPrefix = "#OFFSET:";
}  // namespace

void append_hex(std::string* out, uint64_t value, int digits) {
  out->resize(out->size() + static_cast<size_t>(digits));
  for (auto at = out->rbegin(); digits > 0; digits--, value >>= 4) *at++ = "0123456789abcdef"[value & 15];
}

std::optional<uint64_t> take_number(std::string_view* text, int base, std::string_view separator) {
  uint64_t value = 0;
  const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), value, base);
  text->remove_prefix(static_cast<size_t>(end - text->data()));
  if (error != std::errc() || !text->starts_with(separator)) return std::nullopt;
  text->remove_prefix(separator.size());
  return value;
}

void aof_write_batch_end(std::string* out, BatchSum batch, int64_t replication_offset) {
  const std::string offset = std::string(kOffsetPrefix) + std::to_string(replication_offset) + "\r\n";
  out->append(kSumPrefix).append(std::to_string(batch.length)).push_back(':');
  append_hex(out, crc64(batch.crc, offset.data(), offset.size()), 16);
  out->append("\r\n").append(offset);
}

std::optional<BatchSum> parse_batch_sum(std::string_view line) {
  if (!line.starts_with(kSumPrefix)) return std::nullopt;
  line.remove_prefix(kSumPrefix.size());
  const std::optional<uint64_t> length = take_number(&line, 10, ":");
  const std::optional<uint64_t> crc = take_number(&line, 16, "\r\n");
  if (!length || !crc) return std::nullopt;
  return BatchSum{.length = *length, .crc = *crc};
}

bool is_offset_annotation(std::string_view line) { return line.starts_with(kOffsetPrefix); }

std::optional<int64_t> parse_offset(std::string_view line) {
  if (!is_offset_annotation(line)) return std::nullopt;
  line.remove_prefix(kOffsetPrefix.size());
  const std::optional<uint64_t> offset = take_number(&line, 10, "\r\n");
  if (!offset || *offset > INT64_MAX) return std::nullopt;
  return static_cast<int64_t>(*offset);
}

}  // namespace kvasir
