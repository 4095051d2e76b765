#include "persist/rdb/rdb_profile.h"

#include <algorithm>

#include "persist/type_codec.h"

namespace kvasir {

void RdbProfile::add(const Entry& e, int64_t now_ms) {
  note_key(e.key().size, e.expire_ms(), now_ms);
  note_elements(e);
}

void RdbProfile::add_opaque(size_t key_size, int64_t expire_ms, int64_t now_ms) {
  note_key(key_size, expire_ms, now_ms);
  note_count(1);
}

void RdbProfile::note_key(size_t bytes, int64_t expire_ms, int64_t now_ms) {
  keys++;
  key_bytes += bytes;
  if (expire_ms == kNoExpiry) return;
  expires++;
  if (expire_ms < now_ms) expired++;
}

void RdbProfile::note_count(uint64_t n) {
  elements += n;
  most_elements = std::max(most_elements, n);
  if (n <= kMaxElementCount) counts_.record(static_cast<int64_t>(n));
}

void RdbProfile::note_element(uint64_t bytes) {
  element_bytes += bytes;
  longest_element = std::max(longest_element, bytes);
  if (bytes <= kMaxElementSize) sizes_.record(static_cast<int64_t>(bytes));
}

void RdbProfile::note_elements(const Entry& e) {
  if (e.type() == Type::kString) {
    note_count(1);
    return note_element(e.string_size());
  }
  note_count(
      codec_of(e.type())->scan_elements(e.collection(), [this](size_t bytes) { note_element(bytes); }));
}

}  // namespace kvasir
