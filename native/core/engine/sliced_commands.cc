#include "engine/sliced_commands.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "base/alloc.h"
#include "base/check.h"
#include "base/time_slice.h"
#include "engine/client_limits.h"
#include "engine/command_stats.h"
#include "search/commands/command.h"
#include "state/core.h"

namespace kvasir {

namespace {

constexpr uint64_t kShortestCommandSliceUs = 500;
// A command-slice-threshold below this shortens the slices too.
constexpr uint64_t kFullSliceThreshold = 8000;
// Converts such a threshold to a duration.
constexpr uint64_t kElementsPerUs = 4;

// A slice is as long as the time spent on clients in the turn. It has no upper limit, or a command would get
// next to no time on a server whose turns are long, and all requests for its keys would wait with it.
uint64_t command_slice_us(uint64_t clients_us, uint64_t threshold) {
  const uint64_t share = std::max(clients_us, kShortestCommandSliceUs);
  if (threshold >= kFullSliceThreshold) return share;
  return std::max(std::min(share, threshold / kElementsPerUs), share * threshold / kFullSliceThreshold);
}

// The view of the query that is running, if any. There is no other kind of KeyReader.
search::KeyView* query_view(const KeyHold& hold) { return static_cast<search::KeyView*>(hold.reader); }

}  // namespace

struct SlicedCommands::Job {
  explicit Job(std::function<void(Reply&)> body)
      : fiber([this, body = std::move(body)](Fiber&) { body(reply); }) {}

