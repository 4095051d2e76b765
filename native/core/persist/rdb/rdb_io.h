// The primitives of the RDB format, which DUMP payloads share: lengths, strings, numbers. See
// docs/internals/formats.md.
//
//   length   00xxxxxx 6 bits | 01xxxxxx +1 byte 14 bits | 0x80 +4 bytes BE | 0x81 +8 bytes BE
//   string   length and bytes, or 0xC0 int8, 0xC1 int16, 0xC2 int32 (LE),
//            or 0xC3 with the lengths compressed and original and LZF data
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/strings/slice.h"
#include "base/strings/strbuf.h"
#include "persist/files/chunk.h"
#include "persist/rdb/back_lengths.h"

namespace kvasir {

inline constexpr uint16_t kRdbVersion = 80;
// The RDB version of Valkey 9.2.
inline constexpr uint16_t kRdbNewestVersion = 81;
// The versions of Redis 7.4 to 8.12, which are read but never written.
constexpr bool is_redis_version(int version) { return version >= 12 && version <= 17; }
// The versions of Redis 8.10 and later.
constexpr bool is_recent_redis_version(int version) { return version >= 15 && is_redis_version(version); }
// The versions that Valkey reserves for other products, except those of is_redis_version().
constexpr bool is_foreign_version(int version) { return version > 17 && version < kRdbVersion; }
// Whether the version loads only with rdb-version-check relaxed.
constexpr bool is_unknown_version(int version) {
  return version > kRdbNewestVersion || is_foreign_version(version);
}

class RdbWriter {
 public:
  // compress: rdbcompression; strings are written as LZF if that is shorter. drain: called to empty `out`
  // whenever it reaches kDrainBytes.
  RdbWriter(std::string* out, bool compress, const std::function<void()>* drain = nullptr,
            BackLength back_length = BackLength::kLong)
      : out_(out), drain_(drain), compress_(compress), back_length_(back_length) {}
  // Writes into a sequence of chunks. Compression is left to their consumer.
  RdbWriter(ChunkSink* sink, bool compress, BackLength back_length = BackLength::kLong)
      : out_(&sink->chunk->bytes), sink_(sink), compress_(compress), back_length_(back_length) {}

  void byte(uint8_t b) { out_->push_back(static_cast<char>(b)); }
  void bytes(Slice s) {
    out_->append(s.data, s.size);
    if (drain_ != nullptr && out_->size() >= kDrainBytes) [[unlikely]]
      (*drain_)();
  }
  void length(uint64_t n);
  void string(Slice s);
  // Writes a whole buffer as a string. When writing to chunks, a long buffer is referenced instead of copied.
  void string(const StrBuf* b);
  // Writes a listpack of `size` bytes as a string. `stored` is LZF-compressed if it is shorter than that.
  void listpack(Slice stored, size_t size);
  void listpack(Slice image) { listpack(image, image.size); }
  // Writes an already LZF-compressed string whose original length is `size`.
  void packed_string(Slice lzf, size_t size);
  // Writes the header that precedes the LZF data of such a string.
  void packed_header(size_t packed_size, size_t size);
  // Equivalent to string() of the decimal digits.
  void integer_string(int64_t v);
  void le64(uint64_t v);
  void real(double v);  // IEEE 754, little endian

 private:
  static constexpr size_t kDrainBytes = size_t{16} * 1024;
  // Writes v in RDB's integer encoding. Returns false if v needs more than 32 bits.
  bool short_integer(int64_t v);
  void next_chunk_if_full() {
    if (sink_->chunk->size() < ChunkSink::kChunkBytes) return;
    sink_->next();
    out_ = &sink_->chunk->bytes;
  }

  std::string* out_;
  ChunkSink* sink_ = nullptr;
  const std::function<void()>* drain_ = nullptr;
  bool compress_;
  BackLength back_length_ = BackLength::kLong;
};

struct RdbHashTemplates;

// The input of an RDB parser. Reads go through a window that grows on demand, so strings are slices of it and
// need no copy. A slice is valid until the next read.
class RdbInput {
 public:
  explicit RdbInput(Slice all) : at_(all.data), end_(all.end()) {}
  virtual ~RdbInput() = default;
  RdbInput(const RdbInput&) = delete;
  RdbInput& operator=(const RdbInput&) = delete;

