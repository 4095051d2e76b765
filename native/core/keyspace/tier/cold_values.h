// Reads cold values without loading them, for those that pass over much of the data set.
#pragma once

#include <memory>

#include "base/tier/tier_file.h"
#include "keyspace/database.h"

namespace kvasir {

// The size of a string that belongs in the tier's file when it is idle, wherever it is now; otherwise 0.
inline size_t tierable_bytes(const Entry& e) {
  if (e.type() != Type::kString || e.encoding() != Encoding::kRaw) return 0;
  const size_t size = e.string_size();
  return size >= ColdRef::kMinSize && size <= ColdRef::kMaxSize ? size : 0;
}

// A temporary entry with the key, value, deadline and access data of a cold one.
inline std::unique_ptr<Entry, void (*)(Entry*)> resident_copy(const Entry& cold) {
  Entry* const copy = Entry::make_buffer(cold.key(), cold.plain_copy().take(), cold.expire_ms());
  copy->set_lru(cold.lru());
  return {copy, Entry::destroy};
}

// Visits the entries until `visit` returns false, in the order in which cold values lie in the file.
template <class Visit>
bool scan_reading_ahead(const EntryDict& dict, const Visit& visit) {
  bool goes_on = true;
  if (TierFile::current() == nullptr) {
    EntryDict::ConstIterator it(dict);
    for (const Entry* e = nullptr; goes_on && (e = it.next()) != nullptr;) goes_on = visit(*e);
    return goes_on;
  }
  uint64_t cursor = 0;
  do {
    cursor = dict.scan(cursor, [&](const Entry* e) {
      if (e->is_cold()) TierFile::current()->read_ahead(e->cold_ref());
      goes_on = goes_on && visit(*e);
    });
  } while (goes_on && cursor != 0);
  return goes_on;
}

}  // namespace kvasir
