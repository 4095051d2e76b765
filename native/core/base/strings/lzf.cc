#include "base/strings/lzf.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

namespace kvasir {

namespace {

constexpr size_t kMaxLiterals = 32;
constexpr size_t kMaxDistance = 8192;
constexpr size_t kMinMatch = 3;
constexpr size_t kMaxMatch = 264;

// Remembers where each three-byte sequence occurred last. Positions are numbered on from one input to the
// next, so stale entries are recognised without clearing the table.
class TrigramIndex {
 public:
  // Caches the thread-local table's fields in members, because in a shared library each thread-local access
  // is a call.
  explicit TrigramIndex(Slice in) : text_(reinterpret_cast<const uint8_t*>(in.data)) {
    static thread_local struct {
      std::unique_ptr<uint64_t[]> slots;
      uint64_t end = 0;
    } table;
    if (table.slots == nullptr) table.slots = std::make_unique<uint64_t[]>(size_t{1} << kSlotBits);
    slots_ = table.slots.get();
    base_ = std::exchange(table.end, table.end + in.size);
  }

  void insert(size_t at) { slot(at) = base_ + at; }

  // Inserts `at` and returns the distance back to the same three bytes, or 0 if none is in reach.
  size_t find_and_insert(size_t at) {
    const uint64_t distance = base_ + at - std::exchange(slot(at), base_ + at);
    const bool in_reach = distance < at && distance <= kMaxDistance;
    return in_reach && trigram(at - distance) == trigram(at) ? distance : 0;
  }

 private:
  static constexpr unsigned kSlotBits = 16;

  [[nodiscard]] uint32_t trigram(size_t at) const {
    return static_cast<uint32_t>(text_[at] | text_[at + 1] << 8 | text_[at + 2] << 16);
  }
  // Fibonacci hashing.
  uint64_t& slot(size_t at) { return slots_[trigram(at) * 0x9e3779b1U >> (32 - kSlotBits)]; }

  const uint8_t* text_;
  uint64_t* slots_;
  uint64_t base_;
};

// Encodes tokens into [next, end). Both methods return false if the token does not fit.
struct LzfOutput {
  char* next;
  char* end;

  bool write_literals(const char* bytes, size_t count) {
    if (!fits(count + (count + kMaxLiterals - 1) / kMaxLiterals)) return false;
    for (size_t done = 0; done < count; done += kMaxLiterals) {
      const size_t run = std::min(count - done, kMaxLiterals);
      *next++ = static_cast<char>(run - 1);
      next = std::copy_n(bytes + done, run, next);
    }
    return true;
  }

  bool write_match(size_t distance, size_t length) {
    const bool is_long = length >= 9;
    if (!fits(is_long ? 3 : 2)) return false;
    *next++ = static_cast<char>((is_long ? 7 : length - 2) << 5 | (distance - 1) >> 8);
    if (is_long) *next++ = static_cast<char>(length - 9);
    *next++ = static_cast<char>(distance - 1);
    return true;
  }

  [[nodiscard]] bool fits(size_t bytes) const { return bytes <= static_cast<size_t>(end - next); }
};

}  // namespace

size_t lzf_compress(Slice in, char* out, size_t room) {
  TrigramIndex index(in);
  LzfOutput output{out, out + room};
  const size_t trigrams = in.size - std::min(in.size, kMinMatch - 1);
  size_t encoded = 0;  // input bytes that the output covers
  for (size_t at = 0; at < trigrams; at = std::max(at + 1, encoded)) {
    const size_t distance = index.find_and_insert(at);
    if (distance == 0) continue;
    const char* const match = in.data + at;
    const char* const limit = match + std::clamp(trigrams - at, kMinMatch, kMaxMatch);
    const auto length = static_cast<size_t>(
        std::mismatch(match + kMinMatch, limit, match + kMinMatch - distance).first - match);
    if (!output.write_literals(in.data + encoded, at - encoded) || !output.write_match(distance, length))
      return 0;
    encoded = at + length;
    // Only the trigrams that cross the end of the match are new.
    for (size_t i = encoded - 2; i < std::min(encoded, trigrams); i++) index.insert(i);
  }
  if (!output.write_literals(in.data + encoded, in.size - encoded)) return 0;
  return static_cast<size_t>(output.next - out);
}

size_t lzf_decompress(Slice in, char* out, size_t size) {
  const auto* p = reinterpret_cast<const uint8_t*>(in.data);
  const uint8_t* const end = p + in.size;
  size_t n = 0;
  while (p < end) {
    const size_t control = *p++;
    if (control < kMaxLiterals) {
      const size_t count = control + 1;
      if (count > size - n || count > static_cast<size_t>(end - p)) return 0;
      memcpy(out + n, p, count);
      p += count;
      n += count;
      continue;
    }
    size_t length = control >> 5;
    if (length == 7) {
      if (p >= end) return 0;
      length += *p++;
    }
    length += 2;
    if (p >= end) return 0;
    const size_t back = ((control & 0x1f) << 8 | *p++) + 1;
    if (back > n || length > size - n) return 0;
    // If the source overlaps the destination, the copied bytes repeat.
    if (back >= length) {
      memcpy(out + n, out + n - back, length);
    } else {
      for (size_t k = 0; k < length; k++) out[n + k] = out[n + k - back];
    }
    n += length;
  }
  return n;
}

}  // namespace kvasir
