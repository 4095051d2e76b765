// An index over the values of one type in one database (TypeDescriptor::make_index). It is flushed and
// swapped with the keys, and may be destroyed on any thread.
#pragma once

#include "keyspace/entry.h"

namespace kvasir {

class ValueIndex {
 public:
  virtual ~ValueIndex() = default;
  // Entries and values move, so the index must not keep their addresses.
  virtual void add(const Entry& e) = 0;
  virtual void remove(const Entry& e) = 0;
};

}  // namespace kvasir
