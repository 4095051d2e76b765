// The descriptor of lists.
#pragma once

#include "types/list/list.h"
#include "types/type_registry.h"

namespace kvasir {

void register_list_commands(HandlerMap& map);
void register_list_pop_commands(HandlerMap& map);
void register_list_move_commands(HandlerMap& map);

inline constexpr RegisterCommands kListCommands[] = {
    register_list_commands,
    register_list_pop_commands,
    register_list_move_commands,
};

extern const TypeCodec kListCodec;

inline constexpr TypeDescriptor kListType = {
    .id = Type::kList,
    .name = "list",
    .ops = &kListOps,
    .codec = &kListCodec,
    .commands = kListCommands,
    .replica_needs = 0,
    .make_empty = [] { return list_make(); },
};

}  // namespace kvasir
