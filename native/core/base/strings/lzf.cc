#include "base/strings/lzf.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>
#include <memory>
#include <utility>

namespace kvasir {

namespace {

constexpr size_t kMaxLiterals = 32;
constexpr size_t kMaxDistance = 8192;
constexpr size_t kMinMatch = 3;
constexpr size_t kMaxMatch = 264;
// A copy of this fixed size needs no call and no branch.
constexpr size_t kShortCopy = 16;
// After each so many bytes without a match that saves much, the search steps over one more. Values that are
// compressed or encrypted already then take a fraction of the time.
constexpr size_t kBytesPerSkip = 128, kMaxSkip = 15;
// The shortest matches also occur by chance, and count only if they are frequent.
constexpr size_t kCreditOfShortMatch = 32;

template <class T>
T load_unaligned(const char* p) {
  T value;
  memcpy(&value, p, sizeof value);
  return value;
}

// Remembers where each three-byte sequence occurred last. Positions are numbered on from one input to the
// next, so stale entries are recognised without clearing the table.
class TrigramIndex {
 public:
  // Caches the thread-local table's fields in members, because in a shared library each thread-local access
  // is a call.
  explicit TrigramIndex(Slice in) : text_(in.data) {
    static thread_local struct {
      std::unique_ptr<uint32_t[]> slots;
      uint32_t end = 0;
    } table;
    if (table.slots == nullptr) table.slots = std::make_unique<uint32_t[]>(size_t{1} << kSlotBits);
    slots_ = table.slots.get();
    base_ = std::exchange(table.end, table.end + static_cast<uint32_t>(in.size));
  }

  // `at` is at least 1, here and below.
  void insert(size_t at) { slot(at) = number_of(at); }

  // Inserts `at` and returns the distance back to the same three bytes, or 0 if none is in reach.
  size_t find_and_insert(size_t at) {
    const uint32_t distance = number_of(at) - std::exchange(slot(at), number_of(at));
    const bool in_reach = distance < at && distance <= kMaxDistance;
    return in_reach && trigram(at - distance) == trigram(at) ? distance : 0;
  }

 private:
  static constexpr unsigned kSlotBits = 16;

  // Wraps around. A stale entry may then seem recent, and is compared like any other.
  [[nodiscard]] uint32_t number_of(size_t at) const { return base_ + static_cast<uint32_t>(at); }
  [[nodiscard]] uint32_t trigram(size_t at) const { return load_unaligned<uint32_t>(text_ + at - 1) >> 8; }
  // Fibonacci hashing.
  uint32_t& slot(size_t at) { return slots_[trigram(at) * 0x9e3779b1U >> (32 - kSlotBits)]; }

  const char* text_;
  uint32_t* slots_;
  uint32_t base_;
};

// The length of the match at the start of `rest`, whose first kMinMatch bytes are known to be equal.
size_t match_length(Slice rest, size_t distance) {
  const size_t most = std::clamp(rest.size - (kMinMatch - 1), kMinMatch, kMaxMatch);
  const char* const earlier = rest.data - distance;
  // A branch lets the processor go on before a short match has been measured.
  if (most == kMinMatch || rest.data[kMinMatch] != earlier[kMinMatch]) return kMinMatch;
  size_t length = kMinMatch + 1;
  for (; length < most && length + sizeof(uint64_t) <= rest.size; length += sizeof(uint64_t)) {
    const uint64_t differs =
        load_unaligned<uint64_t>(rest.data + length) ^ load_unaligned<uint64_t>(earlier + length);
    if (differs != 0) return std::min(most, length + static_cast<size_t>(std::countr_zero(differs)) / 8);
  }
  while (length < most && rest.data[length] == earlier[length]) length++;
  return std::min(most, length);
}

// Encodes tokens into [next, end). Both methods return false if the token does not fit.
struct LzfOutput {
  char* next;
  char* end;

  // Takes the first `count` bytes of `rest`.
  [[gnu::always_inline]] bool write_literals(Slice rest, size_t count) {
    if (count <= kShortCopy && rest.size >= kShortCopy && fits(1 + kShortCopy)) {
      *next = static_cast<char>(count - 1);
      memcpy(next + 1, rest.data, kShortCopy);
      next += count + static_cast<size_t>(count != 0);
      return true;
    }
    if (!fits(count + (count + kMaxLiterals - 1) / kMaxLiterals)) return false;
    for (size_t done = 0; done < count; done += kMaxLiterals) {
      const size_t run = std::min(count - done, kMaxLiterals);
      *next++ = static_cast<char>(run - 1);
      next = std::copy_n(rest.data + done, run, next);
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
  const auto from = [in](size_t at) { return Slice(in.data + at, in.size - at); };
  size_t encoded = 0;    // input bytes that the output covers
  size_t gained_at = 0;  // where the bytes without a gain begin
  for (size_t at = 1; at < trigrams;) {
    size_t distance = index.find_and_insert(at);
    const size_t dense_end = std::min(trigrams, gained_at + kBytesPerSkip);
    while (distance == 0 && at + 1 < dense_end) distance = index.find_and_insert(++at);
    if (distance == 0) {
      at++;
      at += std::min((at - gained_at) / kBytesPerSkip, kMaxSkip);
      continue;
    }
    const size_t length = match_length(from(at), distance);
    if (!output.write_literals(from(encoded), at - encoded) || !output.write_match(distance, length))
      return 0;
    encoded = at += length;
    gained_at = length > kMinMatch ? at : std::min(at, gained_at + kCreditOfShortMatch);
    // Only the trigrams that cross the end of the match are new.
    if (at - 2 < trigrams) index.insert(at - 2);
    if (at - 1 < trigrams) index.insert(at - 1);
  }
  if (!output.write_literals(from(encoded), in.size - encoded)) return 0;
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
      if (std::min(size - n, static_cast<size_t>(end - p)) >= kMaxLiterals) {
        memcpy(out + n, p, kMaxLiterals);
      } else {
        memcpy(out + n, p, count);
      }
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
    if (length <= kShortCopy && back >= kShortCopy && size - n >= kShortCopy) {
      memcpy(out + n, out + n - back, kShortCopy);
    } else if (back >= length) {
      memcpy(out + n, out + n - back, length);
    } else {
      for (size_t k = 0; k < length; k++) out[n + k] = out[n + k - back];
    }
    n += length;
  }
  return n;
}

}  // namespace kvasir
