// The descriptor of sorted sets, including the geo commands.
#pragma once

#include "types/type_registry.h"
#include "types/zset/zset.h"

namespace kvasir {

void register_geo_commands(HandlerMap& map);
void register_geo_search_commands(HandlerMap& map);
void register_zset_commands(HandlerMap& map);
void register_zset_algebra_commands(HandlerMap& map);
void register_zset_pop_commands(HandlerMap& map);
void register_zset_random_commands(HandlerMap& map);
void register_zset_range_commands(HandlerMap& map);

inline constexpr RegisterCommands kZsetCommands[] = {
    register_geo_commands,          register_geo_search_commands, register_zset_commands,
    register_zset_algebra_commands, register_zset_pop_commands,   register_zset_random_commands,
    register_zset_range_commands,
};

extern const TypeCodec kZsetCodec;

inline constexpr TypeDescriptor kZsetType = {
    .id = Type::kZset,
    .name = "zset",
    .ops = &kZsetOps,
    .codec = &kZsetCodec,
    .commands = kZsetCommands,
    .replica_needs = 0,
    .make_empty = [] { return Collection{Encoding::kListpack, Listpack::make().data()}; },
};

}  // namespace kvasir
