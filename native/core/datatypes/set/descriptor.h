// The descriptor of sets.
#pragma once

#include "types/set/set.h"
#include "types/type_registry.h"

namespace kvasir {

void register_set_commands(HandlerMap& map);
void register_set_algebra_commands(HandlerMap& map);
void register_set_random_commands(HandlerMap& map);

inline constexpr RegisterCommands kSetCommands[] = {
    register_set_commands,
    register_set_algebra_commands,
    register_set_random_commands,
};

extern const TypeCodec kSetCodec;

inline constexpr TypeDescriptor kSetType = {
    .id = Type::kSet,
    .name = "set",
    .ops = &kSetOps,
    .codec = &kSetCodec,
    .commands = kSetCommands,
    .replica_needs = 0,
    .make_empty = [] { return Collection{Encoding::kListpack, Listpack::make().data()}; },
};

}  // namespace kvasir
