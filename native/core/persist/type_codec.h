// The operations that RDB files, DUMP, the AOF, slot exports and the RDB checker need from a collection type.
// Each type defines its codec in datatypes/<type>/<type>_codec.cc. Strings are stored in their Entry and have
// none.
#pragma once

#include <functional>
#include <span>

#include "persist/aof/aof_object.h"
#include "persist/rdb/rdb_module.h"
#include "persist/rdb/rdb_object.h"
#include "types/type_registry.h"

namespace kvasir {

using ElementSizeVisitor = std::function<void(size_t bytes)>;

inline constexpr AofAddCommand kNeverInPieces = {nullptr, 0};

struct TypeCodec {
  // Every RDB type that loads as this type, including those of older versions.
  std::span<const RdbType> rdb_types = {};
  // For a type that is newer than kRdbVersion: the RDB version that introduced it.
  uint16_t first_rdb_version = 0;
  RdbType (*rdb_type)(CollectionView c) = nullptr;
  void (*rdb_save)(RdbWriter& out, CollectionView c) = nullptr;
  // On kOk the caller owns *c.
  RdbLoaded (*rdb_load)(RdbInput& in, RdbType type, const EncodingLimits& limits, Collection* c) = nullptr;
  // Used instead of the four members above, for a type that is stored as a module value.
  const ModuleCodec* module = nullptr;
  // For a type that only Redis shares: its payloads carry kRdbOldVersion, because Redis refuses kRdbVersion.
  bool dumps_for_redis = false;

  // Writes the commands that rebuild the value.
  void (&aof_write)(AofCommands& out, Slice key, CollectionView c);
  // The command that adds the elements of a value that is written in pieces.
  const AofAddCommand& aof_add = kNeverInPieces;

  // Visits every element and returns the element count that the RDB checker reports.
  uint64_t (&scan_elements)(CollectionView c, const ElementSizeVisitor& visit);

  // Optional: metadata that is captured when a value is opened to be written in pieces, and follows its
  // elements.
  void (*rdb_save_metadata)(RdbWriter& out, CollectionView c) = nullptr;
  void (*aof_write_metadata)(AofCommands& out, Slice key, CollectionView c) = nullptr;

  // For a type whose commands do not repeat exactly what they did in Redis: a digest of the part that they do
  // repeat. The importer compares only that.
  void (*mix_repeatable)(CollectionView c, Sha1::Digest* digest) = nullptr;
};

// rdb_save_value() for a collection without its entry.
void rdb_save_collection(RdbWriter& out, Slice key, Type type, CollectionView c);
// TypeCodec::aof_write for a module type whose state no other command can set.
void aof_write_restore(AofCommands& out, Slice key, Type type, CollectionView c);

// Returns nullptr for strings.
inline const TypeCodec* codec_of(Type type) { return descriptor_of(type).codec; }

}  // namespace kvasir
