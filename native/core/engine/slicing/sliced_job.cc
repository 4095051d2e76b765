#include "engine/slicing/sliced_job.h"

#include "base/memory/alloc.h"
#include "commands/memory_room.h"
#include "engine/memory/client_limits.h"
#include "engine/stats/command_stats.h"

namespace kvasir {

SlicedJob::SlicedJob(const Call& call, std::function<void(Reply&)> body)
    : core_(call.core), fiber_([this, body = std::move(body)](Fiber&) { body(reply_); }) {
  Client& c = call.client;
  arena_.reference_from = c.reply.arena().reference_from;
  reply_.resp = c.reply.resp;
  reply_.muted = c.reply.muted;
  if (call.execution.origin != Origin::kClient) return;
  client_ = &c;
  exposes_data_ = c.flags.exposes_data;
  c.blocked = Blocked::kSlices;
  reply_.set_limit([this](size_t bytes) {
    if (client_ == nullptr) return false;
    client_->sliced.reply_memory = out_.total_memory();
    return client_->reply.charge(bytes);
  });
}

void SlicedJob::run_slice(uint64_t until_us) {
  const uint64_t began = ticks();
  const size_t used_before = used_memory();
  slice_.run(&fiber_, until_us);
  if (has_failed_ && done() && client_ != nullptr) {
    reply_.muted = false;
    reply_.error(kNoSpareMemory);
  }
  if (out_.turn_bytes() > 0) {
    const SmallPageScope small_pages;
    out_.settle();
  }
  arena_.reset();
  charge_growth(used_before);
  run_ns_ += ticks_to_ns(ticks() - began);
  if (client_ == nullptr) return;
  client_->sliced.reply_memory = out_.total_memory();
  if (done()) deliver_reply();
}

void SlicedJob::charge_growth(size_t before) {
  working_bytes_ = std::max(working_bytes_ + used_memory(), before) - before;
}

void SlicedJob::fail_at_ceiling() {
  if (working_bytes() <= kMinWorkingMemory || reply_.muted || spare_memory(core_) > 0) return;
  const size_t used_before = used_memory();
  has_failed_ = reply_.muted = true;
  out_.clear();
  charge_growth(used_before);
}

void SlicedJob::enforce_limits(ClientLimits& limits) {
  Client* const c = client_;
  if (c == nullptr) return;
  limits.client_changed(*c);
  limits.enforce_output_limit(*c);
}

void SlicedJob::drop_client() {
  client_ = nullptr;
  reply_.muted = true;
  out_.clear();
}

// Runs before the keys can change again, so that an invalidation follows the reply that it invalidates.
void SlicedJob::deliver_reply() {
  Client& c = *client_;
  c.sliced.reply_memory = 0;
  if (c.flags.output_dropped) return;
  c.output_backlog += out_.bytes();
  c.out.splice(out_);
  if (exposes_data_) c.flags.exposes_data = true;
  // Tracks the keys again, because the tracking table may have dropped them while the command ran.
  const SavedRequest* const request = c.blocked_in();
  if (c.tracking != nullptr && request != nullptr && (c.last_command->flags & kCmdReadonly) != 0)
    core_.tracking.remember(c, c.db, *c.last_command, request->args());
  c.output_added();
}

void SlicedJob::end(CommandStats& stats) {
  if (client_ == nullptr) return;
  Client& c = *client_;
  const SavedRequest& request = *c.blocked_in();
  const CommandCost cost{c.sliced.run_ns + run_ns_, request.wire_bytes(), reply_.written()};
  if (core_.slot_stats.on()) {
    core_.slot_stats.add(
        c.sliced.slot,
        {.cpu_us = cost.ns / 1000, .bytes_in = cost.request_bytes, .bytes_out = cost.reply_bytes});
  }
  core_.database_stats.of(c.db).ns += run_ns_;
  stats.log_command(c, *c.last_command, request.args(), 0, cost);
  stats.count_errors(reply_, const_cast<Command*>(c.last_command));
  stats.count_ended_wait(c, cost.ns);
  c.unblocked();
}

}  // namespace kvasir
