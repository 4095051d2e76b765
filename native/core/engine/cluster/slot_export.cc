#include "engine/cluster/slot_export.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/system/clock.h"
#include "commands/json_marks.h"
#include "engine/admission.h"
#include "engine/cluster/export_snapshot.h"
#include "persist/aof/aof_object.h"
#include "search/index/saved_indexes.h"
#include "state/clients/client_registry.h"
#include "state/core.h"
#include "state/events.h"
#include "state/requests/key_access.h"

namespace kvasir {

namespace {

// Within these limits, a slice lasts as long as the clients' work since the previous one.
constexpr uint64_t kMinExportSliceUs = 250, kMaxExportSliceUs = 1000;
constexpr size_t kChunkBytes = 64 << 10;
constexpr uint64_t kFreeUs = 5000;  // how long the gate stays open between closing attempts
// The write gate (slot_export.h) reopens once this many bytes may be written, or after kLongestHoldUs at the
// latest.
constexpr uint64_t kMinAllowance = 16 << 10;
constexpr uint64_t kAllowanceDivisor = 64;
// With a shorter round trip, one hold of the writers is enough for all bytes in flight to be confirmed.
constexpr uint64_t kLongPathUs = SlotExports::kLongestHoldUs / 2;
constexpr size_t kMaxTimedProbes = 4096;                    // Valkey answers none
constexpr std::string_view kProbeCapability = "kvasir-at";  // src/cluster/migration/job.ts, PROBE

uint64_t headroom(uint64_t limit, uint64_t used) { return limit - std::min(limit, used); }

// Makes the running snapshots deliver a command's keys early, because the target must have those keys before
// it runs the command.
void deliver_command_keys(Core& core, int db, std::span<const Slice> argv) {
  const Command* command = json::find_logged(core.table, argv[0]);
  if (command == nullptr) return;
  if (command->single_key())
    return core.keyspace.expedite(core.keyspace.db(db), argv[static_cast<size_t>(command->first_key)]);
  std::vector<KeyAccess> keys;
  find_keys(*command, argv, &keys);
  for (const KeyAccess& key : keys)
    core.keyspace.expedite(core.keyspace.db(db), argv[static_cast<size_t>(key.at)]);
}

}  // namespace

struct SlotExports::Job {
  uint64_t id;     // of the client
  Client* client;  // nullptr: it is gone
  std::bitset<kSlotCount> slots;
  int any_slot = 0;  // one of `slots`, which all move together
  std::string mark;
  // The snapshot and the walk exist until the whole snapshot has been given to the client.
  std::unique_ptr<ExportSnapshot> snapshot;
  std::unique_ptr<SnapshotWalk> walk;
  // Queued changes. Each piece begins with a SELECT, since it may follow any snapshot chunk.
  std::deque<std::string> queue;
  uint64_t queued = 0;  // bytes in `queue`
  // The first `sealed` pieces depend only on keys in the first `chunks_needed` chunks of the snapshot.
  size_t sealed = 0;
  uint64_t chunks_needed = 0;
  // Change bytes sent minus snapshot bytes sent, clamped. Used to share the bandwidth equally.
  int64_t balance = 0;
  bool exhausted = false;         // the walk has nothing more
  const char* failure = nullptr;  // why a part of the snapshot is lost
  uint64_t began_us = 0;
  uint64_t keys = 0;         // estimated keys in the snapshot
  uint64_t walk_due_us = 0;  // rdb-key-save-delay
  int db = -1;               // database selected at the end of the queue

  // Offsets, counted in bytes appended to the client's output.
  uint64_t sent = 0;
  uint64_t snapshot_end = 0;      // end of the last snapshot block
  uint64_t probe_offset = 0;      // offset in the last progress probe
  uint64_t sent_after_probe = 0;  // `sent` just after that probe
  uint64_t applied = 0;           // the target has applied everything up to here
  bool answers_probes = false;    // the target answers probes, so it runs Kvasir
  struct Probe {
    uint64_t offset, sent_us;
  };
  std::deque<Probe> unanswered;
  uint64_t round_trip_us = UINT64_MAX;  // the shortest that was seen

