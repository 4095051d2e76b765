#include "net/tier/cold_reads.h"

#include "commands/cold_keys.h"

namespace kvasir {

namespace {

constexpr size_t kMaxKeysPerWait = 64, kMaxBytesPerWait = size_t{4} << 20;
constexpr size_t kMaxDiskWaits = 1024;
// In requests.
constexpr size_t kColdBucketLookahead = 16, kColdEntryLookahead = 8;

bool waits_for_disk(const Connection* c) {
  return c != nullptr && c->blocked == Blocked::kPostponed && c->delay.reason == Delay::kDisk;
}

size_t bytes_of_job(const DiskWaiter::Job& job) {
  size_t bytes = 0;
  for (const ColdRef ref : job) bytes += ref.size();
  return bytes;
}

bool reads_values(const QueuedRequest& request) {
  return request.pending.command != nullptr && request.pending.command->has(Trait::kLoadsStrings);
}

}  // namespace

// Decides most requests for hot keys without comparing keys.
bool ColdReads::may_be_cold(const QueuedRequest& request) const {
  const Pending& p = request.pending;
  if (request.has_waited_for_disk || !reads_values(request)) return false;
  if (!p.command->single_key()) return true;
  const Database& db = core_.keyspace.db(request.db);
  const Entry* e = db.guess(KeyRef({}, p.hash, p.slot));
  if (e == nullptr && p.hash != 0 && request.connection.alive())
    e = db.find(KeyRef(p.request.argv[p.command->first_key], p.hash, p.slot));
  return e != nullptr && e->is_cold();
}

void ColdReads::prepare(std::span<QueuedRequest> requests) {
  if (core_.tier->cold_keys() == 0 || core_.is_loading()) return;
  if (std::ranges::none_of(requests, reads_values)) return;
  const auto db = [&](size_t i) -> const Database& { return core_.keyspace.db(requests[i].db); };
  const auto key = [&](size_t i) { return KeyRef({}, requests[i].pending.hash, requests[i].pending.slot); };
  prefetched_bytes_ = 0;
  for (size_t i = 0, buckets = 0, entries = 0; i < requests.size();) {
    for (; buckets < std::min(i + kColdBucketLookahead, requests.size()); buckets++)
      db(buckets).prefetch_bucket(key(buckets));
    for (; entries < std::min(i + kColdEntryLookahead, requests.size()); entries++)
      db(entries).prefetch_entry(key(entries));
    size_t first = i++;
    Connection* const c = may_be_cold(requests[first]) ? requests[first].connection.get() : nullptr;
    if (c == nullptr) continue;
    while (first > 0 && requests[first - 1].connection.get() == c) first--;
    while (i < requests.size() && requests[i].connection.get() == c) i++;
    prepare_connection(*c, requests.subspan(first, i - first));
  }
  waiter_.submit(&jobs_);
}

void ColdReads::prepare_connection(Connection& c, std::span<QueuedRequest> requests) {
  if (c.suspended || c.transaction != nullptr || c.needs_authentication(core_.settings.auth_required)) return;
  DiskWaiter::Job missing;
  for (const QueuedRequest& request : requests) {
    if (!may_be_cold(request)) continue;
    each_cold_value(core_.keyspace, c.db, *request.pending.command, request.pending.args(), [&](ColdRef ref) {
      if ((prefetched_bytes_ += ref.size()) > kMaxPrefetchedColdBytes) return;
      if (core_.tier->prefetch(ref) || (is_forced_ && core_.rng.below(2) == 0)) missing.push_back(ref);
    });
  }
  const size_t bytes = bytes_of_job(missing);
  if (missing.empty() || missing.size() > kMaxKeysPerWait || bytes > kMaxBytesPerWait ||
      !may_wait(c, requests))
    return;
  runner_.await_disk(c, requests);
  awaited_bytes_ += bytes;
  waits_.push_back({c.handle, c.commands});
  jobs_.push_back(std::move(missing));
}

bool ColdReads::may_wait(const Connection& c, std::span<const QueuedRequest> requests) const {
  if (waits_.size() >= kMaxDiskWaits || awaited_bytes_ >= kMaxPrefetchedColdBytes || core_.busy != nullptr)
    return false;
  if (c.is_replication_link() || c.flags.monitor || c.flags.close_after_reply || c.flags.in_reserve)
    return false;
  if (c.is_ending() || c.turn_requests != requests.size() || c.has_more_input()) return false;
  return std::ranges::all_of(requests, [](const QueuedRequest& request) {
    const Command* const command = request.pending.command;
    return request.state == QueuedRequest::State::kRequest && command != nullptr &&
           (command->flags & kCmdReadonly) != 0;
  });
}

void ColdReads::resume(std::span<const ConnectionHandle> touched) {
  if (waits_.empty()) return;
  for (const ConnectionHandle handle : touched) {
    if (Connection* const c = handle.get(); waits_for_disk(c) && !c->buffered.empty())
      runner_.resume_after_disk(*c);
  }
  waiter_.collect(&jobs_);
  for (const DiskWaiter::Job& job : jobs_) {
    const Wait wait = waits_.front();
    waits_.pop_front();
    awaited_bytes_ -= bytes_of_job(job);
    if (Connection* const c = wait.connection.get(); waits_for_disk(c) && c->commands == wait.ticket)
      runner_.resume_after_disk(*c);
  }
  jobs_.clear();
}

}  // namespace kvasir
