// The native command handlers by symbol ("get", "client|list"). The addon joins them with the command table
// and reports any symbol that one side lacks.
#pragma once

#include <string>
#include <unordered_map>

#include "state/command.h"

namespace kvasir {

using HandlerMap = std::unordered_map<std::string, Handler>;
HandlerMap all_handlers();
void register_acl_commands(HandlerMap& map);
void register_cluster_commands(HandlerMap& map);
void register_dump_commands(HandlerMap& map);
void register_hash_commands(HandlerMap& map);
void register_hash_counter_commands(HandlerMap& map);
void register_hash_deadline_commands(HandlerMap& map);
void register_hash_random_command(HandlerMap& map);
void register_list_commands(HandlerMap& map);
void register_list_pop_commands(HandlerMap& map);
void register_migrate_command(HandlerMap& map);
void register_monitor_command(HandlerMap& map);
void register_pubsub_commands(HandlerMap& map);
void register_replication_commands(HandlerMap& map);
void register_transaction_commands(HandlerMap& map);
void register_bitmap_commands(HandlerMap& map);
void register_hyperloglog_commands(HandlerMap& map);
void register_stream_commands(HandlerMap& map);
void register_stream_delete_commands(HandlerMap& map);
void register_stream_group_commands(HandlerMap& map);
void register_stream_info_commands(HandlerMap& map);
void register_stream_read_commands(HandlerMap& map);
void register_string_commands(HandlerMap& map);
void register_string_condition_commands(HandlerMap& map);
void register_string_counter_commands(HandlerMap& map);
void register_string_increx_command(HandlerMap& map);
void register_string_lcs_command(HandlerMap& map);
void register_key_commands(HandlerMap& map);
void register_connection_commands(HandlerMap& map);
void register_client_commands(HandlerMap& map);
void register_server_commands(HandlerMap& map);
void register_set_commands(HandlerMap& map);
void register_set_algebra_commands(HandlerMap& map);
void register_set_random_commands(HandlerMap& map);
void register_slot_stats_command(HandlerMap& map);
void register_sort_commands(HandlerMap& map);
void register_zset_commands(HandlerMap& map);
void register_zset_range_commands(HandlerMap& map);
void register_zset_pop_commands(HandlerMap& map);
void register_zset_algebra_commands(HandlerMap& map);
void register_zset_random_commands(HandlerMap& map);
void register_geo_commands(HandlerMap& map);
void register_geo_search_commands(HandlerMap& map);

}  // namespace kvasir
