// Consecutive samples, compressed or plain. Copies share their buffer until one of them changes.
#pragma once

#include <optional>

#include "types/time_series/sample.h"
#include "types/time_series/shared_buffer.h"

namespace kvasir::ts {

class Chunk {
 public:
  // What the code of the next sample depends on.
  struct Tail {
    Sample sample;
    Time interval = 0;
    uint32_t bits = 0;
    uint8_t leading = 32, trailing = 32;  // the zeros around the window of value bits
  };
  // Redis lets late samples grow a chunk beyond the largest CHUNK_SIZE.
  static constexpr size_t kMaxBytes = 4 << 20;

  Chunk(Sample first, bool compressed);
  // Returns nothing unless `data` starts with `count` samples in order. A plain chunk ignores `first`.
  static std::optional<Chunk> parse(Sample first, bool compressed, uint64_t count, Slice data);
  // As parse(), for samples in any order, which it appends to *out.
  static bool parse_unordered(Sample first, bool compressed, uint64_t count, Slice data,
                              std::vector<Sample>* out);

  // Returns false if the chunk would exceed `max_bytes`. Precondition: the sample is later than last().
  bool append(Sample sample, size_t max_bytes);
  // A copy that has the sample instead of any other with its time, or nothing if it would exceed `max_bytes`.
  // Only the samples just after it are encoded again. Precondition: it is later than first(), and not than
  // last().
  [[nodiscard]] std::optional<Chunk> with(Sample sample, size_t max_bytes) const;
  // Replaces *out with the samples in the span.
  void decode(std::vector<Sample>* out, Span span = {}) const;

  [[nodiscard]] Sample first() const { return first_; }
  [[nodiscard]] Sample last() const { return tail_.sample; }
  [[nodiscard]] const Tail& tail() const { return tail_; }
  [[nodiscard]] size_t size() const { return count_; }
  [[nodiscard]] bool has_nan() const { return nans_ > 0; }
  // Whole words.
  [[nodiscard]] Slice data() const {
    return {reinterpret_cast<const char*>(buffer_.words()), (size_t{tail_.bits} + 63) / 64 * 8};
  }
  [[nodiscard]] size_t allocated() const { return mem_usable(buffer_.words()); }
  void defrag(Relocator& relocator) { buffer_.defrag(relocator); }

 private:
  // Takes the codes up to `tail`.
  void adopt(Slice codes, Tail tail, size_t min_capacity);
  [[gnu::noinline]] void grow(size_t needed, size_t max_bytes);
  bool reserve(unsigned bits, size_t max_bytes);
  void put(uint64_t value, unsigned bits);
  bool append_compressed(Sample sample, size_t max_bytes);
  // Precondition: this chunk's tail is that of `other` at that bit. It does not count the samples.
  bool append_codes(const Chunk& other, uint32_t from_bit, size_t max_bytes);

  SharedBuffer buffer_{32, ""};
  Sample first_;
  Tail tail_;
  uint32_t count_ = 1;
  uint32_t nans_ : 31;
  bool compressed_ : 1;
};

}  // namespace kvasir::ts
