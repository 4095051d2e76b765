// The descriptors of Bloom filters, one for each hash scheme. They share their commands.
#pragma once

#include "types/bloom/chain.h"
#include "types/type_registry.h"

namespace kvasir {

namespace bloom {
void register_add_commands(HandlerMap& map);
void register_read_commands(HandlerMap& map);
void register_transfer_commands(HandlerMap& map);
}  // namespace bloom

inline constexpr RegisterCommands kBloomCommands[] = {
    bloom::register_add_commands,
    bloom::register_read_commands,
    bloom::register_transfer_commands,
};

extern const TypeCodec kValkeyBloomCodec, kRedisBloomCodec;

inline constexpr TypeDescriptor kValkeyBloomType = {
    .id = kValkeyBloom,
    .name = "bloomfltr",
    .ops = &kBloomOps,
    .codec = &kValkeyBloomCodec,
    .commands = kBloomCommands,
    .replica_needs = kFeatureBloom | kFeatureValkey,
    .copy_needs = kFeatureValkey,
};

inline constexpr TypeDescriptor kRedisBloomType = {
    .id = kRedisBloom,
    .name = "MBbloom--",
    .ops = &kBloomOps,
    .codec = &kRedisBloomCodec,
    .commands = {},
    .replica_needs = kFeatureBloom | kFeatureRedis,
    .copy_needs = kFeatureValkey,
};

}  // namespace kvasir
