// BITOP: bitwise operations between strings.
#include <algorithm>
#include <cstring>
#include <vector>

#include "commands/cold_keys.h"
#include "commands/key_batch.h"
#include "commands/propagation_batch.h"
#include "datatypes/string/bitmap.h"
#include "datatypes/string/descriptor.h"
#include "datatypes/string/string_value.h"
#include "simd/kernels.h"

namespace kvasir {

namespace {

// Valkey 9.1 lacks the operations from kOne on. Those from kDiff on combine the first source with the union
// of the others.
enum class BitOp : uint8_t { kAnd, kOr, kXor, kNot, kOne, kDiff, kDiff1, kAndOr };
constexpr const char* kBitOpNames[] = {"AND", "OR", "XOR", "NOT", "ONE", "DIFF", "DIFF1", "ANDOR"};

bool parse_operation(Slice name, BitOp* op) {
  for (size_t i = 0; i < std::size(kBitOpNames); i++) {
    *op = static_cast<BitOp>(i);
    if (equals_nocase(name, kBitOpNames[i])) return true;
  }
  return false;
}

// A source string. `digits` holds the text of an integer value.
struct BitopSource {
  [[nodiscard]] Slice bytes() const {
    if (entry == nullptr) return {"", 0};
    return is_int ? Slice(digits, size) : entry->string_value(nullptr);
  }
  const Entry* entry = nullptr;
  size_t size = 0;
  bool is_int = false;
  char digits[24];
};

// The part of s in [from, from + n).
Slice part_of(Slice s, size_t from, size_t n) {
  if (from >= s.size) return {"", 0};
  return {s.data + from, std::min(n, s.size - from)};
}

const uint8_t* bytes_of(Slice s) { return reinterpret_cast<const uint8_t*>(s.data); }

constexpr size_t kBitOpPiece = 8192;

// AND, OR or XOR of the bytes [from, from + n) of the sources.
void fold_piece(BitOp op, std::span<const BitopSource> sources, size_t from, size_t n, uint8_t* out) {
  const simd::Kernels& k = simd::kernels();
  const auto kernel = op == BitOp::kAnd ? k.bit_and : op == BitOp::kOr ? k.bit_or : k.bit_xor;
  Slice s = part_of(sources[0].bytes(), from, n);
  memcpy(out, s.data, s.size);
  memset(out + s.size, 0, n - s.size);
  for (const BitopSource& source : sources.subspan(1)) {
    s = part_of(source.bytes(), from, n);
    kernel(out, out, bytes_of(s), s.size);
    if (op == BitOp::kAnd) memset(out + s.size, 0, n - s.size);
  }
}

// DIFF, DIFF1 or ANDOR.
void diff_piece(BitOp op, std::span<const BitopSource> sources, size_t from, size_t n, uint8_t* out) {
  const simd::Kernels& k = simd::kernels();
  fold_piece(BitOp::kOr, sources.subspan(1), from, n, out);
  const Slice first = part_of(sources[0].bytes(), from, n);
  // DIFF is (others & first) ^ first, and DIFF1 is (others | first) ^ first.
  (op == BitOp::kDiff1 ? k.bit_or : k.bit_and)(out, out, bytes_of(first), first.size);
  if (op != BitOp::kAndOr) k.bit_xor(out, out, bytes_of(first), first.size);
  if (op != BitOp::kDiff1) memset(out + first.size, 0, n - first.size);
}

void exactly_one_piece(std::span<const BitopSource> sources, size_t from, size_t n, uint8_t* out) {
  uint8_t seen[kBitOpPiece];
  memset(seen, 0, n);
  memset(out, 0, n);
  for (const BitopSource& source : sources) {
    const Slice s = part_of(source.bytes(), from, n);
    const uint8_t* bits = bytes_of(s);
    for (size_t i = 0; i < s.size; i++) {
      out[i] = (out[i] & ~bits[i]) | (bits[i] & ~seen[i]);
      seen[i] |= bits[i];
    }
  }
}

// Shorter sources count as zero-padded. Each piece of the result is combined with all sources before the
// next, so that it stays in the L1 cache.
void combine_bitmaps(BitOp op, const std::vector<BitopSource>& sources, uint8_t* out, size_t size) {
  for (size_t from = 0; from < size; from += kBitOpPiece) {
    const size_t n = std::min(kBitOpPiece, size - from);
    if (op == BitOp::kNot) {
      simd::kernels().bit_not(out + from, bytes_of(sources[0].bytes()) + from, n);
    } else if (op == BitOp::kOne) {
      exactly_one_piece(sources, from, n, out + from);
    } else if (op >= BitOp::kDiff) {
      diff_piece(op, sources, from, n, out + from);
    } else {
      fold_piece(op, sources, from, n, out + from);
    }
  }
}

void bitop_command(Call& call) {
  BitOp op;
  if (!parse_operation(call.arg(1), &op)) return call.syntax_error();
  if (op == BitOp::kNot && call.argc() != 4) {
    return call.reply().error("ERR BITOP NOT must be called with a single source key.");
  }
  if (op >= BitOp::kDiff && call.argc() < 5) {
    return call.reply().errorf("ERR BITOP %s must be called with at least two source keys.",
                               kBitOpNames[static_cast<size_t>(op)]);
  }
  if (!admit_cold_keys(call)) return;
  const bool propagate_result = op >= BitOp::kOne && call.propagating();
  Keyspace& ks = call.ks();
  Database& db = call.db();
  std::vector<BitopSource> sources(static_cast<size_t>(call.argc() - 3));
  size_t size = 0;
  const bool strings = for_each_key(call, 3, call.argc(), 1, [&](int arg, const KeyRef& k) {
    const Entry* e = ks.lookup_read(db, k);
    if (e == nullptr) return true;
    if (e->type() != Type::kString) {
      call.wrong_type();
      return false;
    }
    BitopSource& s = sources[static_cast<size_t>(arg - 3)];
    s.entry = e;
    s.is_int = e->is_int();
    s.size = e->string_value(s.digits).size;
    size = std::max(size, s.size);
    return true;
  });
  if (!strings) return;

  const KeyRef target = call.key(2);
  if (size == 0) {
    if (delete_destination(call, target) && propagate_result) propagate_overwrite(call, target.key);
    return call.reply().integer(0);
  }
  Entry* result;
  if (size <= Entry::kMaxEmbedded) {
    result = Entry::make_embedded(target.key, size, Encoding::kRaw);
    combine_bitmaps(op, sources, reinterpret_cast<uint8_t*>(result->embedded_data()), size);
  } else {
    StrBuf* b = StrBuf::create(size);
    combine_bitmaps(op, sources, reinterpret_cast<uint8_t*>(b->data()), size);
    result = Entry::make_buffer(target.key, b);
  }
  if (propagate_result)
    propagate_string(call, target.key,
                     result->embedded() ? result->embedded_value() : result->buffer()->slice());
  KeyWriter key = write_key(call, target, Lookup::kReplace);
  key.set(result);
  key.changed(kNotifyString, "set");
  call.reply().integer(static_cast<int64_t>(size));
}

}  // namespace

void register_bit_operation_commands(HandlerMap& map) { map["bitop"] = bitop_command; }

}  // namespace kvasir
