// The descriptor of path hashes.
#pragma once

#include "types/path_hash/path_hash.h"
#include "types/type_registry.h"

namespace kvasir {

namespace path_hash {
void register_write_commands(HandlerMap& map);
void register_read_commands(HandlerMap& map);
void register_search_commands(HandlerMap& map);
}  // namespace path_hash

inline constexpr RegisterCommands kPathHashCommands[] = {
    path_hash::register_write_commands,
    path_hash::register_read_commands,
    path_hash::register_search_commands,
};

extern const TypeCodec kPathHashCodec;

inline constexpr TypeDescriptor kPathHashType = {
    .id = kPathHash,
    .name = "pathhash",
    .ops = &kPathHashOps,
    .codec = &kPathHashCodec,
    .commands = kPathHashCommands,
    .replica_needs = kFeatureValkey92,
    .make_empty = PathHash::make,
};

}  // namespace kvasir
