#include "commands/handlers.h"

namespace kvasir {

HandlerMap all_handlers() {
  HandlerMap map;
  register_acl_commands(map);
  register_client_commands(map);
  register_cluster_commands(map);
  register_connection_commands(map);
  register_dump_commands(map);
  register_hotkeys_commands(map);
  register_key_commands(map);
  register_migrate_command(map);
  register_monitor_command(map);
  register_pubsub_commands(map);
  register_replication_commands(map);
  register_search_commands(map);
  register_server_commands(map);
  register_slot_stats_command(map);
  register_sort_commands(map);
  register_transaction_commands(map);
  for (const TypeDescriptor& type : kTypeRegistry) {
    for (const RegisterCommands add : type.commands) add(map);
  }
  return map;
}

}  // namespace kvasir
