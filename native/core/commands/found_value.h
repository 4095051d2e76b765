// The result of looking up a key that must hold a collection of one type.
#pragma once

#include "state/core.h"

namespace kvasir {

// E is const Entry after a read lookup, Entry after a write lookup.
template <class E>
struct FoundValue {
  E* entry = nullptr;
  bool wrong = false;  // of another type: the error was replied
  explicit operator bool() const { return entry != nullptr; }
  [[nodiscard]] auto collection() const { return entry->collection(); }
};

template <class E>
FoundValue<E> expect_type(const Call& call, E* e, Type type) {
  if (e == nullptr || e->type() == type) return {e, false};
  call.wrong_type();
  return {nullptr, true};
}

}  // namespace kvasir
