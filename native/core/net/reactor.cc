#include "net/reactor.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/system/clock.h"
#include "engine/cluster/key_migration.h"
#include "engine/tier/tier.h"
#include "net/tier/cold_reads.h"
#include "state/events.h"

namespace kvasir {

namespace {

constexpr int64_t kLongestWaitMs = 3600L * 1000;
// The poller counts in milliseconds, so it may wake this much too early.
constexpr uint64_t kPollerErrorUs = 1000;
constexpr uint64_t kSleepUs = 1'000'000;
// Long enough for the rates in INFO to fall to zero, and for idle clients' buffers to be trimmed.
constexpr uint64_t kSleepAfterUs = 4'000'000;
// Replication sends a PING or an acknowledgement now and then. So many commands for each link are no
// activity.
constexpr uint64_t kIdleCommandsPerLink = 2;
// A higher `hz` asks for precise timing, and each cron of a sleeping server visits all clients.
constexpr int64_t kMaxSleepingHz = 10;
constexpr size_t kMaxSleepingClients = 1000;

// The size from which a reply refers to a string instead of copying it; 0: never.
int64_t zero_copy_threshold(const Settings& s) {
  if (s.min_io_threads_avoid_copy_reply != 0 && s.io_threads >= s.min_io_threads_avoid_copy_reply) return 1;
  return s.io_threads > 1 ? s.min_string_size_avoid_copy_reply_threaded : s.min_string_size_avoid_copy_reply;
}

// Whether keys or fields may expire, or a table is being resized.
bool needs_upkeep(Keyspace& keyspace) {
  for (int i = 0; i < keyspace.databases(); i++) {
    const Database& db = keyspace.db(i);
    if (db.all_expires() > 0 || !db.hash_deadlines().empty()) return true;
    if (db.table_usage().rehashing > 0) return true;
  }
  return false;
}

}  // namespace

Reactor::Reactor(Engine* engine, Poller* poller) : engine_(engine), poller_(poller) {
  engine_->core.migrate_transport = &migrate_links_;
  engine_->sliced.has_dependent_write = [this](const Call& call) {
    return runner_.has_dependent_write(call);
  };
  engine_->waits.dismiss = [this](Client& c) { dismissals_.dismiss(static_cast<Connection&>(c)); };
  engine_->held.close_abandoned = [this](Client& c) { dismissals_.close(static_cast<Connection&>(c)); };
  // Allocates the shared arena now. If an eviction message were the first to use it, the allocation would
  // raise used_memory and evict more keys.
  replies_.shared();
}

Reactor::~Reactor() { shutdown(); }

void Reactor::start_cold_reads() {
  cold_reads_ = std::make_unique<ColdReads>(&engine_->core, poller_, &runner_, engine_->tier->is_forced());
  runner_.cold_reads = cold_reads_.get();
}

void Reactor::halt() {
  turn_.halted = true;
  engine_->propagator.seal();
  listeners_.close();
}

void Reactor::drop_connections() {
  halt();
  engine_->propagator.abandon();
  router_.drop_sockets();
  connections_.for_each([this](Connection& c) { connections_.close(c); });
  dismissals_.drop();
}

void Reactor::shutdown() {
  listeners_.close();
  links_.close_all();
  router_.drop_sockets();
  connections_.for_each([this](Connection& c) {
    c.output_backlog = 0;  // no further turn would send the rest
    if (!c.closing) writer_.flush(c);
    connections_.close(c);
  });
  dismissals_.run();
  dismissals_.drop();
  connections_.free_closed();
}

void Reactor::on_ready(Connection& c, Readiness ready) {
  if (c.awaits_header && !router_.take_header(c, ready.ended)) [[unlikely]]
    return;
  // If the connection has ended, the write is tried too: after a TCP reset it fails, which closes the
  // connection.
  if ((ready.writable || ready.ended) && c.writing) writer_.on_writable(c);
  if (ready.readable && !c.closing) reader_.on_readable(c, ready.ended);
}

void Reactor::on_output(Connection& c) {
  writer_.queue_flush(c);
  engine_->client_limits.client_changed(c);
}

void Reactor::on_close(Connection& c) {
  io_threads_.forget(c);
  if (DatasetPipe* pipe = replica_feed_.dataset_pipe()) pipe->remove(c.id);
}

void Reactor::turn() {
  turn_.running = true;
  engine_->core.update_clock();
  const uint64_t began_us = engine_->core.mono_us;
  io_threads_.apply_settings();
  // A thread may have read a request after the loop's last poll. The connections that ended before it was
  // sent must be known, because their writes go first.
  if (io_threads_.take_reports()) poller_->poll();
  collect_handshakes();
  reader_.receive();
  if (!turn_.halted) links_.run();
  replies_.reference_from = static_cast<size_t>(zero_copy_threshold(engine_->core.settings));
  // Updates the memory peak, because the reads may have allocated large arguments.
  engine_->load.note_used();
  stats_.begin_execution();
  resume_waiting_clients();
  if (connections_.ended().first() != nullptr && !turn_.halted) [[unlikely]]
    ended_drain_.run([this] { runner_.run_queued(replies_, [this] { deliver(); }); });
  if (engine_->core.replication.primary != nullptr) [[unlikely]]
    catch_up_with_primary();
  if (engine_->aof.active() && engine_->aof.policy() == FsyncPolicy::kAlways) [[unlikely]]
    fill_fsync_group(began_us);
  // A commit may end a WAIT, which queues that client's next request.
  bool committed;
  do {
    runner_.run_queued(replies_, [this] { deliver(); });
    committed = commit();
  } while (committed && reader_.has_requests());
  reader_.compact_parsers();
  io_threads_.resume_reading();
  if (committed) send_replies();
  if (dismissals_.has_work()) [[unlikely]]
    dismissals_.run();
  if (router_.has_work()) [[unlikely]]
    run_router(began_us);
  finish_turn();
}

void Reactor::collect_handshakes() {
  if (!connections_.handshakes().has_steps()) [[likely]]
    return;
  connections_.collect_handshakes();
  if (connections_.handshakes().has_room()) listeners_.resume_backlogged();
}

void Reactor::resume_waiting_clients() {
  if (turn_.halted) return;
  if (cold_reads_ != nullptr) cold_reads_->resume(connections_.touched());
  if (engine_->admission.refresh_pauses()) runner_.resume_postponed();
  if (engine_->core.migration != nullptr) {
    if (migrate_links_.run()) poller_->wake();
    if (finish_migration(engine_->core, engine_->exports, engine_->stream, engine_->propagator,
                         engine_->waits))
      runner_.resume_postponed();
  }
  engine_->waits.end_overdue();
  if (engine_->waits.has_answers()) engine_->waits.run_answered();
}

// Runs the queued requests, then goes on reading and executing the primary's commands for its share of the
// turn.
void Reactor::catch_up_with_primary() {
  const uint64_t began_us = engine_->core.mono_us;
  const auto run_queued = [this] { runner_.run_queued(replies_, [this] { deliver(); }); };
  run_queued();
  auto* const primary = static_cast<Connection*>(engine_->core.replication.primary);
  if (primary == nullptr) return primary_share_.caught_up();
  if (primary->blocked == Blocked::kPostponed && engine_->core.keyspace.hold().holder != nullptr)
    return primary_share_.postponed(began_us);
  if (!primary->unread) return primary_share_.caught_up();
  const uint64_t until_us = primary_share_.deadline_us(began_us, mono_us());
  const RequestReader::Mark input = reader_.mark();
  do {
    reader_.compact_parsers();
    reader_.rewind(input);
    if (!reader_.read_again(*primary)) return primary_share_.caught_up();
    run_queued();
  } while (mono_us() < until_us);
  primary_share_.note_lag(mono_us());
}

// Runs the queued requests and, if they need an fsync, those that arrive meanwhile.
void Reactor::fill_fsync_group(uint64_t turn_began_us) {
  constexpr int kMaxPasses = 8;
  // A late request passes the input of other connections. After a longer time, that may be a write which
  // its client has given up.
  constexpr uint64_t kMaxLateUs = 2000;
  for (int pass = 0; pass < kMaxPasses && reader_.has_requests(); pass++) {
    runner_.run_queued(replies_, [this] { deliver(); });
    if (engine_->aof.waiting() == 0) return;
    if (mono_us() > turn_began_us + kMaxLateUs) break;
    fsync_group_.read_late_clients(reader_);
    // Updates the clock, or a late request could see a key that had expired before it was sent.
    engine_->core.update_clock();
    engine_->load.note_used();
  }
  if (engine_->aof.waiting() > 0) fsync_group_.remember(connections_);
}

// Hands the executed writes to the AOF or the journal, and to the replicas. Returns false if no reply may be
// sent.
bool Reactor::commit() {
  Core& core = engine_->core;
  end_batch();
  engine_->commands_done();
  if (engine_->disk.active() && !persist()) return false;
  if (core.commits.enabled) [[unlikely]]
    engine_->committer.run();
  // WAIT and WAITAOF are answered here, so that this turn's ACKs and fsync count.
  if (!core.replication.waiting().empty()) engine_->waits.serve_waiting_for_replicas();
  if (!core.replication.replicas().empty()) replica_feed_.queue_flushes();
  return true;
}

void Reactor::end_batch() {
  if (!reports_batch_end_) [[likely]]
    return;
  reports_batch_end_ = false;
  engine_->core.hooks->emit(BatchEndedEvent{});
}

// If the AOF cannot be made durable, drops all connections and returns false.
bool Reactor::persist() {
  Core& core = engine_->core;
  const uint64_t before = mono_us();
  engine_->journal.flush(before / 1000);
  const bool safe =
      forces_aof_writes_ ? engine_->aof.flush(core.mono_us / 1000, true) : engine_->propagator.persist();
  core.counters.eventloop_persist_us += mono_us() - before;
  if (safe) return true;
  drop_connections();
  writer_.discard_output();
  core.hooks->emit(AofFailedEvent{});
  return false;
}

void Reactor::deliver() {
  if (commit()) send_replies();
}

void Reactor::send_replies() {
  io_threads_.begin_replies(&replies_);
  writer_.send_queued();
  io_threads_.end_replies();
  replies_.reset();
}

// Relays run after the replies, which include a replica's acknowledgement, and get about as much time as the
// rest of the turn took. However many bytes they have to move, they delay the next acknowledgement only so
// long.
void Reactor::run_router(uint64_t turn_began_us) {
  constexpr uint64_t kMinShareUs = 250, kMaxShareUs = 5000;
  const uint64_t now_us = mono_us();
  router_.run(now_us + std::clamp(now_us - turn_began_us, kMinShareUs, kMaxShareUs));
}

void Reactor::release_turn_memory() {
  connections_.limit_client_memory();
  connections_.free_closed();
  if (kCheckedBuild && cron_due()) connections_.verify();
  reader_.reset();
  engine_->core.retired.release();
  mem_collect();
}

// Runs a slice of background work and schedules the next turn.
void Reactor::finish_turn() {
  if (io_threads_.size() > 1 && !turn_.halted) {
    // Recalling a connection may call touch(). That is safe during this loop: the connection is already in
    // the list, so the list does not change.
    for (const ConnectionHandle handle : connections_.touched()) {
      if (Connection* const c = handle.get()) io_threads_.place(*c);
    }
  }
  release_turn_memory();
  const bool more = !turn_.halted && engine_->background.between_turns();
  // Output of background work is sent now. If it waited for the next turn, the invalidation messages for
  // evicted keys would count as used memory and cause more evictions.
  if (engine_->wants_turn() || writer_.has_queued()) deliver();
  if (!engine_->held.over_limit()) events_.resume_throttled();
  // With durable-replication, a replica that holds back a reply must ask its primary for the commit offset.
  // This sends the request.
  if (engine_->core.commits.enabled && engine_->committer.has_unrequested_wait()) deliver();
  if (more || events_.has_unread() || reader_.has_requests() || reader_.has_waiting_input() ||
      connections_.has_closed())
    poller_->wake();
  turn_.number++;
  turn_.running = false;
  // While I/O threads have all busy sockets, polling would only take CPU time from them.
  const bool poll = stats_.active() && !io_threads_.lends_all();
  poller_->allow_busy_poll(poll ? static_cast<uint32_t>(engine_->core.settings.busy_poll_us) : 0);
  stats_.end_turn();
  if (ended_drain_.wants_turn() && !turn_.halted) poller_->wake();
  if (engine_->admission.refresh_pauses()) runner_.resume_postponed();
  if (cron_due()) run_cron();
  wake_for_deadlines();
  io_threads_.submit();
}

void Reactor::serve_while_busy() {
  // This can be called outside a turn: files are loaded between turns, and may contain long scripts.
  const bool between_turns = !std::exchange(turn_.running, true);
  Execution* const execution = engine_->core.execution;
  auto* busy = execution == nullptr ? nullptr : dynamic_cast<Connection*>(&execution->client);
  const SuspendedExecution suspended(&engine_->core);
  const ReplyArena::Mark replies = replies_.mark(), shared = replies_.shared().mark();
  io_threads_.recall_all();
  runner_.run_remaining_except(busy);
  const RequestReader::Mark input = reader_.mark();
  turn_.number++;
  // Marks `busy` as already read in this turn, because a read would move the running command's arguments.
  if (busy != nullptr) busy->read_turn = turn_.number;
  std::vector<QueuedRequest> queued_earlier;
  reader_.swap_queue(&queued_earlier);
  io_threads_.take_reports();
  poller_->poll();
  collect_handshakes();
  reader_.receive();
  runner_.run_queued_while_busy();
  reader_.swap_queue(&queued_earlier);
  end_batch();
  // Writes from earlier in the turn must go to the disk and the replicas now, because their replies are sent
  // too.
  if (!engine_->disk.active() || persist()) {
    replica_feed_.queue_flushes();
    writer_.send_queued(busy);
    // The arena is rewound below, so the busy client's unsent output must move out of it. Only a monitor gets
    // output while its own script runs.
    if (busy != nullptr && busy->flags.monitor) busy->out.settle();
    replies_.rewind(replies);
    replies_.shared().rewind(shared);
  }
  // A long command leaves the relays only these short visits, so they get their longest share.
  if (router_.has_work()) run_router(0);
  reader_.compact_parsers(busy);
  reader_.rewind(input);
  if (connections_.release_closed_while_busy(busy)) listeners_.resume();
  if (!between_turns) return;
  turn_.running = false;
  poller_->wake();
}

// Sets the poller's timer to the earliest deadline: a pause, a blocked client, background work or the cron.
void Reactor::wake_for_deadlines() {
  int64_t next = engine_->core.pauses.next_end_ms();
  for (const uint64_t due :
       {engine_->loading.due_us(), engine_->saves.due_us(), engine_->exports.due_us(), links_.due_us(),
        migrate_links_.due_us(), engine_->defrag.due_us(), engine_->throttle.due_us(),
        engine_->committer.due_us(), engine_->background.due_us(), router_.due_us(), dismissals_.due_us()}) {
    if (due == 0) continue;
    const int64_t at = static_cast<int64_t>(due / 1000) + 1;
    if (next == 0 || at < next) next = at;
  }
  const Core& core = engine_->core;
  for (const int64_t wait : {core.waiting.next_deadline_ms(), core.replication.next_deadline_ms()}) {
    if (wait == kNoDeadline || core.clock.stopped()) continue;
    const int64_t at = core.mono_ms + std::clamp<int64_t>(wait - core.elapsed_ms(), 0, kLongestWaitMs);
    if (next == 0 || at < next) next = at;
  }
  if (asleep_ && engine_->core.counters.commands_processed != seen_commands_ && !is_still_idle()) {
    asleep_ = false;
    cron_timer_set_ = false;
  }
  const uint64_t cron_us = next_cron_us_ + (asleep_ ? kSleepUs : 0);
  // Usually the cron is the only deadline and its timer is still set, unless it has just fired.
  const bool soon = engine_->core.mono_us + 2 * kPollerErrorUs >= cron_us;
  if (next == 0 && (cron_hz_ == 0 || (cron_timer_set_ && !soon))) return;
  int64_t ms = next == 0 ? kLongestWaitMs : std::clamp<int64_t>(next - mono_ms(), 1, kLongestWaitMs);
  cron_timer_set_ = false;
  if (cron_hz_ > 0) {
    const uint64_t now = mono_us();
    const auto cron_ms = static_cast<int64_t>((cron_us - std::min(cron_us, now) + 999) / 1000);
    cron_timer_set_ = cron_ms <= ms;
    ms = std::min(ms, cron_ms);
  }
  poller_->wake_after(static_cast<uint64_t>(ms));
}

void Reactor::cron(int64_t hz) {
  cron_hz_ = hz;
  // The cron moves input buffers and expires keys, so it must wait until the requests that have been read
  // have run.
  if (turn_.running || reader_.has_requests()) {
    next_cron_us_ = engine_->core.mono_us;
    poller_->wake();
    return;
  }
  next_cron_us_ = mono_us();
  run_cron();
  wake_for_deadlines();
}

bool Reactor::cron_due() const {
  return cron_hz_ > 0 && engine_->core.mono_us + kPollerErrorUs >= next_cron_us_;
}

// Whether nothing but replication's heartbeats has arrived since the last cron.
bool Reactor::is_still_idle() const {
  const Core& core = engine_->core;
  const uint64_t links = core.replication.replicas().size() + (core.replication.primary != nullptr ? 1 : 0);
  return core.counters.commands_processed - seen_commands_ <= kIdleCommandsPerLink * links &&
         core.keyspace.dirty() == seen_changes_;
}

bool Reactor::has_periodic_work() const {
  const AofWriter& aof = engine_->aof;
  return cron_hz_ > kMaxSleepingHz || engine_->core.clients.size() > kMaxSleepingClients ||
         !engine_->background.is_idle() || needs_upkeep(engine_->core.keyspace) ||
         (aof.active() && (aof.waiting() > 0 || aof.pending_syncs() > 0)) || engine_->journal.has_work();
}

void Reactor::update_sleep(uint64_t now_us) {
  if (!is_still_idle() || has_periodic_work()) active_us_ = now_us;
  seen_commands_ = engine_->core.counters.commands_processed;
  seen_changes_ = engine_->core.keyspace.dirty();
  asleep_ = now_us - active_us_ > kSleepAfterUs;
}

void Reactor::run_cron() {
  Core& core = engine_->core;
  const uint64_t began = mono_us();
  const uint64_t period = 1000000 / static_cast<uint64_t>(cron_hz_);
  next_cron_us_ += period;
  if (next_cron_us_ <= began) next_cron_us_ = began + period;
  cron_timer_set_ = false;
  listeners_.resume();
  update_sleep(began);
  if (core.debug.cron_paused || turn_.halted) return;
  engine_->background.cron(cron_hz_);
  engine_->load.cron(core.counters, cron_hz_);
  core.client_peaks.advance(core.mono_s);
  if (engine_->admission.refresh_pauses()) runner_.resume_postponed();
  // Only between synchronous requests can others have been read. Their input must stay where it is.
  const bool may_move_input = !reader_.has_read_requests();
  if (may_move_input) {
    io_threads_.cron();
    client_cron_.run(asleep_ ? 1 : cron_hz_);
  }
  if (core.commits.enabled) {
    engine_->committer.cron();
    if (core.commits.announcement_requested) poller_->wake();
  }
  mem_upkeep(began);
  if (core.mono_s != trimmed_s_ && may_move_input) {
    trimmed_s_ = core.mono_s;
    reader_.trim();
    migrate_links_.close_idle();
  }
  if (core.tracking.clients() > 0) core.tracking.limit_keys();
  // The cron may have started background work.
  if (!engine_->background.is_idle()) poller_->wake();
  // Writes the deletions of expired keys and runs a due fsync.
  if (engine_->disk.active()) persist();
  stats_.count_cron(mono_us() - began);
}

}  // namespace kvasir
