#include "types/type.h"

#include "types/type_registry.h"

namespace kvasir {

const char* type_name(Type t) { return descriptor_of(t).name; }

bool parse_type_name(Slice name, Type* type) {
  for (const TypeDescriptor& descriptor : kTypeRegistry) {
    if (descriptor.name == nullptr || !equals_nocase(name, descriptor.name)) continue;
    *type = descriptor.id;
    return true;
  }
  return false;
}

const char* encoding_name(Encoding e) {
  switch (e) {
    case Encoding::kRaw:
      return "raw";
    case Encoding::kInt:
      return "int";
    case Encoding::kHashtable:
    case Encoding::kPackedTable:
      return "hashtable";
    case Encoding::kListpack:
    case Encoding::kPackedListpack:
      return "listpack";
    case Encoding::kIntset:
      return "intset";
    case Encoding::kSkiplist:
    case Encoding::kPackedSkiplist:
      return "skiplist";
    case Encoding::kEmbstr:
      return "embstr";
    case Encoding::kQuicklist:
      return "quicklist";
    case Encoding::kPathHash:
      return "pathhash";
    case Encoding::kStream:
      return "stream";
  }
  return "unknown";
}

void digest_xor(Sha1::Digest* digest, Slice bytes) {
  const Sha1::Digest d = Sha1::of(bytes);
  for (size_t i = 0; i < d.size(); i++) (*digest)[i] ^= d[i];
}

void digest_mix(Sha1::Digest* digest, Slice bytes) {
  digest_xor(digest, bytes);
  *digest = Sha1::of({reinterpret_cast<const char*>(digest->data()), digest->size()});
}

}  // namespace kvasir
