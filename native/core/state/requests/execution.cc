#include "state/requests/execution.h"

#include <utility>

#include "base/check.h"
#include "state/core.h"

namespace kvasir {

SuspendedExecution::SuspendedExecution(Core* core)
    : core_(*core), execution_(std::exchange(core->execution, nullptr)), access_(core->keyspace.access()) {
  core_.keyspace.access() = {};
  core_.pushes.suspend(&pushes_);
  core_.update_clock();
}

SuspendedExecution::~SuspendedExecution() {
  CHECK(core_.execution == nullptr);
  core_.pushes.take_back(&pushes_);
  core_.keyspace.access() = access_;
  core_.execution = execution_;
  core_.last_ticks = ticks();
}

BlockedOnKeys& Call::block(Type type, std::vector<std::string> keys, int64_t deadline_ms,
                           bool unblock_on_gone) const {
  CHECK(may_block());
  auto what = std::make_unique<BlockedOnKeys>();
  what->type = type;
  what->unblock_on_gone = unblock_on_gone;
  what->deadline_ms = client.resumed != nullptr ? client.resumed->deadline_ms : deadline_ms;
  what->order = client.resumed != nullptr ? client.resumed->order : 0;
  core.waiting.block(&client, client.db, std::move(keys), std::move(what));
  client.blocked = Blocked::kKeys;
  return *client.waits;
}

void Call::start_task() const {
  CHECK(may_block());
  client.task = std::make_unique<Task>();
  client.task->id = ++core.last_task_id;
  client.blocked = Blocked::kTask;
}

}  // namespace kvasir
