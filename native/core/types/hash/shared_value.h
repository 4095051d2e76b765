// Defragments a long value that a hash shares with a search index. Neither could move it alone.
#pragma once

#include "base/hashing/hash.h"
#include "base/memory/relocator.h"
#include "types/hash/hash.h"

namespace kvasir {

// `reference` is the caller's. The field need not have that buffer.
inline void defrag_shared_value(CollectionView hash, Slice field, const StrBuf** reference,
                                Relocator& relocator) {
  HashField* const stored =
      hash.encoding == Encoding::kHashtable
          ? static_cast<BigHash*>(const_cast<void*>(hash.data))->dict.find(field, hash_bytes(field))
          : nullptr;
  if (stored == nullptr || stored->buffer() != *reference) {
    *reference = relocator.relocate_buffer(const_cast<StrBuf*>(*reference));
    return;
  }
  (*reference)->release();
  stored->defrag_value(relocator);
  *reference = stored->buffer()->retain();
}

}  // namespace kvasir