  // All reads return false if the input ends or is malformed.
  bool byte(uint8_t* b) {
    if (!need(1)) return false;
    *b = static_cast<uint8_t>(*at_++);
    return true;
  }
  bool bytes(size_t n, Slice* out) {
    if (!need(n)) return false;
    *out = {at_, n};
    at_ += n;
    return true;
  }
  // A plain length.
  bool length(uint64_t* n);
  bool le64(uint64_t* v);
  bool real(double* v);
  // Reads a string in any encoding. Integer and LZF strings are decoded into *scratch.
  bool string(Slice* out, std::string* scratch);
  // The same, but a string of more than `longest` bytes is returned in *buffer.
  bool string(size_t longest, Slice* out, std::string* scratch, StrRef* buffer);
  // Gives a listpack that string() has read the spelling that Listpack::valid() expects.
  void normalize_listpack(Slice* image, std::string* scratch) {
    has_ambiguous_length |= respell_back_lengths(image, BackLength::kLong, scratch);
  }
  // Copies n bytes out.
  virtual bool read_into(char* to, size_t n);
  // Bytes still in the window.
  [[nodiscard]] size_t left() const { return static_cast<size_t>(end_ - at_); }
  // Upper bound on the remaining input.
  [[nodiscard]] virtual uint64_t max_remaining() const { return left(); }
  // Caps an untrusted element count at what the remaining input can hold, for preallocation. Each element
  // takes at least `least_bytes`.
  [[nodiscard]] uint64_t plausible_count(uint64_t claimed, uint64_t least_bytes) const {
    return std::min(claimed, estimated_remaining() / least_bytes);
  }

  // Marks the input as corrupt. Only the first reason is kept. Returns false.
  bool refuse(const char* why) {
    if (why_.empty()) {
      why_ = why;
      corrupt_ = true;
    }
    return false;
  }
  // Like refuse(), for truncated input: records a reason without marking the input as corrupt.
  bool miss(const char* what) {
    if (why_.empty()) why_ = what;
    return false;
  }
  // Like refuse(), for a valid value that does not fit `memory_room`.
  bool refuse_for_memory() {
    out_of_memory = true;
    return miss("Not enough memory");
  }
  // Whether a reason was recorded. A failed read without one means that the input ended.
  [[nodiscard]] bool refused() const { return !why_.empty(); }
  // Whether the reason is corrupt data, as opposed to truncation.
  [[nodiscard]] bool corrupt() const { return corrupt_; }
  // The reason, for the log. Keep the exact punctuation: operators and tests depend on these texts.
  [[nodiscard]] const char* refusal() const { return refused() ? why_.c_str() : "Short read"; }

  void set_unsupported(const std::string& what, const char* remedy) {
    unsupported = what + ", which Kvasir does not support. " + remedy + ".";
  }

  // The RDB version of the input. It determines the meaning of type numbers from 22 on.
  int version = kRdbVersion;
  // Streams drop the idempotency IDs that have expired by this time.
  int64_t now_ms = 0;
  // Set if the current key is valid but cannot be loaded: describes its value and the remedy.
  std::string unsupported;
  // The memory for a value of a type that can be far larger than its encoding.
  size_t memory_room = SIZE_MAX;
  bool out_of_memory = false;
  // A listpack had an element whose length has two spellings (back_lengths.h).
  bool has_ambiguous_length = false;
  // The hash templates of a file from Redis; null until the file has defined one.
  std::shared_ptr<RdbHashTemplates> hash_templates;

 protected:
  // Makes at least n bytes available in the window, or returns false.
  virtual bool refill(size_t /*n*/) { return false; }
  // Estimate of the remaining input.
  [[nodiscard]] virtual uint64_t estimated_remaining() const { return left(); }
  const char* at_;
  const char* end_;

 private:
  bool need(size_t n) { return left() >= n || refill(n); }
  // A length or, with *coded set, the kind of a string's coding.
  bool length_or_coding(uint64_t* n, bool* coded);
  // These read the data that follows length_or_coding().
  bool plain_buffer(uint64_t n, StrRef* buffer);
  bool packed_lengths(uint64_t* packed, uint64_t* original);
  bool unpack(uint64_t packed, uint64_t original, std::string* scratch);
  bool integer(uint64_t coding, std::string* scratch);

  std::string why_;
  bool corrupt_ = false;
};

}  // namespace kvasir
