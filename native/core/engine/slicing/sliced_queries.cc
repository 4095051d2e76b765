#include "engine/slicing/sliced_queries.h"

#include <algorithm>

#include "keyspace/memory.h"
#include "search/commands/command.h"

namespace kvasir {

namespace {

// The slice of a search that another command is waiting for.
constexpr uint64_t kAdvanceUs = 100;

// Of the searches that hold more than this, only the oldest runs at full speed. So together they need little
// more memory than one after the other.
size_t large_query_bytes(uint64_t maxmemory) {
  constexpr uint64_t kLeast = 1 << 20, kMost = 16 << 20;
  return maxmemory == 0 ? kMost : std::clamp<uint64_t>(maxmemory / SlicedQueries::kMaxRunning, kLeast, kMost);
}

template <class F>
void for_each_key_name(const Command& command, std::span<const Slice> argv, const F& visit) {
  if (command.single_key()) return visit(argv[static_cast<size_t>(command.first_key)]);
  std::vector<KeyAccess> keys;
  find_keys(command, argv, &keys);
  for (const KeyAccess& key : keys) visit(argv[static_cast<size_t>(key.at)]);
}

}  // namespace

bool SlicedQueries::may_start(Slice subject) const {
  return running_.size() < kMaxRunning && !awaited_.contains(subject) && !retried_.contains(subject);
}

bool SlicedQueries::admit(Client& c, Slice subject, uint64_t deadline_us) {
  used_at_admission_ = used_memory();
  if (may_start(subject)) return true;
  queue_.push_back({&c, subject.str(), deadline_us});
  return false;
}

void SlicedQueries::start(const Call& call, SlicedQuery query) {
  running_.emplace_back(call, std::move(query)).job.charge_growth(used_at_admission_);
}

size_t SlicedQueries::working_bytes() const {
  size_t sum = 0;
  for (const Running& query : running_) sum += query.job.working_bytes();
  return sum;
}

Client* SlicedQueries::take_ready() {
  const auto ready = std::ranges::find_if(queue_, [&](const Queued& queued) {
    return queued.deadline_us <= core_.mono_us || may_start(queued.subject);
  });
  if (ready == queue_.end()) return nullptr;
  Client* const client = ready->client;
  queue_.erase(ready);
  return client;
}

void SlicedQueries::forget(const Client& c) {
  if (c.delay.reason == Delay::kSlices || c.delay.reason == Delay::kSearch) released_ = true;
  if (c.blocked != Blocked::kSlices) return;
  queue_.remove_if([&](const Queued& queued) { return queued.client == &c; });
  for (Running& query : running_) {
    if (query.job.client() == &c) query.job.drop_client();
  }
}

void SlicedQueries::run(uint64_t slice_us, ClientLimits& limits, CommandStats& stats) {
  retried_ = {};
  const size_t large = large_query_bytes(core_.settings.maxmemory);
  const uint64_t share_us = slice_us / std::max<size_t>(running_.size(), 1);
  bool has_large = false;
  for (Running& query : running_) {
    if (query.job.done()) continue;
    // The shortest slice still lets a search notice its timeout, or that its client has gone.
    const bool is_slowed = query.job.working_bytes() > large && std::exchange(has_large, true);
    query.job.run_slice(is_slowed ? 0 : mono_us() + share_us);
    query.job.fail_at_ceiling();
    query.job.enforce_limits(limits);
    if (query.is_reading() && query.reader->has_released_writes()) released_ = true;
  }
  end_finished(stats);
}

void SlicedQueries::end_finished(CommandStats& stats) {
  for (auto it = running_.begin(); it != running_.end();) {
    const auto query = it++;
    if (!query->job.done()) continue;
    std::list<Running> ended;
    ended.splice(ended.end(), running_, query);
    ended.front().job.end(stats);
    released_ = true;
  }
}

void SlicedQueries::drop_clients() {
  for (Running& query : running_) query.job.drop_client();
}

void SlicedQueries::complete() {
  for (Running& query : running_) {
    if (!query.job.done()) query.job.run_slice(UINT64_MAX);
  }
  released_ = true;
}

void SlicedQueries::advance(const KeyReader& reader) {
  const auto query = std::ranges::find(
      running_, &reader, [](const Running& one) -> const KeyReader* { return one.reader.get(); });
  CHECK(query != running_.end() && query->is_reading());
  query->job.run_slice(mono_us() + kAdvanceUs);
}

void SlicedQueries::before_change(const Database& db, const Entry& e) {
  for (Running& query : running_) {
    while (query.is_reading() && query.reader->source() == &e) query.job.run_slice(mono_us() + kAdvanceUs);
    if (query.is_reading()) query.reader->before_change(db, e);
  }
}

bool SlicedQueries::delays(const Command& command, std::span<const Slice> argv) {
  if (std::ranges::none_of(running_, &Running::is_reading)) return false;
  if (!has_keys(command)) {
    const auto indexes = search::indexes_changed_by(*core_.search, command.fullname, argv);
    return !indexes || std::ranges::any_of(*indexes, &search::LiveIndex::has_readers);
  }
  bool waits = false;
  // Compares only key names, not databases. At worst a request is postponed unnecessarily.
  for_each_key_name(command, argv, [&](Slice key) {
    for (Running& query : running_) waits |= query.is_reading() && query.reader->delays_write(key);
  });
  return waits;
}

void SlicedQueries::note_postponed(const Command& command, std::span<const Slice> argv) {
  if (has_keys(command)) {
    for_each_key_name(command, argv, [&](Slice key) {
      awaited_.names.insert(key.str());
      for (const search::LiveIndex* index : core_.search->covering(key)) awaited_.names.insert(index->name);
    });
  } else if (const auto indexes = search::indexes_changed_by(*core_.search, command.fullname, argv)) {
    for (const search::LiveIndex* index : *indexes) awaited_.names.insert(index->name);
  } else {
    awaited_.all = true;
  }
}

void SlicedQueries::retry_postponed() {
  retried_.all |= awaited_.all;
  retried_.names.merge(awaited_.names);
  awaited_ = {};
  released_ = false;
}

}  // namespace kvasir
