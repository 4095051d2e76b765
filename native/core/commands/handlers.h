// The native command handlers by symbol ("get", "client|list"). The addon joins them with the command table
// and reports any symbol that one side lacks.
#pragma once

#include "state/requests/command.h"
#include "types/type_registry.h"

namespace kvasir {

HandlerMap all_handlers();

// The commands that belong to no data type.
void register_acl_commands(HandlerMap& map);
void register_cluster_commands(HandlerMap& map);
void register_dump_commands(HandlerMap& map);
void register_hotkeys_commands(HandlerMap& map);
void register_migrate_command(HandlerMap& map);
void register_monitor_command(HandlerMap& map);
void register_pubsub_commands(HandlerMap& map);
void register_replication_commands(HandlerMap& map);
void register_transaction_commands(HandlerMap& map);
void register_key_commands(HandlerMap& map);
void register_connection_commands(HandlerMap& map);
void register_client_commands(HandlerMap& map);
void register_search_commands(HandlerMap& map);  // in search/
void register_server_commands(HandlerMap& map);
void register_slot_stats_command(HandlerMap& map);
void register_sort_commands(HandlerMap& map);

}  // namespace kvasir
