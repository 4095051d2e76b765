// LCS: the longest common subsequence of two strings.
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <limits>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/math/numbers.h"
#include "datatypes/string/descriptor.h"
#include "keyspace/plain_string.h"
#include "state/core.h"

namespace kvasir {

namespace {

// The textbook algorithm tabulates the LCS length of every pair of prefixes. Along a row, that grows by at
// most one for each character of `b`, so a row is a vector of bits, and an addition gives the next one
// (Crochemore, Iliopoulos, Pinzon and Reid, 2001). A bit is 0 where the length grows.
class LcsTable {
 public:
  // Computes length() and, if with_path, the bits for up(). Returns false if out of memory.
  bool compute(Slice a, Slice b, bool with_path) {
    if (a.empty() || b.empty()) return true;
    row_bytes_ = (b.size + 7) / 8;
    if (with_path) {
      // Bounded, because the caller has checked the size of a table with 32 bits per cell.
      rows_.reset(new (std::nothrow) uint8_t[a.size * row_bytes_]);
      if (!rows_) return false;
    }
    const size_t words = (b.size + 63) / 64;
    // For each character of `a`, the places where `b` has it. The first mask takes all other characters.
    std::array<size_t, 256> mask_of{};
    size_t masks_end = words;
    for (const char c : a.view()) {
      if (size_t& mask = mask_of[static_cast<uint8_t>(c)]; mask == 0)
        mask = std::exchange(masks_end, masks_end + words);
    }
    std::vector<uint64_t> masks(masks_end);
    for (size_t j = 0; j < b.size; j++)
      masks[mask_of[static_cast<uint8_t>(b[j])] + j / 64] |= uint64_t{1} << j % 64;

    std::vector<uint64_t> row(words, ~uint64_t{0});
    for (size_t i = 0; i < a.size; i++) {
      const uint64_t* const mask = &masks[mask_of[static_cast<uint8_t>(a[i])]];
      unsigned __int128 sum = 0;
      for (size_t w = 0; w < words; w++) {
        sum = (sum >> 64) + row[w] + (row[w] & mask[w]);
        row[w] = static_cast<uint64_t>(sum) | (row[w] & ~mask[w]);
      }
      if (with_path) memcpy(&rows_[i * row_bytes_], row.data(), row_bytes_);
    }
    for (const uint64_t word : row) length_ += static_cast<uint32_t>(std::popcount(~word));
    return true;
  }
  [[nodiscard]] uint32_t length() const { return length_; }
  // For prefixes whose last characters differ: whether dropping that of `a` leaves a longer LCS than dropping
  // that of `b`.
  [[nodiscard]] bool up(size_t i, size_t j) const {
    return (rows_[(i - 1) * row_bytes_ + (j - 1) / 8] >> (j - 1) % 8 & 1) == 0;
  }

