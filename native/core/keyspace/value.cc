#include "keyspace/value.h"

#include "base/compression/compressed_string.h"

namespace kvasir {

namespace {

// --- strings ---

Entry* string_duplicate(const Entry& e, Slice key, int64_t expire_ms) {
  if (e.is_int()) return Entry::make_int(key, e.int_value(), expire_ms);
  if (e.embedded()) {
    // A raw string stays raw, even if it would be embstr under the new key.
    Entry* copy = Entry::make_text(key, e.embedded_value(), expire_ms);
    if (e.encoding() == Encoding::kRaw) copy->set_encoding(Encoding::kRaw);
    return copy;
  }
  if (e.is_compressed()) {
    Entry* const copy = Entry::make_buffer(key, nullptr, expire_ms);
    copy->set_compressed(e.compressed()->duplicate());
    return copy;
  }
  // Keys that shared a buffer would need more memory after a restart, and on a replica, than before.
  return Entry::make_buffer(key, StrBuf::copy_of(e.buffer()->slice()), expire_ms);
}

size_t string_bytes(const Entry& e) {
  if (e.has_resident_buffer()) return e.buffer()->footprint();
  return e.is_compressed() ? e.compressed()->footprint() : 0;
}

void string_mix(const Entry& e, Sha1::Digest* digest) {
  if (e.is_cold_or_compressed()) return digest_mix(digest, e.plain_copy()->slice());
  char tmp[24];
  digest_mix(digest, e.string_value(tmp));
}

const CollectionOps& ops(const Entry& e) { return *value_ops(e.type()); }
bool is_string(const Entry& e) { return e.type() == Type::kString; }

}  // namespace

Entry* value_duplicate(const Entry& e, Slice key, int64_t expire_ms) {
  if (is_string(e)) return string_duplicate(e, key, expire_ms);
  return Entry::make_collection(key, e.type(), ops(e).duplicate(e.collection()), expire_ms);
}

size_t value_free_effort(const Entry& e) { return is_string(e) ? 1 : ops(e).free_effort(e.collection()); }

size_t value_cheap_duplicate_bytes(const Entry& e) {
  if (is_string(e) || ops(e).duplicate_bytes == nullptr) return 0;
  const size_t bytes = mem_usable(&e) + ops(e).duplicate_bytes(e.collection());
  return 2 * bytes < value_bytes(e, SIZE_MAX) ? bytes : 0;
}

bool value_is_worth_opening(const Entry& e, size_t least, size_t least_bytes) {
  const size_t effort = is_string(e) ? 0 : ops(e).walk_effort(e.collection());
  return effort != 0 && (effort >= least || ops(e).bytes(e.collection(), least) >= least_bytes);
}

std::unique_ptr<CollectionWalk> value_open_walk(Entry& e, size_t least, size_t least_bytes) {
  return value_is_worth_opening(e, least, least_bytes) ? ops(e).open_walk(e.collection()) : nullptr;
}

bool value_walked(const Entry& e) { return !is_string(e) && ops(e).walked(e.collection()); }

void value_destroy(Entry* e) {
  if (!is_string(*e)) ops(*e).destroy(e->collection());
  Entry::destroy(e);
}

size_t value_bytes(const Entry& e, size_t samples) {
  return e.shell_bytes() + (is_string(e) ? string_bytes(e) : ops(e).bytes(e.collection(), samples));
}

size_t value_rough_bytes(const Entry& e) {
  constexpr size_t kMaxMeasuredEffort = 1024, kMeasuredElements = 4, kBytesPerAllocation = 64;
  const size_t effort = value_free_effort(e);
  return effort > kMaxMeasuredEffort ? effort * kBytesPerAllocation : value_bytes(e, kMeasuredElements);
}

bool value_table_stats(const Entry& e, bool chains, std::string* out) {
  if (is_string(e) || ops(e).table_stats == nullptr) return false;
  return ops(e).table_stats(e.collection(), chains, out);
}

void value_mix(const Entry& e, Sha1::Digest* digest, int64_t time) {
  if (is_string(e)) return string_mix(e, digest);
  const CollectionOps& type = ops(e);
  type.mix_at != nullptr ? type.mix_at(e.collection(), time, digest) : type.mix(e.collection(), digest);
}

}  // namespace kvasir
