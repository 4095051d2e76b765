// Value types, encodings, and the operations that every collection supports.
//
// An entry stores a collection as two words: its encoding and its address. The functions of a type
// (types/list/list.h, types/hash/hash.h, ...) read through a CollectionView and write through a Collection. A
// write may move the collection or change its encoding, so KeyWriter stores it again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/hashing/sha1.h"
#include "base/strings/slice.h"

namespace kvasir {

class CollectionWalk;
class Relocator;
struct DefragCursor;

// Deadlines (expiry times) of keys and fields are Unix milliseconds. They expire after, not at, the deadline.
inline constexpr int64_t kNoExpiry = -1;

// Valkey's types, with Valkey's numbers (OBJ_*). The others use the remaining numbers.
enum class Type : uint8_t {
  kString,
  kList,
  kSet,
  kZset,
  kHash,
  kSeries,
  kStream,
  kJson,
  kValkeyBloom,
  kRedisBloom,
  kPathHash,
  kVectorSet,
  kCuckooFilter,
  kCountMin,
  kTopK,
  kTDigest,
};
inline constexpr size_t kMaxTypes = static_cast<size_t>(Type::kTDigest) + 1;
static_assert(kMaxTypes <= 16, "an Entry has four bits for the type");

enum class Encoding : uint8_t {
  kRaw,
  kInt,
  kHashtable,
  kListpack,
  kIntset,
  kSkiplist,
  kEmbstr,
  kQuicklist,
  kPathHash,
  kStream,
  // A PackedHash (types/hash/hash.h), reported as listpack and as hashtable.
  kPackedListpack,
  kPackedTable,
  // A PackedZset (types/zset/zset.h), reported as skiplist.
  kPackedSkiplist,
};

const char* type_name(Type t);
// The inverse of type_name(), ignoring case.
bool parse_type_name(Slice name, Type* type);
// The name that OBJECT ENCODING reports.
const char* encoding_name(Encoding e);

// When a collection leaves its compact encoding: more elements than `entries`, or an element longer than
// `value` bytes. Names and defaults are those of valkey.conf.
struct EncodingLimits {
  int64_t hash_max_listpack_entries = 512;
  int64_t hash_max_listpack_value = 64;
  bool hash_share_field_names = true;
  int64_t list_max_listpack_size = -2;  // elements per node; -1 to -5 mean 4, 8, 16, 32 and 64 KB
  int64_t list_compress_depth = 0;      // uncompressed nodes at each end; 0: no compression
  // DEBUG QUICKLIST-PACKED-THRESHOLD: the size from which a quicklist element gets its own node. 0: only if
  // it does not fit into a node.
  size_t list_packed_threshold = 0;
  int64_t set_max_intset_entries = 512;
  int64_t set_max_listpack_entries = 128;
  int64_t set_max_listpack_value = 64;
  int64_t zset_max_listpack_entries = 128;
  int64_t zset_max_listpack_value = 64;
  int64_t stream_node_max_bytes = 4096;
  int64_t stream_node_max_entries = 100;
  int64_t hll_sparse_max_bytes = 3000;
};

// Read-only handle of a collection: all that a const Entry gives out.
struct CollectionView {
  Encoding encoding;
  const void* data;
};

// Writable handle. Like a pointer, it allows writes even when the handle itself is const.
struct Collection {
  Encoding encoding;
  void* data;
  operator CollectionView() const { return {encoding, data}; }
};

// The in-memory operations of a collection type (keyspace/value.h). Its file formats are in its
// TypeCodec.
struct CollectionOps {
  // The number of elements; a key is deleted when it reaches 0. nullptr: the type keeps empty values.
  size_t (*size)(CollectionView c);
  // An independent copy in the same encoding.
  Collection (*duplicate)(CollectionView c);
  // May run on any thread, once nothing else refers to the collection.
  void (*destroy)(Collection c);
  // The cost of destroy(), in allocations.
  size_t (*free_effort)(CollectionView c);
  // Memory usage in bytes, extrapolated from `samples` elements.
  size_t (*bytes)(CollectionView c, size_t samples);
  // What it counts for in its database (keyspace/charge.h). Every write calls this twice, so it must not
  // visit the elements. Only a write may change it.
  size_t (*charge)(CollectionView c);
  // The same from the elements, to check a running total. nullptr: there is nothing to check.
  size_t (*recount)(CollectionView c);
  // Mixes the collection into a DEBUG DIGEST, as Valkey does.
  void (*mix)(CollectionView c, Sha1::Digest* digest);
  // The cost of delivering the collection to a snapshot, roughly in hash table elements. 0: it cannot be
  // delivered in pieces by a walk (types/collection_walk.h).
  size_t (*walk_effort)(CollectionView c);
  // Opens a walk over the current contents. Precondition: walk_effort() is not 0.
  std::unique_ptr<CollectionWalk> (*open_walk)(const Collection& c);
  // Whether a walk is open on the collection. If so, the collection must not be destroyed.
  bool (*walked)(CollectionView c);
  // Relocates a bounded number of its allocations, and returns false after the last. Precondition: !walked().
  // The caller relocates the allocation at c.data, so no part of a collection may point back to that
  // allocation.
  bool (*defrag)(const Collection& c, DefragCursor& cursor, Relocator& relocator);
  // DEBUG HTSTATS-KEY. Returns false if the collection has no hash table now. nullptr: the type never has
  // one.
  bool (*table_stats)(CollectionView c, bool chains, std::string* out) = nullptr;
  // Prefetches the memory that a command will read, in steps (keyspace/value_prefetch.h). The memory at
  // c.data has been prefetched already. `hash` is that of the element to be looked up, or 0 for none.
  // nullptr: the type has nothing worth prefetching.
  static constexpr unsigned kPrefetchSteps = 2;
  void (*prefetch)(CollectionView c, uint64_t hash, unsigned step) = nullptr;
  // For types whose elements have deadlines: mix() without the elements that expire before `time` (ms).
  void (*mix_at)(CollectionView c, int64_t time, Sha1::Digest* digest) = nullptr;
  // For types whose duplicates share most of their memory: what one takes beside the original, after a
  // typical edit of that.
  size_t (*duplicate_bytes)(CollectionView c) = nullptr;
};

// For CollectionOps::mix. XORs in the SHA-1 of the bytes, so the order of calls does not matter.
void digest_xor(Sha1::Digest* digest, Slice bytes);
// Like digest_xor(), then replaces the digest by its own SHA-1, so the order of calls matters.
void digest_mix(Sha1::Digest* digest, Slice bytes);

}  // namespace kvasir