  Client* client = nullptr;  // nullptr: the client has been closed, or is the primary
  ReplyArena arena;
  Output out;
  Reply reply{&out, &arena};
  TimeSlice slice;
  Fiber fiber;
  uint64_t run_ns = 0;
};

SlicedCommands::SlicedCommands(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

SlicedCommands::~SlicedCommands() {
  if (job_ == nullptr || job_->fiber.done()) return;
  job_->client = nullptr;
  job_->reply.muted = true;
  complete();
}

Slicing SlicedCommands::request(const Call& call) {
  Client& c = call.client;
  if (call.execution.depth > 0 || c.flags.fake || c.flags.close_asap) return Slicing::kWhole;
  // The primary's commands cannot be queued, so they run in slices only if no other long command is running.
  // They need no reply.
  if (call.execution.origin == Origin::kPrimary) return job_ == nullptr ? Slicing::kSliced : Slicing::kWhole;
  if (call.execution.origin != Origin::kClient || !call.may_block()) return Slicing::kWhole;
  if (&c == granted_ || is_idle()) return Slicing::kSliced;
  queue_.push_back(&c);
  c.sliced.queued = true;
  c.blocked = Blocked::kSlices;
  return Slicing::kQueued;
}

Reply& SlicedCommands::start(const Call& call, SlicedWork work) {
  CHECK(job_ == nullptr);
  Client& c = call.client;
  job_ = std::make_unique<Job>(std::move(work.body));
  job_->arena.reference_from = c.reply.arena().reference_from;
  job_->reply.resp = c.reply.resp;
  job_->reply.muted = c.reply.muted;
  if (call.execution.origin == Origin::kClient) {
    job_->client = &c;
    c.blocked = Blocked::kSlices;
    job_->reply.set_limit([&job = *job_](size_t bytes) {
      if (job.client == nullptr) return false;
      job.client->sliced.reply_memory = job.out.total_memory();
      return job.client->reply.charge(bytes);
    });
  }
  if (work.hold.source != nullptr || work.hold.target != nullptr || work.hold.reader != nullptr) {
    work.hold.holder = this;
    core_.keyspace.set_hold(work.hold);
  }
  return job_->reply;
}

bool SlicedCommands::conflicts(const Command& command, std::span<const Slice> argv) const {
  const KeyHold& hold = core_.keyspace.hold();
  const bool writes = (command.flags & kCmdWrite) != 0 || command.program != Program::kNone;
  if (!writes && hold.target == nullptr) return false;
  search::KeyView* const view = query_view(hold);
  // A write without keys (FLUSHALL, FLUSHDB, SWAPDB) may affect any held key.
  if (!has_keys(command))
    return writes && (view == nullptr || search::may_disturb_query(*core_.search, command.fullname, argv));
  // Compares only key names, not databases. At worst a request is postponed unnecessarily.
  const auto held = [&](int at) {
    const Slice name = argv[static_cast<size_t>(at)];
    // A query holds a source only until it has a copy, so the view decides.
    if (view != nullptr) return view->delays_write(name);
    return (hold.target != nullptr && hold.target->key() == name) ||
           (writes && hold.source != nullptr && hold.source->key() == name);
  };
  if (command.single_key()) return held(command.first_key);
  std::vector<KeyAccess> keys;
  find_keys(command, argv, &keys);
  return std::ranges::any_of(keys, [&](const KeyAccess& key) { return held(key.at); });
}

bool SlicedCommands::postpones(const Client& c, const Pending& p) {
  // A blocked client whose command is being rerun must not be postponed, or a later client would take the
  // element that it was waiting for.
  if (c.flags.fake || c.flags.slot_import || c.resumed != nullptr) return false;
  const auto queued_conflicts = [&](const Transaction::Queued& queued) {
    return conflicts(*queued.command, queued.request.args());
  };
  const bool waits = c.transaction == nullptr
                         ? conflicts(*p.command, p.args())
                         : p.command->has(Trait::kRunsTransaction) &&
                               (conflicts(*p.command, p.args()) ||
                                std::ranges::any_of(c.transaction->queue, queued_conflicts));
  if (waits) gate_ = Gate::kPostponing;
  return waits;
}

bool SlicedCommands::released() {
  if (gate_ != Gate::kReleased) return false;
  gate_ = Gate::kResumed;
  return true;
}

bool SlicedCommands::run(uint64_t clients_us) {
  if (is_idle()) return false;
  if (gate_ == Gate::kResumed) gate_ = Gate::kOpen;
  if (job_ != nullptr && !job_->fiber.done()) {
    run_slice(mono_us() +
              command_slice_us(clients_us, static_cast<uint64_t>(core_.settings.slice_threshold)));
    if (Client* const c = job_->client) {
      parts_.client_limits.client_changed(*c);
      parts_.client_limits.enforce_output_limit(*c);
    }
  }
  if (job_ != nullptr && job_->fiber.done()) end_job();
  search::KeyView* const view = query_view(core_.keyspace.hold());
  if (view != nullptr && view->has_released_writes() && gate_ == Gate::kPostponing) gate_ = Gate::kReleased;
  while (Client* const overdue = core_.search->first_overdue()) {
    std::erase(queue_, overdue);
    core_.search->rerun_queued(*overdue);
  }
  return true;
}

void SlicedCommands::start_queued() {
  while (job_ == nullptr && gate_ == Gate::kOpen && !queue_.empty()) run_next_queued();
}

bool SlicedCommands::continue_deletion() {
  const KeyHold& hold = core_.keyspace.hold();
  if (hold.target == nullptr || hold.source != nullptr) return false;
  run_slice(mono_us() + kShortestCommandSliceUs);
  return true;
}

// Never inlined: key lookups call this function, and GET inlines everything that it calls. Inlining this
// function into GET adds 15 minutes to the link time.
[[gnu::noinline, gnu::cold]] void SlicedCommands::complete() {
  run_slice(std::numeric_limits<uint64_t>::max());
}

// May run inside any command or on the loader's fiber, so it neither closes clients nor enters JavaScript.
void SlicedCommands::run_slice(uint64_t until_us) {
  Job& job = *job_;
  const uint64_t began = ticks();
  job.slice.run(&job.fiber, until_us);
  if (job.out.turn_bytes() > 0) {
    const SmallPageScope small_pages;
    job.out.settle();
  }
  job.arena.reset();
  job.run_ns += ticks_to_ns(ticks() - began);
  if (job.client != nullptr) job.client->sliced.reply_memory = job.out.total_memory();
  if (!job.fiber.done()) return;
  core_.keyspace.set_hold({});
  if (gate_ == Gate::kPostponing) gate_ = Gate::kReleased;
  if (job.client != nullptr) deliver_reply();
}

// Runs before the keys can change again, so that an invalidation follows the reply that it invalidates.
void SlicedCommands::deliver_reply() {
  Client& c = *job_->client;
  c.sliced.reply_memory = 0;
  if (c.flags.output_dropped) return;
  c.output_backlog += job_->out.bytes();
  c.out.splice(job_->out);
  if (core_.commits.enabled) c.flags.exposes_data = true;
  // Tracks the keys again, because the tracking table may have dropped them while the command ran.
  const SavedRequest* const request = c.blocked_in();
  if (c.tracking != nullptr && request != nullptr && (c.last_command->flags & kCmdReadonly) != 0)
    core_.tracking.remember(c, *c.last_command, request->args());
  c.output_added();
}

void SlicedCommands::end_job() {
  const std::unique_ptr<Job> job = std::move(job_);
  if (job->client == nullptr) return;
  Client& c = *job->client;
  const SavedRequest& request = *c.blocked_in();
  const CommandCost cost{c.sliced.run_ns + job->run_ns, request.wire_bytes(), job->reply.written()};
  if (core_.slot_stats.on()) {
    core_.slot_stats.add(
        c.sliced.slot,
        {.cpu_us = cost.ns / 1000, .bytes_in = cost.request_bytes, .bytes_out = cost.reply_bytes});
  }
  parts_.stats.log_command(c, *c.last_command, request.args(), 0, cost);
  parts_.stats.count_ended_wait(c, cost.ns);
  c.unblocked();
}

// The request goes through admission again, since the server's role or slots may have changed.
void SlicedCommands::run_next_queued() {
  Client& c = *queue_.front();
  queue_.pop_front();
  granted_ = &c;
  core_.search->rerun_queued(c);
  granted_ = nullptr;
}

void SlicedCommands::forget(Client& c) {
  if (c.blocked != Blocked::kSlices) return;
  std::erase(queue_, &c);
  if (job_ == nullptr || job_->client != &c) return;
  job_->client = nullptr;
  job_->reply.muted = true;
  job_->out.clear();
  c.sliced.reply_memory = 0;
}

}  // namespace kvasir
