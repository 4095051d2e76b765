// CLIENT ID, INFO, LIST.
#include "commands/connection/client_commands.h"
#include "commands/connection/client_filter.h"
#include "commands/handlers.h"
#include "state/clients/client_info.h"

namespace kvasir {

namespace {

void id_command(Call& call) { call.reply().integer(static_cast<int64_t>(call.client.id)); }

void info_command(Call& call) {
  call.reply().verbatim(client_info(call.core, call.client, false) + "\n", "txt");
}

// CLIENT LIST [filter …]
void list_command(Call& call) {
  // Every filter needs at least two arguments.
  if (call.argc() == 3) return call.syntax_error();
  ClientFilter filter;
  if (!filter.parse(call, 2)) return;
  std::string text;
  for (const Client* c : filter.select(call)) {
    text += client_info(call.core, *c, false);
    text += '\n';
  }
  call.reply().verbatim(text, "txt");
}

}  // namespace

void register_client_list_commands(HandlerMap& map) {
  map["client|id"] = id_command;
  map["client|info"] = info_command;
  map["client|list"] = list_command;
}

}  // namespace kvasir
