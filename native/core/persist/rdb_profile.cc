#include "persist/rdb_profile.h"

#include <algorithm>

#include "base/numbers.h"
#include "types/hash.h"
#include "types/list.h"
#include "types/set.h"
#include "types/stream.h"
#include "types/zset.h"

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
  if (n <= kMostCounted) counts_.record(static_cast<int64_t>(n));
}

void RdbProfile::note_element(uint64_t bytes) {
  element_bytes += bytes;
  longest_element = std::max(longest_element, bytes);
  if (bytes <= kMostMeasured) sizes_.record(static_cast<int64_t>(bytes));
}

void RdbProfile::note_elements(const Entry& e) {
  if (e.type() == Type::kString) {
    note_count(1);
    return note_element(e.string_size());
  }
  const CollectionView c = e.collection();
  char tmp[std::max(kInt64Chars + 1, kDoubleChars)];
  switch (e.type()) {
    case Type::kString:
      break;
    case Type::kList: {
      ListReader reader(c, 0, ListEnd::kTail);
      for (ListItem item; reader.take(&item);) note_element(item.size());
      return note_count(list_size(c));
    }
    case Type::kSet:
      set_for_each(c, [&](const SetItem& item) {
        note_element(item.size());
        return true;
      });
      return note_count(set_size(c));
    case Type::kZset:
      for (ZsetCursor at(c, 0); at.valid(); at.next()) {
        const size_t score = format_double_short(tmp, at.score());
        note_element(score + at.member(tmp).size);
      }
      return note_count(c.encoding == Encoding::kListpack ? 2 * zset_size(c) : zset_size(c));
    case Type::kHash:
      hash_for_each(c, {}, [&](const Slice& field, const HashValue& value) {
        note_element(field.size + value.size());
      });
      return note_count(hash_size(c));
    case Type::kStream: {
      const Stream& s = Stream::of(c);
      StreamReader reader(s, {}, StreamId::greatest());
      while (reader.next()) {
        reader.for_each_field([&](const ListpackItem& field, const ListpackItem& value) {
          note_element(field.size() + value.size());
        });
      }
      return note_count(s.length);
    }
  }
}

}  // namespace kvasir
