// The descriptor of hashes.
#pragma once

#include "types/hash/hash.h"
#include "types/type_registry.h"

namespace kvasir {

void register_hash_commands(HandlerMap& map);
void register_hash_counter_commands(HandlerMap& map);
void register_hash_deadline_commands(HandlerMap& map);
void register_hash_extended_commands(HandlerMap& map);
void register_hash_random_command(HandlerMap& map);

inline constexpr RegisterCommands kHashCommands[] = {
    register_hash_commands,          register_hash_counter_commands, register_hash_deadline_commands,
    register_hash_extended_commands, register_hash_random_command,
};

extern const TypeCodec kHashCodec;

inline constexpr TypeDescriptor kHashType = {
    .id = Type::kHash,
    .name = "hash",
    .ops = &kHashOps,
    .codec = &kHashCodec,
    .commands = kHashCommands,
    .replica_needs = 0,
    .make_empty = [] { return Collection{Encoding::kPackedListpack, PackedHash::make().data()}; },
};

}  // namespace kvasir
