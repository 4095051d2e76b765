// Visits the keys or elements that a command names in batches. A batch is hashed and its buckets and entries
// are prefetched before the first is used, so that the cache misses overlap.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dict/lookahead.h"
#include "state/core.h"

namespace kvasir {

// Calls f(argument index, KeyRef) for the keys at arguments first, first + step, … below end, in order, until
// f returns false. Returns whether all were visited.
template <class F>
bool for_each_key(const Call& call, int first, int end, int step, F&& f) {
  constexpr int kBatch = 16;
  uint64_t hashes[kBatch];
  int slots[kBatch];
  const Database& db = call.db();
  for (int from = first; from < end; from += kBatch * step) {
    const int n = std::min(kBatch, (end - from + step - 1) / step);
    for (int i = 0; i < n; i++) {
      const KeyRef k = call.key(from + i * step);
      hashes[i] = k.hash;
      slots[i] = k.slot;
      if (n > 1) db.prefetch_bucket(k);
    }
    for (int i = 0; n > 1 && i < n; i++) db.prefetch_entry(KeyRef({}, hashes[i], slots[i]));
    for (int i = 0; i < n; i++) {
      const int arg = from + i * step;
      if (!f(arg, KeyRef(call.arg(arg), hashes[i], slots[i]))) return false;
    }
  }
  return true;
}

// Calls f(argument index, hash or 0) for the elements at arguments first, first + step, … up to the last.
// dict_of() returns the collection's hash table, or null if it has none. If it has none at the start, no
// element is hashed.
template <class DictOf, class F>
[[gnu::always_inline]] inline void for_each_element(const Call& call, int first, int step,
                                                    const DictOf& dict_of, F&& f) {
  const int end = call.argc();
  if (dict_of() == nullptr) {
    for (int i = first; i < end; i += step) f(i, uint64_t{0});
    return;
  }
  Lookahead ahead(call.argv.size(), static_cast<size_t>(step),
                  [argv = call.argv.data()](size_t i) { return argv[i]; });
  for (int i = first; i < end; i += step)
    f(i, ahead.hash(dict_of(), static_cast<size_t>(i), call.known_hash(i)));
}

}  // namespace kvasir
