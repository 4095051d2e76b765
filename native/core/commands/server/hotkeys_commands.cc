// HOTKEYS GET and HOTKEYS RESET.
#include "base/system/clock.h"
#include "commands/handlers.h"
#include "state/core.h"

namespace kvasir {

namespace {

void hotkeys_get_command(Call& call) {
  call.core.hot_keys.rotate_if_due(mono_us());
  std::vector<HotKeys::Entry> entries = call.core.hot_keys.hottest();
  std::erase_if(entries,
                [&](const HotKeys::Entry& entry) { return !may_use_database(call.client.user, entry.db); });
  Reply& reply = call.reply();
  reply.array(static_cast<int64_t>(entries.size()));
  for (const HotKeys::Entry& entry : entries) {
    reply.map(3);
    reply.bulk("key");
    reply.bulk(entry.name);
    reply.bulk("db");
    reply.integer(entry.db);
    reply.bulk("qps");
    reply.integer(entry.per_second);
  }
}

void hotkeys_reset_command(Call& call) {
  call.core.hot_keys.reset(mono_us());
  call.reply().ok();
}

}  // namespace

void register_hotkeys_commands(HandlerMap& map) {
  map["hotkeys|get"] = hotkeys_get_command;
  map["hotkeys|reset"] = hotkeys_reset_command;
}

}  // namespace kvasir