  bool gate = false;        // writes are postponed
  bool closing = false;     // held to drain the backlog for the write pause
  bool closed = false;      // held until end()
  bool redirected = false;  // the slots have left, and the postponed writes were retried
  bool awaiting_drain = false;
  int64_t limit = 0;  // the `limit` argument of await_low()
  // The target's last observed progress, and when it last advanced.
  uint64_t reached = 0, reached_us = 0;
  uint64_t hold_until_us = 0, free_until_us = 0;
  uint64_t close_us = SlotExports::kShortestCloseUs;  // length of the next closing hold
  uint64_t written = 0;                               // bytes of changes
  uint64_t write_limit = UINT64_MAX;                  // value of `written` at which writers are held
  uint64_t min_write_limit = 0;                       // lower bound of `write_limit`
  // `written` and progress() when the target last caught up, or when await_low() was called.
  uint64_t baseline_written = 0, baseline_progress = 0;

  // The piece that the next change belongs to.
  std::string& piece() {
    if (queue.size() == sealed || queue.back().size() >= kChunkBytes) {
      queue.emplace_back();
      db = -1;
    }
    return queue.back();
  }
  void append(Slice bytes) {
    piece().append(bytes.data, bytes.size);
    queued += bytes.size;
  }
  void reset_baseline() {
    baseline_written = written;
    baseline_progress = progress();
  }
  void emit_bytes(Slice bytes) {
    client->out.add_copy(bytes);
    client->output_added();
    sent += bytes.size;
  }
  void send_piece() {
    emit_bytes(queue.front());
    queued -= queue.front().size();
    queue.pop_front();
    if (sealed > 0) sealed--;
    // It does not wait for the first answer. The target would seem stalled throughout the changes that were
    // sent until then, and the writers would be held.
    if (walk == nullptr && sent - probe_offset >= kProbeIntervalBytes) send_probe();
  }
  void send_queued() {
    while (!queue.empty() && client->out.bytes() < kMaxWaitingBytes) send_piece();
  }
  // Whether the target has been given all the keys that the next piece depends on.
  bool piece_is_ready() {
    if (sealed == 0 && walk->has_caught_up()) {
      snapshot->flush();
      sealed = queue.size();
      chunks_needed = snapshot->chunks_written();
    }
    return sealed > 0 && snapshot->chunks_read() >= chunks_needed;
  }
  void end_snapshot() {
    walk.reset();
    snapshot.reset();
  }
  void count(int64_t bytes) {
    constexpr auto kMaxBalance = static_cast<int64_t>(kMaxWaitingBytes);
    balance = std::clamp(balance + bytes, -kMaxBalance, kMaxBalance);
  }
  // Whether to send a change rather than snapshot data next. Each gets half of the bandwidth.
  [[nodiscard]] bool change_is_next(bool walk_waits) const {
    return !queue.empty() && (balance <= 0 || walk_waits);
  }
  void send_probe() {
    probe_offset = sent;
    if (unanswered.size() == kMaxTimedProbes) unanswered.pop_front();
    unanswered.push_back({probe_offset, mono_us()});
    std::string bytes;
    AofCommands out(&bytes);
    const std::string offset = std::to_string(probe_offset);
    out.begin(5);
    for (const Slice word :
         {Slice("CLUSTER"), Slice("SYNCSLOTS"), Slice("CAPA"), Slice(kProbeCapability), Slice(offset)})
      out.arg(word);
    emit_bytes(bytes);
    sent_after_probe = sent;
  }
  // The target's progress: the offset that it confirmed, or else the bytes written to the socket.
  [[nodiscard]] uint64_t progress() const { return answers_probes ? applied : sent - client->out.bytes(); }
  // Whether the target has made progress within kStallUs.
  bool is_advancing(uint64_t now_us) {
    const uint64_t offset = progress();
    if (offset != reached || reached_us == 0) {
      reached = offset;
      reached_us = now_us;
    }
    return now_us - reached_us < SlotExports::kStallUs;
  }
  // The target's backlog in bytes.
  [[nodiscard]] uint64_t backlog(uint64_t now_us) const {
    const uint64_t unconfirmed = sent + queued - progress();
    if (!answers_probes || round_trip_us < kLongPathUs) return unconfirmed;
    const auto recent = std::partition_point(unanswered.begin(), unanswered.end(), [&](const Probe& probe) {
      return probe.sent_us + round_trip_us < now_us;
    });
    const uint64_t overdue = recent == unanswered.begin() ? 0 : std::prev(recent)->offset - applied;
    return std::min<uint64_t>(unconfirmed, overdue + client->out.bytes() + queued);
  }
};

SlotExports::SlotExports(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}
SlotExports::~SlotExports() = default;

SlotExports::Job* SlotExports::find(const Client* client) const {
  const auto at = std::ranges::find_if(jobs_, [&](const auto& job) { return job->client == client; });
  return at == jobs_.end() ? nullptr : at->get();
}

int SlotExports::begin(Client* client, const std::vector<int>& slots, std::string mark) {
  auto job = std::make_unique<Job>();
  job->id = client->id;
  job->client = client;
  job->mark = std::move(mark);
  const auto [first, last] = std::ranges::minmax(slots);
  const std::vector<Keyspace::SlotSize> sizes = core_.keyspace.slot_sizes(first, last);
  for (const int slot : slots) {
    job->slots.set(static_cast<size_t>(slot));
    job->any_slot = slot;
    job->keys += sizes[static_cast<size_t>(slot - first)].keys;
  }
  job->began_us = mono_us();
  job->snapshot = std::make_unique<ExportSnapshot>(&core_.keyspace.snapshot_memory());
  job->walk = core_.keyspace.start_walk(job->snapshot.get(),
                                        [&](int slot) { return job->slots.test(static_cast<size_t>(slot)); });
  if (job->walk == nullptr) return EAGAIN;
  for (const int slot : slots) {
    // Later changes of these definitions are forwarded like writes.
    if (const int db = core_.keyspace.whole_database_in(slot); db >= 0 && !core_.search->indexes(db).empty())
      job->emit_bytes(search::definition_commands(*core_.search, db));
  }
  slots_ |= job->slots;
  jobs_.push_back(std::move(job));
  parts_.admission.export_begun();
  return 0;
}

void SlotExports::send(Client* client, Slice bytes) {
  Job* const job = find(client);
  if (job == nullptr) {
    client->out.add_copy(bytes);
    client->output_added();
  } else {
    job->append(bytes);
    // Sends at once: the loop may not turn again soon, and writers may be waiting for this message's effect.
    if (job->walk == nullptr) job->send_queued();
  }
}

void SlotExports::applied(const Client* client, uint64_t offset, uint64_t now_us) {
  Job* const job = find(client);
  if (job == nullptr || offset > job->probe_offset || offset < job->applied) return;
  job->answers_probes = true;
  job->applied = offset;
  for (auto& probes = job->unanswered; !probes.empty() && probes.front().offset <= offset; probes.pop_front())
    job->round_trip_us = std::min(job->round_trip_us, now_us - probes.front().sent_us);
}

void SlotExports::await_low(Client* client, int64_t limit, uint64_t round_trip_us) {
  Job* const job = find(client);
  if (job == nullptr) return;
  job->awaiting_drain = true;
  job->reached_us = 0;
  job->limit = limit;
  job->round_trip_us = std::min(job->round_trip_us, round_trip_us);
  job->reset_baseline();
}

void SlotExports::close_gate(Client* client) {
  Job* const job = find(client);
  if (job == nullptr) return;
  job->closed = true;
  set_gate(*job, true);
}

bool SlotExports::any_handover() const {
  return std::ranges::any_of(jobs_, [](const auto& job) { return job->closed; });
}

bool SlotExports::hands_over(int slot) const {
  return gated(slot) && std::ranges::any_of(jobs_, [slot](const auto& job) {
           return job->closed && job->slots.test(static_cast<size_t>(slot));
         });
}

void SlotExports::forget(Client* client) {
  Job* const job = find(client);
  if (job == nullptr) return;
  if (!job->closed) return remove(job);
  job->client = nullptr;
  job->end_snapshot();
  job->queue.clear();
  job->queued = 0;
}

void SlotExports::end(uint64_t client) {
  const auto at = std::ranges::find_if(jobs_, [&](const auto& job) { return job->id == client; });
  if (at != jobs_.end()) remove(at->get());
}

void SlotExports::remove(Job* job) {
  set_gate(*job, false);
  std::erase_if(jobs_, [&](const auto& j) { return j.get() == job; });
  slots_.reset();
  for (const auto& j : jobs_) slots_ |= j->slots;
}

uint64_t SlotExports::remaining(const Client& client) const {
  const Job* const job = find(&client);
  if (job == nullptr) return client.out.bytes();
  return std::min<uint64_t>(client.out.bytes(), job->sent - job->snapshot_end) + job->queued;
}

uint64_t SlotExports::memory() const {
  uint64_t sum = 0;
  for (const auto& job : jobs_) sum += job->queued;
  return sum;
}

size_t SlotExports::output_memory() const {
  size_t sum = 0;
  for (const auto& job : jobs_) sum += job->client == nullptr ? 0 : job->client->out.block_memory();
  return sum;
}

void SlotExports::changed(int db, int slot, std::span<const Slice> argv) {
  if (slot < 0 || !slots_.test(static_cast<size_t>(slot))) return;
  for (const auto& job : jobs_) {
    if (job->client == nullptr || !job->slots.test(static_cast<size_t>(slot))) continue;
    // The walk knows of the keys that the command changed, but maybe not of those it only read.
    if (job->walk != nullptr) deliver_command_keys(core_, db, argv);
    std::string& bytes = job->piece();
    const size_t before = bytes.size();
    AofCommands out(&bytes);
    if (db != job->db) aof_write_select(out, db);
    job->db = db;
    out.begin(argv.size());
    for (const Slice& a : argv) out.arg(a);
    const size_t size = bytes.size() - before;
    job->queued += size;
    job->written += size;
    // Closes the gate now, so that it applies to the remaining requests of this turn.
    if (job->written >= job->write_limit && !job->gate) hold(*job, mono_us());
  }
}

void SlotExports::hold(Job& job, uint64_t now_us, uint64_t us) {
  job.hold_until_us = now_us + us;
  set_gate(job, true);
}

uint64_t SlotExports::ceiling() const {
  const auto replica = static_cast<size_t>(ClientClass::kReplica);
  const uint64_t hard = core_.settings.output_limits[replica].hard_bytes;
  constexpr uint64_t kHardLimitPercent = 75;  // the rest is for writes that are already admitted
  return hard == 0 ? kCeiling : std::min<uint64_t>(kCeiling, hard / 100 * kHardLimitPercent);
}

uint64_t SlotExports::room(const Job& job) const {
  const uint64_t max_bytes = ceiling();
  const uint64_t first = std::min(kMostQueued, max_bytes / 4);
  double done = 1;
  if (job.walk != nullptr && job.keys > 0)
    done = std::min(1.0, static_cast<double>(job.walk->delivered()) / static_cast<double>(job.keys));
  const uint64_t now = first + static_cast<uint64_t>(static_cast<double>(max_bytes - first) * done);
  return headroom(now, remaining(*job.client));
}

void SlotExports::set_gate(Job& job, bool closed) {
  if (job.gate == closed) return;
  job.gate = closed;
  gate_.reset();
  gates_ = 0;
  for (const auto& j : jobs_) {
    if (!j->gate) continue;
    gate_ |= j->slots;
    gates_++;
  }
  if (!closed) opened_ = true;
}

bool SlotExports::abort_snapshot(Job& job, int error) {
  job.failure = error == ENOMEM   ? "The source has no memory left for the snapshot"
                : error == ENOSPC ? "The source's disk has no room left for the snapshot"
                                  : "Cannot read the snapshot's spill file";
  core_.log(LogLevel::kWarning, "Slot export failed. %s: %s", job.failure, strerror(error));
  return false;
}

bool SlotExports::send_snapshot_block(Job& job) {
  Slice block;
  if (!job.snapshot->read(&block)) return abort_snapshot(job, errno);
  if (block.empty()) return true;
  job.snapshot_end = job.sent + block.size;
  job.emit_bytes(block);
  job.count(-static_cast<int64_t>(block.size));
  return true;
}

bool SlotExports::step_snapshot(Job& job, uint64_t until_us) {
  ExportSnapshot& snapshot = *job.snapshot;
  const bool delayed = mono_us() < job.walk_due_us;
  const bool change_is_next = !snapshot.inside_chunk() && job.change_is_next(delayed);
  if (change_is_next && job.piece_is_ready()) {
    job.count(static_cast<int64_t>(job.queue.front().size()));
    job.send_piece();
  } else if (snapshot.readable()) {
    return !snapshot.waiting() && send_snapshot_block(job);
  } else if (change_is_next) {
    job.walk->catch_up(until_us);
    return !job.walk->waiting();
  } else if (delayed) {
    return false;
  } else if (!job.exhausted) {
    job.exhausted = !job.walk->step(until_us);
    snapshot.flush();
    const uint64_t delay_us = job.walk->take_delay_us(core_.settings.rdb_key_save_delay_us);
    job.walk_due_us = delay_us == 0 ? 0 : mono_us() + delay_us;
    return !job.walk->waiting();
  } else {
    job.end_snapshot();
    // Sends a probe before `mark`, the end-of-snapshot message at which the target asks for the write pause.
    // So by the time of that request, we know whether the target answers probes.
    job.send_probe();
    job.emit_bytes(job.mark);
    core_.hooks->emit(ExportSnapshotDoneEvent{job.id});
  }
  return true;
}

bool SlotExports::step(Job& job, uint64_t until_us) {
  const Client& c = *job.client;
  if (c.flags.close_asap) return false;
  while (job.walk != nullptr) {
    if (job.walk->error() != 0) return abort_snapshot(job, job.walk->error());
    // If the output is full, the event loop calls this function again once the socket has taken some output.
    if (c.out.bytes() >= kMaxWaitingBytes || !step_snapshot(job, until_us)) return false;
    if (mono_us() >= until_us) return true;
  }
  job.send_queued();
  if (job.awaiting_drain && job.answers_probes && job.probe_offset == job.applied &&
      job.sent > job.sent_after_probe && job.queue.empty()) {
    job.send_probe();
  }
  return false;
}

void SlotExports::update_gate(Job& job, uint64_t now_us) {
  if (job.closed) return;
  const bool ending = job.awaiting_drain && job.walk == nullptr;
  const bool catching_up = ending && job.is_advancing(now_us);
  if (ending) {
    const uint64_t unsent = remaining(*job.client);
    const uint64_t backlog = job.backlog(now_us);
    const uint64_t limit = job.limit < 0 ? UINT64_MAX : static_cast<uint64_t>(job.limit);
    if (unsent <= limit && backlog <= std::max(limit, kCloseEnough)) {
      job.awaiting_drain = false;
      core_.hooks->emit(ExportDrainedEvent{job.client->id, static_cast<uint64_t>(unsent)});
      return;
    }
    if (catching_up && backlog <= kCloseEnough) {
      job.reset_baseline();
      if (!job.gate && now_us >= job.free_until_us) {
        job.closing = true;
        hold(job, now_us, job.close_us);
        job.close_us = std::min(job.close_us * 3 / 2, kLongestHoldUs);
      }
    }
  }
  if (job.closing) {
    if (now_us < job.hold_until_us) return;
    job.closing = false;
    job.free_until_us = now_us + kFreeUs;
    set_gate(job, false);
  }
  job.write_limit = catching_up
                        ? job.baseline_written + kCloseEnough / 2 +
                              (std::max(job.progress(), job.baseline_progress) - job.baseline_progress) / 2
                        : job.written + room(job);
  job.write_limit = std::max(job.write_limit, job.min_write_limit);
  if (!job.gate) {
    if (job.written >= job.write_limit) hold(job, now_us);
  } else if (job.write_limit >= job.written + kMinAllowance) {
    set_gate(job, false);
  } else if (now_us >= job.hold_until_us) {
    // Lets some writes through. The target may be busy with one large key, or stalled.
    const uint64_t free = headroom(ceiling(), remaining(*job.client));
    job.min_write_limit = job.written + std::max(kMinAllowance, free / kAllowanceDivisor);
    job.write_limit = job.min_write_limit;
    set_gate(job, false);
  }
}

bool SlotExports::run(uint64_t clients_us) {
  if (jobs_.empty()) return false;
  bool more = false;
  const uint64_t each = std::clamp(clients_us, kMinExportSliceUs, kMaxExportSliceUs) / jobs_.size();
  // Closing a client removes its job from jobs_, so failed clients are closed after the iteration.
  std::vector<std::pair<Client*, const char*>> failed;
  for (const auto& job : jobs_) {
    // Admission redirects a request before it tests the gate, so the writers need not wait for end().
    if (job->closed && !job->redirected && !core_.cluster.in_shard(job->any_slot)) {
      job->redirected = true;
      opened_ = true;
    }
    if (job->client == nullptr) continue;
    const uint64_t now = mono_us(), sent_before = job->sent;
    if (step(*job, now + each)) more = true;
    update_gate(*job, now);
    // Only the next turn sees that the socket has taken these bytes, and held writers cause no turn.
    if (job->closing && job->sent > sent_before) more = true;
    if (job->failure != nullptr) failed.emplace_back(job->client, job->failure);
  }
  for (const auto& [client, reason] : failed) {
    report_close_reason(core_, *client, reason);
    core_.hooks->close(*client);
  }
  return more;
}

uint64_t SlotExports::due_us() const {
  uint64_t due = 0;
  for (const auto& job : jobs_) {
    if (job->closed) continue;
    uint64_t at = 0;
    if (job->walk != nullptr && job->walk_due_us > 0) {
      at = job->walk_due_us;
    } else if (job->gate) {
      at = job->hold_until_us;
    } else if (job->awaiting_drain || job->queued > 0) {
      at = job->free_until_us;
    }
    if (at != 0 && (due == 0 || at < due)) due = at;
  }
  return due;
}

}  // namespace kvasir
