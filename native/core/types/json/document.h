// A JSON document as the value of a key: Collection::data is its root.
#pragma once

#include "types/json/cell.h"
#include "types/type.h"

namespace kvasir {

inline constexpr Type kJson = Type::kJson;

extern const CollectionOps kJsonOps;

namespace json {

inline Value root_of(CollectionView c) { return Value(c.data); }
inline Collection make_document(Owned root) { return {Encoding::kRaw, root.release().allocate()}; }

// The bytes of memory that a value of a document takes. It visits every child of a big container, because
// their sizes vary too much for a sample.
size_t memory_size(Value v);

}  // namespace json
}  // namespace kvasir
