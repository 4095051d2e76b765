#include "state/clients/client_registry.h"

#include <unordered_set>

#include "base/check.h"
#include "state/core.h"
#include "state/events.h"

namespace kvasir {

void unregister_client(Core& core, Client& c) {
  c.task.reset();
  if (c.waits_for_replicas != nullptr) core.replication.stop_waiting(&c);
  if (c.waits != nullptr) core.waiting.unblock(&c);
  core.watched.unwatch(&c);
  c.transaction.reset();
  core.pubsub.forget(&c);
  core.tracking.forget(&c);
  core.monitors.remove(&c);
}

void verify_clients(const Core& core) {
  std::unordered_set<const Client*> open;
  size_t blocked = 0, watching = 0, subscribed = 0, tracking = 0, priority = 0;
  for (const auto& [id, c] : core.clients) {
    CHECK(c->id == id && !c->flags.close_asap);
    open.insert(c);
    if (c->waits != nullptr) blocked++;
    if (c->watching != nullptr && !c->watching->keys.empty()) watching++;
    if (c->subscriptions != nullptr && c->subscriptions->total() > 0) subscribed++;
    if (c->tracking != nullptr) tracking++;
    if (c->flags.priority) priority++;
  }
  CHECK(core.waiting.clients() == blocked);
  CHECK(core.watched.clients() == watching);
  CHECK(core.pubsub.clients() == subscribed);
  CHECK(core.tracking.clients() == tracking);
  CHECK(core.priority_clients == priority);
  for (const Client* c : core.replication.replicas()) CHECK(open.contains(c));
  for (const Client* c : core.replication.waiting()) CHECK(open.contains(c));
  CHECK(core.replication.primary == nullptr || open.contains(core.replication.primary));
  core.client_memory.verify(core.clients);
}

void report_close_reason(Core& core, const Client& c, const char* reason) {
  if (c.flags.slot_export || c.flags.slot_import) core.hooks->emit(SlotClientClosingEvent{c.id, reason});
}

}  // namespace kvasir
