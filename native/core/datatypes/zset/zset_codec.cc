// Sorted sets as RDB objects and AOF commands.
#include <strings.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <limits>
#include <optional>
#include <string>

#include "base/math/numbers.h"
#include "datatypes/zset/descriptor.h"
#include "persist/element_codec.h"
#include "persist/rdb/rdb_pack.h"
#include "persist/type_codec.h"
#include "types/zset/zset.h"
#include "types/zset/zset_builder.h"

namespace kvasir {

namespace {

RdbType type(CollectionView c) {
  return c.encoding == Encoding::kListpack ? RdbType::kZsetListpack : RdbType::kZset2;
}

void save(RdbWriter& out, CollectionView c) {
  if (c.encoding == Encoding::kListpack) return out.listpack(ListpackView(c.data).image());
  // From the highest member down, which is the fastest order to insert into a skiplist.
  const size_t size = zset_size(c);
  out.length(size);
  char unused[kInt64Chars + 1];
  for (ZsetCursor at(c, size - 1); at.valid(); at.prev()) {
    rdb_save_scored(out, at.member(unused), at.score());
  }
}

// Whether a standard-conforming scanf would accept the start of the text. It rejects incomplete numbers such
// as "1e", "0x" and "infi", whose valid prefix some C libraries accept.
bool scans_as_number(const char* p) {
  const auto digit = [](char c) { return c >= '0' && c <= '9'; };
  const auto hex_digit = [&](char c) { return digit(c) || ((c | 0x20) >= 'a' && (c | 0x20) <= 'f'); };
  while (*p == ' ' || (*p >= '\t' && *p <= '\r')) p++;
  if (*p == '+' || *p == '-') p++;
  if ((*p | 0x20) == 'i') return strncasecmp(p, "infi", 4) != 0 || strncasecmp(p, "infinity", 8) == 0;
  const bool hex = p[0] == '0' && (p[1] | 0x20) == 'x';
  if (hex) p += 2;
  bool any = false;
  for (bool point = false; (hex ? hex_digit(*p) : digit(*p)) || (*p == '.' && !point); p++) {
    *p == '.' ? point = true : any = true;
  }
  if (!any) return false;
  if ((*p | 0x20) != (hex ? 'p' : 'e')) return true;
  p++;
  if (*p == '+' || *p == '-') p++;
  return digit(*p);
}

// A score in the oldest RDB format: a length and digits, or a marker byte for infinity or NaN.
bool text_score(RdbInput& in, double* score) {
  constexpr uint8_t kNegative = 255, kPositive = 254, kNotANumber = 253;
  uint8_t n;
  if (!in.byte(&n)) return false;
  if (n == kNegative || n == kPositive) {
    const double infinite = std::numeric_limits<double>::infinity();
    *score = n == kNegative ? -infinite : infinite;
    return true;
  }
  Slice digits;
  if (n == kNotANumber || !in.bytes(n, &digits)) return false;
  if (parse_double(digits, score)) return true;
  // Accept trailing garbage and out-of-range numbers.
  const std::string text = digits.str();
  return scans_as_number(text.c_str()) &&
         sscanf(text.c_str(), "%lg", score) == 1;  // NOLINT(cert-err34-c): the count says it all
}

std::optional<Collection> load_members(RdbInput& in, RdbType type, const EncodingLimits& limits,
                                       uint64_t count) {
  // The count is untrusted, so reserve no more than the remaining input can hold.
  constexpr size_t kMinElementBytes = 2;
  ZsetBuilder members(in.plausible_count(count, kMinElementBytes));
  std::string scratch;
  for (; count > 0; count--) {
    Slice bytes;
    if (!in.string(&bytes, &scratch)) return std::nullopt;
    // Copy the bytes now: reading the score invalidates them.
    ScoredMember* m = ScoredMember::make(0, bytes);
    const bool scored = type == RdbType::kZset2 ? in.real(&m->score) : text_score(in, &m->score);
    if (scored && std::isnan(m->score)) in.refuse("Zset with NAN score detected");
    if (scored && !std::isnan(m->score) && members.add(m)) continue;
    mem_free(m);
    if (scored) in.refuse("Duplicate zset members detected");
    return std::nullopt;
  }
  Collection c = members.finish();
  zset_settle(&c, limits);
  return c;
}

std::optional<Listpack> load_pack(RdbInput& in, RdbType type) {
  Slice bytes;
  std::string scratch;
  if (!in.string(&bytes, &scratch)) return std::nullopt;
  std::optional<Listpack> lp;
  if (type == RdbType::kZsetZiplist) {
    lp = listpack_of_ziplist(bytes);
  } else if (accept_listpack(in, &bytes, &scratch)) {
    lp = Listpack::copy_of(bytes);
  }
  if (lp && !(distinct(*lp, 2) && zset_has_scores(*lp))) {
    lp->destroy();
    lp.reset();
  }
  if (!lp) {
    in.refuse(type == RdbType::kZsetZiplist ? "Zset ziplist integrity check failed."
                                            : "Zset listpack integrity check failed.");
  }
  return lp;
}

RdbLoaded load(RdbInput& in, RdbType type, const EncodingLimits& limits, Collection* c) {
  if (type == RdbType::kZset2 || type == RdbType::kZset) {
    uint64_t count;
    if (!in.length(&count)) return RdbLoaded::kCorrupt;
    if (count == 0) return RdbLoaded::kEmpty;
    const std::optional<Collection> loaded = load_members(in, type, limits, count);
    if (!loaded) return RdbLoaded::kCorrupt;
    *c = *loaded;
    return RdbLoaded::kOk;
  }
  std::optional<Listpack> lp = load_pack(in, type);
  if (!lp) return RdbLoaded::kCorrupt;
  if (lp->empty()) {
    lp->destroy();
    return RdbLoaded::kEmpty;
  }
  *c = zset_of(*lp, limits);
  return RdbLoaded::kOk;
}

constexpr RdbType kRdbTypes[] = {RdbType::kZset, RdbType::kZset2, RdbType::kZsetZiplist,
                                 RdbType::kZsetListpack};
constexpr AofAddCommand kAddCommand = {"ZADD", 2};

void write_zset(AofCommands& out, Slice key, CollectionView c) {
  char number[kInt64Chars + 1];
  AofBatches batches(&out, kAddCommand, key, zset_size(c));
  for (ZsetCursor at(c, 0); at.valid(); at.next()) {
    batches.item();
    out.arg(at.score());
    out.arg(at.member(number));
  }
}

uint64_t scan_elements(CollectionView c, const ElementSizeVisitor& visit) {
  char tmp[std::max(kInt64Chars + 1, kDoubleChars)];
  for (ZsetCursor at(c, 0); at.valid(); at.next()) {
    const size_t score = format_double_short(tmp, at.score());
    visit(score + at.member(tmp).size);
  }
  return c.encoding == Encoding::kListpack ? 2 * zset_size(c) : zset_size(c);
}

}  // namespace

void rdb_save_scored(RdbWriter& out, const Slice& member, double score) {
  out.string(member);
  out.real(score);
}

constinit const TypeCodec kZsetCodec = {
    .rdb_types = kRdbTypes,
    .rdb_type = type,
    .rdb_save = save,
    .rdb_load = load,
    .aof_write = write_zset,
    .aof_add = kAddCommand,
    .scan_elements = scan_elements,
    .mix_repeatable = zset_mix_without_signed_zeros,
};

}  // namespace kvasir
