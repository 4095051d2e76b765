#include "net/ended_drain.h"

#include <algorithm>
#include <utility>

#include "base/clock.h"

namespace kvasir {

namespace {

// For one connection in one turn. Reads are served between such parts of a huge pipeline.
constexpr uint64_t kDrainUs = 10'000;
// How long a search or a task, which may never end, may hold up all writers.
constexpr uint64_t kMaxStallUs = 250'000;
constexpr const char* kTooManyEnded = "too many such connections are waiting";

bool may_have_writes(const Core& core, const Connection& c) {
  if (c.closing || c.flags.close_after_reply) return false;
  if (!c.read_eof || !c.buffered.empty() || c.has_unparsed || c.turn_requests > 0) return true;
  const bool has_begun = c.blocked == Blocked::kTask || (c.blocked == Blocked::kSlices && !c.sliced.queued);
  return std::any_of(c.saved.begin() + (has_begun ? 1 : 0), c.saved.end(), [&](const SavedRequest& request) {
    Pending p{request.view()};
    p.look_up(core.table, nullptr);
    return p.command != nullptr && (p.command->may_write() || p.command->has(Trait::kRunsTransaction));
  });
}

}  // namespace

void EndedDrain::run(const std::function<void()>& run_queued) {
  EndedConnections& ended = connections_.ended();
  std::vector<QueuedRequest> newer;
  reader_.swap_queue(&newer);
  while (Connection* const c = ended.first()) {
    take_requests(*c, &newer);
    if (drain(*c, run_queued)) {
      ended.dequeue(*c);
      if (c->delay.reason == Delay::kMigrate && ended.is_over_limit()) drop(*c, kTooManyEnded);
    } else if (has_stalled_writers(*c)) {
      drop(*c, "they wait for a search or a task, and other clients' writes wait for them");
    } else {
      const bool waits = c->suspended || c->throttled;
      while (waits && ended.is_over_limit() && ended.last() != c) drop(*ended.last(), kTooManyEnded);
      break;
    }
  }
  if (parts_.admission.refresh_pauses()) runner_.resume_postponed();
  for (const QueuedRequest& item : newer) reader_.requeue(item);
}

void EndedDrain::take_requests(const Connection& c, std::vector<QueuedRequest>* from) {
  if (c.blocked != Blocked::kNo && c.turn_requests == 0) return;
  std::erase_if(*from, [&](const QueuedRequest& item) {
    if (item.connection.get() != &c) return false;
    reader_.requeue(item);
    return true;
  });
}

bool EndedDrain::drain(Connection& c, const std::function<void()>& run_queued) {
  // Admission lets the first connection pass most delays, so it is asked again.
  bool retries = std::exchange(seen_id_, c.id) != c.id;
  const uint64_t until_us = mono_us() + kDrainUs;
  const RequestReader::Mark input = reader_.mark();
  while (true) {
    if (c.suspended) read_ahead_.read(c);
    if (reader_.has_requests()) {
      run_queued();
    } else if (!may_have_writes(parts_.core, c)) {
      return true;
    } else if (!c.suspended) {
      if (c.unread && mono_us() >= until_us) return false;
      c.parser.compact();
      reader_.rewind(input);
      if (!reader_.read_again(c)) return !c.counted_as_ended || !c.throttled;
    } else if (c.blocked == Blocked::kPostponed && std::exchange(retries, false)) {
      runner_.resume(c);
    } else if (c.blocked != Blocked::kSlices || !parts_.sliced.complete_for(c)) {
      return false;
    }
  }
}

bool EndedDrain::has_stalled_writers(const Connection& c) const {
  const Core& core = parts_.core;
  const bool migrates = core.migration != nullptr && core.migration->client_id == c.id;
  const bool may_never_end = c.blocked == Blocked::kSlices || c.delay.reason == Delay::kSearch ||
                             (c.blocked == Blocked::kTask && !migrates);
  return may_never_end && core.delays.clients(Delay::kEndedClient) > 0 &&
         core.mono_us >= connections_.ended().first_ended_us() + kMaxStallUs;
}

void EndedDrain::drop(Connection& c, const char* reason) {
  Core& core = parts_.core;
  if (std::exchange(logged_s_, core.mono_s) != core.mono_s) {
    core.log(LogLevel::kWarning, "Dropping the delayed requests of the closed connection %s, because %s.",
             c.peer_address().c_str(), reason);
  }
  connections_.drop_requests(c);
}

}  // namespace kvasir
