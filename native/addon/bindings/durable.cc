// Implements src/native/durable.ts.
#include "generated.h"

namespace kvasir::js {

CommitStats DurableBinding::stats() {
  const HeldReplies::Stats& stats = engine.held.stats;
  return {.last_write = core.commits.last_write(core.replication.offset()),
          .committed = core.commits.committed(),
          .held_clients = engine.held.clients(),
          .held_bytes = engine.held.bytes(),
          .released = stats.released,
          .wait_us = stats.wait_us,
          .recent_wait_us = stats.recent_us,
          .abandoned = stats.abandoned};
}

void DurableBinding::set_enabled(bool enabled) {
  engine.committer.set_enabled(enabled);
  reactor.poller().wake();
}

void DurableBinding::suspend() { engine.committer.suspend(); }

void DurableBinding::require(const std::vector<uint64_t>& replicas, int64_t copies) {
  engine.committer.require(replicas, copies);
  reactor.poller().wake();
}

void DurableBinding::abandon_replies() {
  engine.held.abandon_all("this server no longer serves its shard");
  reactor.poller().wake();
}

void DurableBinding::set_lease(int64_t ms) {
  engine.held.lease_ends_us = ms < 0 ? 0 : mono_us() + static_cast<uint64_t>(ms) * 1000;
  if (engine.held.clients() > 0) reactor.poller().wake();
}

void DurableBinding::set_copy_id(uint64_t id) {
  if (id == engine.committer.copy_id) return;
  engine.committer.copy_id = id;
  core.replication.ack_due = core.is_replica();
  reactor.poller().wake();
}

void DurableBinding::set_primary_announces(bool announces) {
  if (announces == core.commits.primary_announces) return;
  if (!announces && core.is_replica()) engine.held.abandon_all("the primary has changed");
  core.commits.primary_announces = announces;
  reactor.poller().wake();
}

}  // namespace kvasir::js