 private:
  std::unique_ptr<uint8_t[]> rows_;
  size_t row_bytes_ = 0;
  uint32_t length_ = 0;
};

struct LcsOptions {
  bool length_only = false;
  bool ranges = false;
  bool with_match_length = false;
  int64_t min_match_length = 0;
};

bool parse_lcs_options(const Call& call, LcsOptions* o) {
  for (int i = 3; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    if (equals_nocase(word, "IDX")) {
      o->ranges = true;
    } else if (equals_nocase(word, "LEN")) {
      o->length_only = true;
    } else if (equals_nocase(word, "WITHMATCHLEN")) {
      o->with_match_length = true;
    } else if (equals_nocase(word, "MINMATCHLEN") && i + 1 < call.argc()) {
      if (!parse_i64(call.arg(++i), &o->min_match_length)) {
        call.not_an_integer();
        return false;
      }
    } else {
      call.syntax_error();
      return false;
    }
  }
  if (o->length_only && o->ranges) {
    call.reply().error("ERR If you want both the length and indexes, please just use IDX.");
    return false;
  }
  return true;
}

// Walks from the ends of both strings to their starts; calls on_match(i, j) for every pair of characters
// (counted from 0) of the LCS, last to first.
template <class F>
void walk_back(const LcsTable& table, Slice a, Slice b, F&& on_match) {
  size_t i = a.size;
  size_t j = b.size;
  while (i > 0 && j > 0) {
    if (a[i - 1] == b[j - 1]) {
      i--;
      j--;
      on_match(i, j);
    } else if (table.up(i, j)) {
      i--;
    } else {
      j--;
    }
  }
}

void reply_ranges(const Call& call, const LcsTable& table, Slice a, Slice b, const LcsOptions& o) {
  Reply& reply = call.reply();
  reply.map(2);
  reply.bulk("matches");
  const Output::Mark mark = reply.begin_aggregate();
  int64_t count = 0;
  // The run of adjacent matches being collected: `length` characters from a_start and b_start.
  size_t a_start = 0, b_start = 0, length = 0;
  const auto end_run = [&] {
    if (length != 0 && static_cast<int64_t>(length) >= o.min_match_length) {
      reply.array(o.with_match_length ? 3 : 2);
      for (const size_t start : {a_start, b_start}) {
        reply.array(2);
        reply.integer(static_cast<int64_t>(start));
        reply.integer(static_cast<int64_t>(start + length - 1));
      }
      if (o.with_match_length) reply.integer(static_cast<int64_t>(length));
      count++;
    }
    length = 0;
  };
  walk_back(table, a, b, [&](size_t i, size_t j) {
    if (length != 0 && (a_start != i + 1 || b_start != j + 1)) end_run();
    a_start = i;
    b_start = j;
    length++;
  });
  end_run();
  reply.end_array(mark, count);
  reply.bulk("len");
  reply.integer(table.length());
}

void lcs_command(Call& call) {
  Keyspace& ks = call.ks();
  const Entry* ea = ks.lookup_read(call.db(), call.key(1));
  const Entry* eb = ks.lookup_read(call.db(), call.key(2));
  if ((ea != nullptr && ea->type() != Type::kString) || (eb != nullptr && eb->type() != Type::kString)) {
    call.reply().error("ERR The specified keys must contain string values");
    return;
  }
  LcsOptions o;
  if (!parse_lcs_options(call, &o)) return;
  std::optional<PlainString> plain_a, plain_b;
  const Slice a = ea == nullptr ? Slice("", 0) : plain_a.emplace(*ea).bytes();
  const Slice b = eb == nullptr ? Slice("", 0) : plain_b.emplace(*eb).bytes();
  constexpr size_t kMaxSize = std::numeric_limits<uint32_t>::max() - 1;
  if (a.size >= kMaxSize || b.size >= kMaxSize) {
    call.reply().error("ERR String too long for LCS");
    return;
  }
  // Valkey's limit, for its table of 32 bits per cell. It also bounds the running time.
  const uint64_t cells = static_cast<uint64_t>(a.size + 1) * (b.size + 1);
  if (cells > static_cast<uint64_t>(call.core.settings.proto_max_bulk_len) / sizeof(uint32_t)) {
    call.reply().error("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len");
    return;
  }
  LcsTable table;
  if (!table.compute(a, b, !o.length_only)) {
    call.reply().error("ERR Insufficient memory, failed allocating transient memory for LCS");
    return;
  }
  if (o.ranges) return reply_ranges(call, table, a, b, o);
  if (o.length_only) {
    call.reply().integer(table.length());
    return;
  }
  std::string result(table.length(), '\0');
  size_t at = result.size();
  walk_back(table, a, b, [&](size_t i, size_t) { result[--at] = a[i]; });
  call.reply().bulk(result);
}

}  // namespace

void register_string_lcs_command(HandlerMap& map) { map["lcs"] = lcs_command; }

}  // namespace kvasir
