#include "engine/slicing/sliced_commands.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "base/check.h"
#include "state/core.h"

namespace kvasir {

namespace {

constexpr uint64_t kShortestCommandSliceUs = 500;
// A command-slice-threshold below this shortens the slices too.
constexpr uint64_t kFullSliceThreshold = 8000;
// Converts such a threshold to a duration.
constexpr uint64_t kElementsPerUs = 4;
// After this wait, slices cost a client more than they save the others.
constexpr uint64_t kLongestWaitUs = 100'000;
// Further queued commands wait for the next turn, so that the replies of clients that have given up are freed
// first.
constexpr uint64_t kMaxQueuedReplyBytes = uint64_t{4} << 20;

// A slice is as long as the time spent on clients in the turn. It has no upper limit, or a command would get
// next to no time on a server whose turns are long, and all requests for its keys would wait with it.
uint64_t command_slice_us(uint64_t clients_us, uint64_t threshold) {
  const uint64_t share = std::max(clients_us, kShortestCommandSliceUs);
  if (threshold >= kFullSliceThreshold) return share;
  return std::max(std::min(share, threshold / kElementsPerUs), share * threshold / kFullSliceThreshold);
}

bool may_write_keys(const Command& command) {
  return (command.flags & kCmdWrite) != 0 || command.program != Program::kNone;
}

bool must_run_whole(const Call& call) {
  return call.execution.depth > 0 || call.client.flags.fake || call.client.flags.close_asap;
}

void begin_waiting(const Call& call) {
  uint64_t& since_us = call.client.sliced.waiting_since_us;
  if (since_us == 0) since_us = call.core.mono_us;
}

Slicing block_in_queue(Client& c) {
  c.sliced.queued = true;
  c.blocked = Blocked::kSlices;
  return Slicing::kQueued;
}

// The request goes through admission again, since the server's role or slots may have changed.
void rerun_from_queue(Client& c) {
  c.sliced.queued = false;
  c.blocked = Blocked::kNo;
  c.rerun();
}

// Calls visit(const Command&, argv) for each command that the request would run.
template <class F>
void for_each_command_of(const Client& c, const Pending& p, const F& visit) {
  if (c.transaction != nullptr && !p.command->has(Trait::kRunsTransaction)) return;
  visit(*p.command, p.args());
  if (c.transaction == nullptr) return;
  for (const Transaction::Queued& queued : c.transaction->queue)
    visit(*queued.command, queued.request.args());
}

}  // namespace

SlicedCommands::SlicedCommands(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

SlicedCommands::~SlicedCommands() {
  if (job_ != nullptr) job_->drop_client();
  queries_.drop_clients();
  complete_command();
  queries_.complete();
  core_.keyspace.set_hold({});
}

Slicing SlicedCommands::request(const Call& call) {
  if (must_run_whole(call)) return Slicing::kWhole;
  // The primary's commands cannot be queued, so they run in slices only if no other long command is running.
  // They need no reply.
  if (call.execution.origin == Origin::kPrimary) return job_ == nullptr ? Slicing::kSliced : Slicing::kWhole;
  if (call.execution.origin != Origin::kClient || !call.may_block()) return Slicing::kWhole;
  if (call.client.id == core_.delays.first_ended_client || is_overdue(call.client)) return Slicing::kWhole;
  if (has_dependent_write(call)) return Slicing::kWhole;
  if (&call.client == granted_ || may_start_command()) return Slicing::kSliced;
  begin_waiting(call);
  queue_.push_back(&call.client);
  return block_in_queue(call.client);
}

bool SlicedCommands::is_overdue(const Client& c) const {
  return c.sliced.waiting_since_us != 0 && core_.mono_us >= c.sliced.waiting_since_us + kLongestWaitUs;
}

// The waits of a pipeline add up while its commands are so short that each would waste a turn.
void SlicedCommands::note_work(Client& c, uint64_t work_us) const {
  constexpr uint64_t kFewSlices = 4;
  uint64_t& since_us = c.sliced.waiting_since_us;
  if (since_us != 0) since_us = work_us < kFewSlices * slice_us_ ? since_us + work_us : 0;
}

Reply& SlicedCommands::start(const Call& call, SlicedWork work) {
  CHECK(job_ == nullptr);
  job_ = std::make_unique<SlicedJob>(call, std::move(work.body));
  begin_waiting(call);
  set_hold(work.hold);
  return job_->reply();
}

Slicing SlicedCommands::request_query(const Call& call, Slice subject, uint64_t deadline_us) {
  if (must_run_whole(call) || call.execution.origin != Origin::kClient || !call.may_block())
    return Slicing::kWhole;
  // Only a search in one value has a key. A search of an index may never end, so it is always sliced.
  if (call.command.single_key() && has_dependent_write(call)) return Slicing::kWhole;
  return queries_.admit(call.client, subject, deadline_us) ? Slicing::kSliced : block_in_queue(call.client);
}

void SlicedCommands::start_query(const Call& call, SlicedQuery query) {
  queries_.start(call, std::move(query));
  set_hold(core_.keyspace.hold());
}

void SlicedCommands::set_hold(KeyHold hold) {
  const bool is_needed = hold.source != nullptr || hold.target != nullptr || queries_.running() > 0;
  hold.holder = is_needed ? this : nullptr;
  core_.keyspace.set_hold(hold);
}

bool SlicedCommands::conflicts(const Command& command, std::span<const Slice> argv) const {
  const KeyHold& hold = core_.keyspace.hold();
  const bool writes = may_write_keys(command);
  if (hold.target == nullptr && (!writes || hold.source == nullptr)) return false;
  // A write without keys (FLUSHALL, FLUSHDB, SWAPDB) may affect any held key.
  if (!has_keys(command)) return writes;
  // Compares only key names, not databases. At worst a request is postponed unnecessarily.
  const auto held = [&](int at) {
    const Slice name = argv[static_cast<size_t>(at)];
    return (hold.target != nullptr && hold.target->key() == name) ||
           (writes && hold.source != nullptr && hold.source->key() == name);
  };
  if (command.single_key()) return held(command.first_key);
  std::vector<KeyAccess> keys;
  find_keys(command, argv, &keys);
  return std::ranges::any_of(keys, [&](const KeyAccess& key) { return held(key.at); });
}

Delay SlicedCommands::find_delay(const Client& c, const Pending& p) {
  // A blocked client whose command is being rerun must not be postponed, or a later client would take the
  // element that it was waiting for.
  if (c.flags.fake || c.flags.slot_import || c.resumed != nullptr) return Delay::kNone;
  bool waits_for_command = false, waits_for_copy = false, waits_for_search = false;
  for_each_command_of(c, p, [&](const Command& command, std::span<const Slice> argv) {
    waits_for_command |= conflicts(command, argv);
    if (may_write_keys(command) && queries_.delays(command, argv))
      (has_keys(command) ? waits_for_copy : waits_for_search) = true;
  });
  // The keyspace completes the work on a key when that is accessed. A search, however, may never end.
  const bool waits_for_key = (waits_for_command || waits_for_copy) && c.id != core_.delays.first_ended_client;
  if (!waits_for_key && !waits_for_search) return Delay::kNone;
  if (waits_for_command) gate_ = Gate::kPostponing;
  for_each_command_of(c, p, [&](const Command& command, std::span<const Slice> argv) {
    if (may_write_keys(command)) queries_.note_postponed(command, argv);
  });
  return waits_for_search ? Delay::kSearch : Delay::kSlices;
}

bool SlicedCommands::released() {
  if (gate_ != Gate::kReleased && !queries_.has_released_writes()) return false;
  if (gate_ == Gate::kReleased) gate_ = Gate::kResumed;
  queries_.retry_postponed();
  return true;
}

bool SlicedCommands::run(uint64_t clients_us) {
  if (is_idle()) return false;
  if (gate_ == Gate::kResumed) gate_ = Gate::kOpen;
  const bool is_shared = job_ != nullptr && queries_.running() > 0;
  slice_us_ = command_slice_us(clients_us, static_cast<uint64_t>(core_.settings.slice_threshold)) /
              (is_shared ? 2 : 1);
  const uint64_t until_us = mono_us() + slice_us_;
  continue_job(until_us);
  slice_left_us_ = until_us - std::min(until_us, mono_us());
  queries_.run(slice_us_, parts_.client_limits, parts_.stats);
  set_hold(core_.keyspace.hold());
  return true;
}

void SlicedCommands::continue_job(uint64_t until_us) {
  if (job_ != nullptr && !job_->done()) {
    run_slice(until_us);
    if (is_reading()) job_->fail_at_ceiling();
    job_->enforce_limits(parts_.client_limits);
  }
  if (job_ == nullptr || !job_->done()) return;
  if (Client* const c = job_->client()) note_work(*c, job_->run_us());
  std::exchange(job_, nullptr)->end(parts_.stats);
}

uint64_t SlicedCommands::rerun_first() {
  Client& c = *queue_.front();
  queue_.pop_front();
  const uint64_t began_us = mono_us(), written = c.reply.written();
  granted_ = &c;
  rerun_from_queue(c);
  granted_ = nullptr;
  if (c.blocked == Blocked::kNo) note_work(c, mono_us() - began_us);
  return c.reply.written() - written;
}

void SlicedCommands::start_queued() {
  uint64_t reply_bytes = 0;
  const auto has_next = [&] { return !queue_.empty() && reply_bytes < kMaxQueuedReplyBytes; };
  if (has_next() && is_overdue(*queue_.front())) {
    const uint64_t began_us = mono_us();
    while (has_next() && is_overdue(*queue_.front())) reply_bytes += rerun_first();
    // The running command gets as much time, as it does beside any other requests.
    continue_job(2 * mono_us() - began_us);
  }
  const uint64_t until_us = queue_.empty() ? 0 : mono_us() + slice_left_us_;
  while (job_ == nullptr && gate_ == Gate::kOpen && has_next()) {
    reply_bytes += rerun_first();
    if (mono_us() < until_us) continue_job(until_us);
  }
  while (Client* const c = queries_.take_ready()) rerun_from_queue(*c);
}

bool SlicedCommands::complete_for(Client& c) {
  if (job_ != nullptr && job_->client() == &c) {
    continue_job(std::numeric_limits<uint64_t>::max());
    return true;
  }
  if (std::erase(queue_, &c) > 0) {
    rerun_from_queue(c);
    return true;
  }
  queries_.end_finished(parts_.stats);
  set_hold(core_.keyspace.hold());
  return c.blocked != Blocked::kSlices;
}

bool SlicedCommands::continue_deletion() {
  const KeyHold& hold = core_.keyspace.hold();
  if (hold.target == nullptr || hold.source != nullptr) return false;
  run_slice(mono_us() + kShortestCommandSliceUs);
  return true;
}

bool SlicedCommands::is_using(const Entry& e) const {
  return core_.keyspace.hold().covers(&e) ||
         queries_.has_source([&](const Entry& source) { return &source == &e; });
}

size_t SlicedCommands::working_bytes() const {
  return queries_.working_bytes() + (is_reading() ? job_->working_bytes() : 0);
}

bool SlicedCommands::uses_values() const {
  const KeyHold& hold = core_.keyspace.hold();
  return hold.source != nullptr || hold.target != nullptr ||
         queries_.has_source([](const Entry&) { return true; });
}

bool SlicedCommands::reads_expiring_hash() const {
  const auto expires = [](const Entry& e) {
    return e.type() == Type::kHash && hash_has_deadlines(e.collection());
  };
  const Entry* const source = core_.keyspace.hold().source;
  return (source != nullptr && expires(*source)) || queries_.has_source(expires);
}

// The next three are never inlined: key lookups call them, and GET inlines everything that it calls. Inlining
// them into GET adds 15 minutes to the link time.
[[gnu::noinline, gnu::cold]] void SlicedCommands::complete_command() {
  if (job_ != nullptr && !job_->done()) run_slice(std::numeric_limits<uint64_t>::max());
}

[[gnu::noinline, gnu::cold]] void SlicedCommands::complete() {
  const KeyHold& hold = core_.keyspace.hold();
  if (hold.source != nullptr || hold.target != nullptr) complete_command();
  queries_.complete();
}

[[gnu::noinline]] void SlicedCommands::before_change(const Database& db, const Entry& e) {
  if (core_.keyspace.hold().covers(&e)) complete_command();
  queries_.before_change(db, e);
}

void SlicedCommands::run_slice(uint64_t until_us) {
  job_->run_slice(until_us);
  if (!job_->done()) return;
  set_hold({});
  if (gate_ == Gate::kPostponing) gate_ = Gate::kReleased;
}

void SlicedCommands::forget(Client& c) {
  queries_.forget(c);
  if (c.blocked != Blocked::kSlices) return;
  std::erase(queue_, &c);
  if (job_ != nullptr && job_->client() == &c) job_->drop_client();
  c.sliced.reply_memory = 0;
}

}  // namespace kvasir
