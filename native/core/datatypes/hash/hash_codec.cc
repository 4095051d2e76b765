// Hashes as RDB objects and AOF commands.
//
// Loading keeps expired fields, as RESTORE requires. A primary that loads a file drops them with
// hash_take_due() and propagates HDEL; a hash with no field left is not added.
#include <algorithm>
#include <cstring>
#include <optional>
#include <unordered_set>

#include "base/math/numbers.h"
#include "datatypes/hash/descriptor.h"
#include "datatypes/hash/hash_value.h"
#include "persist/element_codec.h"
#include "persist/rdb/rdb_pack.h"
#include "persist/type_codec.h"
#include "types/hash/hash.h"

namespace kvasir {

namespace {

RdbType type(CollectionView c) {
  if (c.encoding == Encoding::kPackedListpack) return RdbType::kHashListpack;
  return hash_has_deadlines(c) ? RdbType::kHash2 : RdbType::kHash;
}

void save(RdbWriter& out, CollectionView c) {
  if (c.encoding == Encoding::kPackedListpack) {
    Listpack lp = listpack_of(PackedHashView(c.data));
    out.listpack(lp.image());
    return lp.destroy();
  }
  const bool deadlines = hash_has_deadlines(c);
  out.length(hash_size(c));
  hash_for_each(c, {}, [&](const Slice& field, const HashValue& value) {
    rdb_save_field(out, field, value, deadlines);
  });
}

// Converts a zipmap, the small hash encoding before Redis 2.6, to a listpack. Returns nullopt if it is
// invalid.
//
//   | pairs u8 | length | field | length | spare u8 | value | `spare` unused bytes | ... | 0xFF |
//   length: a byte, or 254 and u32 LE          254 or more pairs: unknown
std::optional<Listpack> listpack_of_zipmap(Slice zipmap) {
  constexpr uint8_t kBig = 254, kEnd = 255;
  if (zipmap.size < 2 || static_cast<uint8_t>(zipmap.end()[-1]) != kEnd) return std::nullopt;
  RdbInput in({zipmap.data + 1, zipmap.size - 2});
  const auto size_of = [&](uint8_t first, uint32_t* size) {
    *size = first;
    if (first < kBig) return true;
    Slice bytes;
    if (!in.bytes(4, &bytes)) return false;
    memcpy(size, bytes.data, 4);
    return *size >= kBig;
  };
  Listpack lp = Listpack::make(zipmap.size);
  size_t pairs = 0;
  bool valid = true;
  for (uint8_t first; valid && in.byte(&first) && first != kEnd; pairs++) {
    Slice field, value, unused;
    uint8_t value_first, spare;
    uint32_t n;
    valid = size_of(first, &n) && in.bytes(n, &field) && in.byte(&value_first) && size_of(value_first, &n) &&
            in.byte(&spare) && in.bytes(n, &value) && in.bytes(spare, &unused) &&
            lp.fits(field.size + value.size);
    if (!valid) break;
    lp.append(field);
    lp.append(value);
  }
  const auto stated = static_cast<uint8_t>(zipmap[0]);
  if (valid && pairs > 0 && (stated == kBig || stated == pairs)) {
    lp.shrink();
    return lp;
  }
  lp.destroy();
  return std::nullopt;
}

std::optional<Listpack> read_pack(RdbInput& in, RdbType type) {
  Slice bytes;
  std::string scratch;
  if (!in.string(&bytes, &scratch)) return std::nullopt;
  std::optional<Listpack> lp;
  if (type == RdbType::kHashZiplist) {
    lp = listpack_of_ziplist(bytes);
  } else if (type == RdbType::kHashZipmap) {
    lp = listpack_of_zipmap(bytes);
  } else if (accept_listpack(in, &bytes, &scratch)) {
    lp = Listpack::copy_of(bytes);
  }
  if (lp && !distinct(*lp, 2)) {
    lp->destroy();
    lp.reset();
  }
  if (!lp) {
    in.refuse(type == RdbType::kHashZiplist  ? "Hash ziplist integrity check failed."
              : type == RdbType::kHashZipmap ? "Zipmap integrity check failed."
                                             : "Hash listpack integrity check failed.");
  }
  return lp;
}

// Of the compact RDB types, only zipmaps are checked against hash-max-listpack-value.
bool has_long_item(const ListpackView& lp, const EncodingLimits& limits) {
  for (Listpack::Pos at = lp.first(); at != Listpack::kNone; at = lp.next(at)) {
    if (lp.get(at).size() > static_cast<size_t>(limits.hash_max_listpack_value)) return true;
  }
  return false;
}

RdbLoaded load_pack(RdbInput& in, RdbType type, const EncodingLimits& limits, Collection* c) {
  std::optional<Listpack> lp = read_pack(in, type);
  if (!lp) return RdbLoaded::kCorrupt;
  if (lp->empty()) {
    lp->destroy();
    return RdbLoaded::kEmpty;
  }
  *c = hash_of_listpack(*lp, limits);
  if (type == RdbType::kHashZipmap && has_long_item(*lp, limits)) hash_to_table(c);
  lp->destroy();
  return RdbLoaded::kOk;
}

RdbLoaded twice(RdbInput& in) {
  in.refuse("Duplicate hash fields detected");
  return RdbLoaded::kCorrupt;
}

// Loads `n` fields, each with its value and, if `deadlines`, its deadline.
RdbLoaded load_fields(RdbInput& in, uint64_t n, bool deadlines, const EncodingLimits& limits, Collection* c) {
  const auto longest = static_cast<size_t>(limits.hash_max_listpack_value);
  std::string field_scratch, value_scratch;
  std::unordered_set<uint64_t> seen;  // hashes of the fields that were appended
  for (; n > 0; n--) {
    Slice field, value;
    if (!in.string(&field, &field_scratch)) return RdbLoaded::kCorrupt;
    // Copy the field, because the next read may invalidate the input buffer.
    if (field.data != field_scratch.data()) {
      field_scratch.assign(field.data, field.size);
      field = field_scratch;
    }
    if (!in.string(&value, &value_scratch)) return RdbLoaded::kCorrupt;
    if (c->encoding == Encoding::kPackedListpack) {
      PackedHash packed(c->data);
      // Check for a duplicate now, as Valkey does, since the rest of the input may be corrupt too.
      if (!seen.insert(hash_bytes(field)).second && packed.find(field) != packed.end()) {
        in.refuse("Hash with dup elements");
        return RdbLoaded::kCorrupt;
      }
      if (field.size <= longest && value.size <= longest && packed.fits(field.size + value.size)) {
        packed.append(field, value, kNoExpiry);
        c->data = packed.data();
        continue;
      }
      hash_to_table(c);
    }
    uint64_t deadline = static_cast<uint64_t>(kNoExpiry);
    if (deadlines) {
      if (value.data != value_scratch.data()) {
        value_scratch.assign(value.data, value.size);
        value = value_scratch;
      }
      if (!in.le64(&deadline) || static_cast<int64_t>(deadline) < kNoExpiry) return RdbLoaded::kCorrupt;
    }
    if (hash_set(c, limits, field, {value}, static_cast<int64_t>(deadline), false, {}) !=
        HashStored::kAdded) {
      return twice(in);
    }
  }
  return RdbLoaded::kOk;
}

// Redis keeps field deadlines in 48 bits, with 0 for none.
constexpr uint64_t kMaxRedisDeadline = uint64_t{1} << 48;
constexpr const char* kBadRedisDeadline = "Invalid hash field expiration time";

bool add_redis_field(RdbInput& in, const EncodingLimits& limits, Slice field, Slice value, uint64_t deadline,
                     Collection* c) {
  if (deadline > kMaxRedisDeadline) return in.refuse(kBadRedisDeadline);
  const int64_t expire_ms = deadline == 0 ? kNoExpiry : static_cast<int64_t>(deadline);
  return hash_set(c, limits, field, {value}, expire_ms, false, {}) == HashStored::kAdded ||
         in.refuse("Duplicate hash fields detected");
}

// Loads a count, then that many (time, field, value) triples. Time 0 means no deadline. Otherwise the
// deadline is earliest + time - 1.
bool load_redis_table(RdbInput& in, uint64_t earliest, const EncodingLimits& limits, Collection* c) {
  constexpr size_t kMinElementBytes = 3;
  uint64_t n, time;
  if (!in.length(&n)) return false;
  *c = hash_make_table(limits, in.plausible_count(n, kMinElementBytes));
  std::string field, scratch;
  for (Slice bytes; n > 0; n--) {
    if (!in.length(&time) || !in.string(&bytes, &scratch)) return false;
    if (std::max(time, earliest) > kMaxRedisDeadline) return in.refuse(kBadRedisDeadline);
    field.assign(bytes.data, bytes.size);
    if (!in.string(&bytes, &scratch)) return false;
    if (!add_redis_field(in, limits, field, bytes, time == 0 ? 0 : earliest + time - 1, c)) return false;
  }
  return true;
}

// Loads a listpack of (field, value, deadline) triples.
bool load_redis_listpack(RdbInput& in, const EncodingLimits& limits, Collection* c) {
  Slice bytes;
  std::string scratch;
  if (!in.string(&bytes, &scratch)) return false;
  if (!accept_listpack(in, &bytes, &scratch) || ListpackView(bytes.data).size() % 3 != 0)
    return in.refuse("Hash listpack integrity check failed.");
  const ListpackView lp(bytes.data);
  *c = hash_make(limits, lp.size() / 3, 0);
  char field_digits[kInt64Chars + 1], value_digits[kInt64Chars + 1];
  for (Listpack::Pos at = lp.first(); at != Listpack::kNone; at = lp.next(at)) {
    const Slice field = lp.get(at).str(field_digits);
    at = lp.next(at);
    const Slice value = lp.get(at).str(value_digits);
    at = lp.next(at);
    const ListpackItem deadline = lp.get(at);
    if (!deadline.is_int) return in.refuse(kBadRedisDeadline);
    if (!add_redis_field(in, limits, field, value, static_cast<uint64_t>(deadline.number), c)) return false;
  }
  return true;
}

RdbLoaded load_redis_hash(RdbInput& in, RdbType type, const EncodingLimits& limits, Collection* c) {
  uint64_t earliest = 1;  // the pre-release types have absolute times
  if (type >= RdbType::kRedisHash && !in.le64(&earliest)) return RdbLoaded::kCorrupt;
  const bool table = type == RdbType::kRedisHash || type == RdbType::kRedisHashPreRelease;
  c->data = nullptr;
  const bool read = table ? load_redis_table(in, earliest, limits, c) : load_redis_listpack(in, limits, c);
  if (read && hash_size(*c) > 0) return RdbLoaded::kOk;
  if (c->data != nullptr) kHashOps.destroy(*c);
  return read ? RdbLoaded::kEmpty : RdbLoaded::kCorrupt;
}

RdbLoaded decode(RdbInput& in, RdbType type, const EncodingLimits& limits, Collection* c) {
  if (type >= RdbType::kRedisHashPreRelease && is_redis_version(in.version)) {
    return load_redis_hash(in, type, limits, c);
  }
  const bool dated = type == RdbType::kHash2;
  if (!dated && type != RdbType::kHash) return load_pack(in, type, limits, c);
  uint64_t n;
  if (!in.length(&n)) return RdbLoaded::kCorrupt;
  if (n == 0) return RdbLoaded::kEmpty;
  const bool table = dated || n > static_cast<uint64_t>(limits.hash_max_listpack_entries);
  // The count is untrusted, so reserve no more than the remaining input can hold.
  constexpr size_t kMinElementBytes = 2;
  *c = table ? hash_make_table(limits, in.plausible_count(n, kMinElementBytes)) : hash_make(limits, 0, 0);
  const RdbLoaded result = load_fields(in, n, dated, limits, c);
  if (result != RdbLoaded::kOk) kHashOps.destroy(*c);
  return result;
}

RdbLoaded load(RdbInput& in, RdbType type, const EncodingLimits& limits, Collection* c) {
  const RdbLoaded result = decode(in, type, limits, c);
  if (result == RdbLoaded::kOk && limits.hash_share_field_names)
    hash_share_loaded_names(c, type == RdbType::kHash || type == RdbType::kHash2);
  return result;
}

constexpr RdbType kRdbTypes[] = {RdbType::kHash,        RdbType::kHashZipmap,
                                 RdbType::kHashZiplist, RdbType::kHashListpack,
                                 RdbType::kHash2,       RdbType::kRedisHashListpackPreRelease,
                                 RdbType::kRedisHash,   RdbType::kRedisHashListpack};
constexpr AofAddCommand kAddCommand = {"HMSET", 2};

void write_hash(AofCommands& out, Slice key, CollectionView c) {
  size_t persistent_fields = hash_size(c);
  if (hash_has_deadlines(c)) {
    hash_for_each(c, {}, [&](const Slice& field, const HashValue& value) {
      if (value.deadline == kNoExpiry) return;
      persistent_fields--;
      aof_write_dated_field(out, key, field, value);
    });
  }
  char number[kInt64Chars + 1];
  AofBatches batches(&out, kAddCommand, key, persistent_fields);
  hash_for_each(c, {}, [&](const Slice& field, const HashValue& value) {
    if (value.deadline != kNoExpiry) return;
    batches.item();
    out.arg(field);
    out.arg(value.str(number));
  });
}

uint64_t scan_elements(CollectionView c, const ElementSizeVisitor& visit) {
  hash_for_each(c, {}, [&](const Slice& field, const HashValue& value) { visit(field.size + value.size()); });
  return hash_size(c);
}

}  // namespace

void rdb_save_field(RdbWriter& out, const Slice& field, const HashValue& value, bool dated) {
  out.string(field);
  if (value.is_int) {
    out.integer_string(value.number);
  } else {
    value.buffer != nullptr ? out.string(value.buffer) : out.string(value.text);
  }
  if (dated) out.le64(static_cast<uint64_t>(value.deadline));
}

void aof_write_dated_field(AofCommands& out, Slice key, Slice field, const HashValue& value) {
  char digits[kInt64Chars + 1];
  const Slice text = value.str(digits);
  if (is_keyword_like(key)) {
    out.command({"HMSET", key, field, text});
    return out.command({"HPEXPIREAT", key, std::to_string(value.deadline), "FIELDS", "1", field});
  }
  out.begin(8);
  out.arg(Slice("HSETEX"));
  out.arg(key);
  out.arg(Slice("PXAT"));
  out.arg(value.deadline);
  out.arg(Slice("FIELDS"));
  out.arg(Slice("1"));
  out.arg(field);
  out.arg(text, value.buffer);
}

constinit const TypeCodec kHashCodec = {
    .rdb_types = kRdbTypes,
    .rdb_type = type,
    .rdb_save = save,
    .rdb_load = load,
    .aof_write = write_hash,
    .aof_add = kAddCommand,
    .scan_elements = scan_elements,
};

}  // namespace kvasir
