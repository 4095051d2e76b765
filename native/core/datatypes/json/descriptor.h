// The descriptor of JSON documents.
#pragma once

#include "types/json/document.h"
#include "types/type_registry.h"

namespace kvasir {

namespace json {
void register_array_commands(HandlerMap& map);
void register_get_commands(HandlerMap& map);
void register_read_commands(HandlerMap& map);
void register_scalar_commands(HandlerMap& map);
void register_write_commands(HandlerMap& map);
}  // namespace json

inline constexpr RegisterCommands kJsonCommands[] = {
    json::register_array_commands,  json::register_get_commands,   json::register_read_commands,
    json::register_scalar_commands, json::register_write_commands,
};

extern const TypeCodec kJsonCodec;

inline constexpr TypeDescriptor kJsonType = {
    .id = kJson,
    .name = "ReJSON-RL",
    .ops = &kJsonOps,
    .codec = &kJsonCodec,
    .commands = kJsonCommands,
    .replica_needs = kFeatureJson,
};

}  // namespace kvasir
