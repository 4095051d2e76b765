// The samples of a series, in order of time, as a list of chunks. A copy shares the chunks' buffers.
#pragma once

#include <span>

#include "base/threads/time_slice.h"
#include "types/time_series/chunk.h"

namespace kvasir::ts {

class Samples {
 public:
  static constexpr bool is_chunk_size(int64_t bytes) {
    return bytes >= 48 && bytes <= 1 << 20 && bytes % 8 == 0;
  }

  [[nodiscard]] bool empty() const { return chunks_.empty(); }
  [[nodiscard]] Sample first() const { return chunks_.front().first(); }
  [[nodiscard]] Sample last() const { return chunks_.back().last(); }
  [[nodiscard]] const Vector<Chunk>& chunks() const { return chunks_; }
  [[nodiscard]] std::span<const Chunk> chunks_in(Span span) const;
  [[nodiscard]] size_t count(Span span) const;
  [[nodiscard]] std::optional<double> find(Time time) const;
  // The first or last sample in the span that is not NaN.
  [[nodiscard]] std::optional<Sample> find_number(Span span, bool reverse) const;
  // An upper bound on the saved size, apart from the last chunk's padding.
  [[nodiscard]] size_t bytes() const { return data_bytes_ + chunks_.size() * 112; }

  // Calls visit(std::span<const Sample>) with the samples of each chunk, until it returns false.
  template <class Visit>
  void scan_runs(Span span, bool reverse, const Visit& visit) const {
    const std::span<const Chunk> chunks = chunks_in(span);
    const YieldPoints points;
    std::vector<Sample> decoded;
    for (size_t i = 0; i < chunks.size(); i++) {
      chunks[reverse ? chunks.size() - 1 - i : i].decode(&decoded, span);
      if (reverse) std::reverse(decoded.begin(), decoded.end());
      if (!visit(std::span<const Sample>(decoded))) return;
      points.check();
    }
  }
  // Calls visit(Sample) until it returns false.
  template <class Visit>
  void scan(Span span, bool reverse, const Visit& visit) const {
    scan_runs(span, reverse, [&](std::span<const Sample> run) { return std::ranges::all_of(run, visit); });
  }

  // Adds the sample, or replaces the one with its time.
  void put(Sample sample);
  // As put() for each in turn, but it encodes the whole series once.
  void put_all(std::vector<Sample> added);
  // Precondition: the chunk starts after last().
  void push(Chunk chunk);
  // Returns the number of deleted samples.
  size_t erase(Span span);
  void drop_chunks_before(Time time);
  void defrag(size_t chunk, Relocator& relocator);

  uint32_t chunk_bytes = 4096;
  bool compressed = true;  // may change only while empty()

 private:
  void append(Sample sample);
  // Replaces `count` chunks from `at` on.
  void replace(size_t at, size_t count, std::span<const Sample> samples);

  Vector<Chunk> chunks_;
  size_t data_bytes_ = 0;
};

}  // namespace kvasir::ts
