// The descriptor of strings, including the bitmap and HyperLogLog commands.
#pragma once

#include "types/type_registry.h"

namespace kvasir {

void register_bitmap_commands(HandlerMap& map);
void register_bit_field_commands(HandlerMap& map);
void register_bit_operation_commands(HandlerMap& map);
void register_hyperloglog_commands(HandlerMap& map);
void register_hll_debug_commands(HandlerMap& map);
void register_string_commands(HandlerMap& map);
void register_string_condition_commands(HandlerMap& map);
void register_string_counter_commands(HandlerMap& map);
void register_string_increx_command(HandlerMap& map);
void register_string_lcs_command(HandlerMap& map);

inline constexpr RegisterCommands kStringCommands[] = {
    register_bitmap_commands,           register_bit_field_commands,      register_bit_operation_commands,
    register_hyperloglog_commands,      register_hll_debug_commands,      register_string_commands,
    register_string_condition_commands, register_string_counter_commands, register_string_increx_command,
    register_string_lcs_command,
};

inline constexpr TypeDescriptor kStringType = {
    .id = Type::kString,
    .name = "string",
    .commands = kStringCommands,
    .replica_needs = 0,
};

}  // namespace kvasir
