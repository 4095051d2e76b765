#include "commands/handlers.h"
#include "state/core.h"

namespace kvasir {

namespace {

// MONITOR. The client's commands run as before; only those that touch the keyspace are refused.
void monitor_command(Call& call) {
  if (call.client.flags.no_blocking) {
    call.reply().error("ERR MONITOR isn't allowed for DENY BLOCKING client");
    return;
  }
  if (call.client.flags.replica || call.client.flags.monitor) return;
  call.core.monitors.add(&call.client);
  call.reply().ok();
}

}  // namespace

void register_monitor_command(HandlerMap& map) { map["monitor"] = monitor_command; }

}  // namespace kvasir
