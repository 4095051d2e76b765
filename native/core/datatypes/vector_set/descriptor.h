// The descriptor of vector sets.
#pragma once

#include "types/type_registry.h"
#include "types/vector/vector_set.h"

namespace kvasir {

namespace vec {
void register_write_commands(HandlerMap& map);
void register_read_commands(HandlerMap& map);
void register_search_commands(HandlerMap& map);
}  // namespace vec

inline constexpr RegisterCommands kVectorSetCommands[] = {
    vec::register_write_commands,
    vec::register_read_commands,
    vec::register_search_commands,
};

extern const TypeCodec kVectorSetCodec;

inline constexpr TypeDescriptor kVectorSetType = {
    .id = kVectorSet,
    .name = "vectorset",
    .ops = &kVectorSetOps,
    .codec = &kVectorSetCodec,
    .commands = kVectorSetCommands,
    .replica_needs = kFeatureVectorSets,
    .copy_needs = kFeatureValkey,
    .make_empty = [] { return vec::VectorSet::make(vec::SetFormat({})); },
};

}  // namespace kvasir
