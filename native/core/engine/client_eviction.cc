// maxmemory-clients: disconnects the clients that take most memory.
#include "engine/engine.h"
#include "state/client_info.h"

namespace kvasir {

void Engine::evict_clients() {
  const size_t limit = client_memory_limit(core.settings.maxmemory_clients, core.settings.maxmemory);
  if (limit == 0) return;
  while (core.client_memory.limited_bytes() > limit) {
    Client* c = core.client_memory.largest();
    if (c == nullptr) {
      core.log(LogLevel::kWarning, "Over client maxmemory after evicting all evictable clients");
      return;
    }
    core.log(LogLevel::kNotice, "Evicting client: %s",
             client_info(core, *c, core.settings.hide_user_data_from_log).c_str());
    core.counters.evicted_clients++;
    report_close_reason(*c, "Client memory limit reached (maxmemory-clients)");
    core.hooks->close(*c);
    // The client itself is freed when the turn ends: too late for the keys that would have to go meanwhile.
    c->out.clear();
  }
}

}  // namespace kvasir
