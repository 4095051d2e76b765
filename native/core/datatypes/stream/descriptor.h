// The descriptor of streams.
#pragma once

#include "types/stream/stream.h"
#include "types/type_registry.h"

namespace kvasir {

void register_stream_commands(HandlerMap& map);
void register_stream_delete_commands(HandlerMap& map);
void register_stream_group_commands(HandlerMap& map);
void register_stream_idempotency_commands(HandlerMap& map);
void register_stream_info_commands(HandlerMap& map);
void register_stream_read_commands(HandlerMap& map);
void register_stream_release_commands(HandlerMap& map);

inline constexpr RegisterCommands kStreamCommands[] = {
    register_stream_commands,         register_stream_delete_commands, register_stream_group_commands,
    register_stream_info_commands,    register_stream_read_commands,   register_stream_idempotency_commands,
    register_stream_release_commands,
};

extern const TypeCodec kStreamCodec;

inline constexpr TypeDescriptor kStreamType = {
    .id = Type::kStream,
    .name = "stream",
    .ops = &kStreamOps,
    .codec = &kStreamCodec,
    .commands = kStreamCommands,
    .replica_needs = 0,
    .make_empty = Stream::make,
};

}  // namespace kvasir
