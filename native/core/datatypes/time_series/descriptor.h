#pragma once

#include "keyspace/value_index.h"
#include "types/time_series/series.h"
#include "types/type_registry.h"

namespace kvasir::ts {

void register_definition_commands(HandlerMap& map);
void register_sample_commands(HandlerMap& map);
void register_read_commands(HandlerMap& map);
void register_query_commands(HandlerMap& map);
std::unique_ptr<ValueIndex> make_label_index();
void relink_renamed(const Call& call, Slice from, Slice to);
std::vector<std::string> find_linked_series(const Keyspace& ks, Database& db,
                                            std::span<const std::string> keys);

extern const TypeCodec kSeriesCodec;

inline constexpr RegisterCommands kSeriesCommands[] = {register_definition_commands, register_sample_commands,
                                                       register_read_commands, register_query_commands};

inline constexpr TypeDescriptor kSeriesType = {
    .id = kSeries,
    .name = "TSDB-TYPE",
    .ops = &kSeriesOps,
    .codec = &kSeriesCodec,
    .commands = kSeriesCommands,
    .replica_needs = kFeatureTimeSeries,
    .make_index = make_label_index,
    .after_rename = relink_renamed,
    .find_linked = find_linked_series,
};

}  // namespace kvasir::ts
