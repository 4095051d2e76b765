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

// A Lookahead over every `step`th argument, up to the last.
class ElementLookahead {
 public:
  explicit ElementLookahead(const Call& call, size_t step = 1)
      : call_(call), ahead_(call.argv.size(), step, {call.argv.data()}) {}

  template <class Traits>
  [[gnu::always_inline]] uint64_t hash(const Dict<Traits>* dict, int arg) {
    return ahead_.hash(dict, static_cast<size_t>(arg), call_.known_hash(arg));
  }

 private:
  struct ArgumentAt {
    const Slice* argv;
    Slice operator()(size_t i) const { return argv[i]; }
  };

  const Call& call_;
  Lookahead<ArgumentAt> ahead_;
};

}  // namespace kvasir
