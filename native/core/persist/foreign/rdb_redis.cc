#include "persist/foreign/rdb_redis.h"

#include <memory>
#include <unordered_map>
#include <vector>

#include "persist/foreign/rdb_unsupported.h"
#include "persist/rdb/rdb_pack.h"
#include "types/listpack.h"

namespace kvasir {

// The field names that hashes of a file share, by id.
struct RdbHashTemplates {
  std::unordered_map<uint64_t, std::vector<std::string>> fields;
};

namespace {

enum class RedisType : uint8_t {
  kArray = 28,
  kTemplateListpack = 29,
  kTemplateListpackRef = 30,
  kTemplateStrings = 31,
  kTemplateStringsRef = 32,
  kBitmap = 33,
  kExpiringSetListpack = 34,
  kExpiringSet = 35,
  kRateLimiter = 36,
};

using Strings = std::vector<std::string>;

bool read_strings(RdbInput& in, uint64_t count, Strings* out) {
  Slice text;
  std::string scratch;
  for (; count > 0; count--) {
    if (!in.string(&text, &scratch)) return false;
    out->push_back(text.str());
  }
  return true;
}

bool read_listpack_strings(RdbInput& in, Strings* out) {
  Slice image;
  std::string scratch;
  if (!in.string(&image, &scratch)) return false;
  if (!accept_listpack(in, &image, &scratch)) return in.refuse("Listpack integrity check failed.");
  const ListpackView lp(image.data);
  char digits[kInt64Chars + 1];
  for (auto at = lp.first(); at != ListpackView::kNone; at = lp.next(at))
    out->push_back(lp.get(at).str(digits).str());
  return true;
}

bool read_hash_template(RdbInput& in) {
  uint64_t id, count;
  Strings fields;
  if (!in.length(&id) || !in.length(&count) || !read_strings(in, count, &fields)) return false;
  if (in.hash_templates == nullptr) in.hash_templates = std::make_shared<RdbHashTemplates>();
  return in.hash_templates->fields.emplace(id, std::move(fields)).second ||
         in.refuse("Duplicate hash template id");
}

bool read_inline_template(RdbInput& in, Strings* fields) {
  enum Format : uint8_t { kListpack, kCounted };
  uint64_t format, count;
  if (!in.length(&format)) return false;
  if (format == kListpack) return read_listpack_strings(in, fields);
  if (format != kCounted) return in.refuse("Unknown hash template format");
  return in.length(&count) && read_strings(in, count, fields);
}

const Strings* find_hash_template(const RdbInput& in, uint64_t id) {
  if (in.hash_templates == nullptr) return nullptr;
  const auto found = in.hash_templates->fields.find(id);
  return found == in.hash_templates->fields.end() ? nullptr : &found->second;
}

bool translate_template_hash(RdbInput& in, RedisType type, RdbWriter& out) {
  const bool listpack = type == RedisType::kTemplateListpack || type == RedisType::kTemplateListpackRef;
  const bool by_id = type == RedisType::kTemplateListpackRef || type == RedisType::kTemplateStringsRef;
  Strings own_fields, values;
  uint64_t id = 0;
  if (!by_id && !read_inline_template(in, &own_fields)) return false;
  if (listpack) {
    int64_t first;
    if (!read_listpack_strings(in, &values)) return false;
    if (values.empty() || !parse_i64(values.front(), &first)) return in.refuse("Invalid hash template id");
    id = static_cast<uint64_t>(first);
    values.erase(values.begin());
  } else if (by_id && !in.length(&id)) {
    return false;
  }
  const Strings* const fields = by_id ? find_hash_template(in, id) : &own_fields;
  if (fields == nullptr) return in.refuse("Unknown hash template id");
  if (!listpack && !read_strings(in, fields->size(), &values)) return false;
  if (values.size() != fields->size()) return in.refuse("A hash does not match its template");
  out.length(values.size());
  for (size_t i = 0; i < values.size(); i++) {
    out.string((*fields)[i]);
    out.string(values[i]);
  }
  return true;
}

// Translates a set whose members can have deadlines. It is supported only if none of them has one.
bool translate_expiring_set(RdbInput& in, RedisType type, RdbWriter& out) {
  uint64_t earliest, count, deadline;
  bool expires = false;
  if (!in.le64(&earliest)) return false;
  if (type == RedisType::kExpiringSetListpack) {
    Strings items;
    if (!read_listpack_strings(in, &items)) return false;
    if (items.size() % 2 != 0) return in.refuse("Set listpack integrity check failed.");
    out.length(items.size() / 2);
    for (size_t i = 0; i < items.size(); i += 2) {
      out.string(items[i]);
      expires |= items[i + 1] != "0";
    }
  } else {
    if (!in.length(&count)) return false;
    out.length(count);
    Slice member;
    for (std::string scratch; count > 0; count--) {
      if (!in.length(&deadline) || !in.string(&member, &scratch)) return false;
      out.string(member);
      expires |= deadline != 0;
    }
  }
  if (expires)
    in.set_unsupported("a set with expiring members", "Remove their deadlines with SPERSIST on the source");
  return true;
}

}  // namespace

bool is_redis_opcode(uint8_t code, int version) {
  if (is_enterprise_opcode(code)) return version < kRdbVersion && !is_foreign_version(version);
  if (code == kRdbKeyMetadata) return is_redis_version(version);
  return (code == kRdbHashTemplate || code == kRdbKeyNoEvict) && is_recent_redis_version(version);
}

bool rdb_read_redis_record(RdbInput& in, uint8_t code) {
  if (uint64_t ignored; is_enterprise_opcode(code)) return in.length(&ignored);
  if (code == kRdbKeyMetadata) return rdb_skip_key_metadata(in);
  if (code == kRdbHashTemplate) return read_hash_template(in);
  in.set_unsupported("a value that is protected from eviction",
                     "Remove the protection with BLESS on the source");
  return true;
}

bool is_translated_redis_type(uint8_t type, int version) {
  const auto redis_type = static_cast<RedisType>(type);
  if (redis_type == RedisType::kArray) return is_redis_version(version);
  if (redis_type < RedisType::kArray || !is_recent_redis_version(version)) return false;
  // The numbers from 33 on are known only for version 17: 33 had another meaning before.
  return redis_type <= (version < 17 ? RedisType::kTemplateStringsRef : RedisType::kRateLimiter);
}

bool rdb_translate_redis_value(RdbInput& in, uint8_t type, RdbType* plain_type, std::string* plain) {
  RdbWriter out(plain, false);
  uint64_t number;
  Slice skipped;
  std::string scratch;
  switch (const auto redis_type = static_cast<RedisType>(type)) {
    case RedisType::kArray:
      return rdb_skip_array(in);
    case RedisType::kBitmap:
      in.set_unsupported("a Roaring bitmap", kDeleteKeyRemedy);
      return in.length(&number) && in.string(&skipped, &scratch);
    case RedisType::kRateLimiter:
      in.set_unsupported("a GCRA rate limiter", kDeleteKeyRemedy);
      return in.length(&number);
    case RedisType::kExpiringSetListpack:
    case RedisType::kExpiringSet:
      *plain_type = RdbType::kSet;
      return translate_expiring_set(in, redis_type, out);
    default:
      *plain_type = RdbType::kHash;
      return translate_template_hash(in, redis_type, out);
  }
}

}  // namespace kvasir
