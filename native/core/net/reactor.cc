#include "net/reactor.h"

#include <sys/prctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/clock.h"
#include "commands/auth.h"
#include "commands/client_info.h"
#include "net/listener.h"
#include "net/socket.h"

namespace kvasir {

namespace {

constexpr int kIovecs = 128;
// How soon a link that waits for a file to be written looks at it again.
constexpr uint64_t kSinkPauseUs = 2000;
// After this a TLS handshake counts as given up.
constexpr int64_t kHandshakeSeconds = 60;
constexpr unsigned long kTimerSlackNs = 1000;
constexpr int64_t kLongestWaitMs = 3600L * 1000;
// The poller counts in milliseconds, and may wake us about so much too early.
constexpr uint64_t kPollerErrorUs = 1000;
constexpr size_t kReplyBufferMin = 1024, kReplyBufferMax = 16 * 1024;

// What stands in the query buffer, for the log: all of it or its two ends, printable.
std::string query_sample(Slice rest) {
  constexpr size_t kShown = 128;
  std::string text(1, '\'');
  if (rest.size < kShown) {
    text.append(rest.data, rest.size);
  } else {
    text.append(rest.data, kShown / 2);
    text.append("' (... more ").append(std::to_string(rest.size - kShown)).append(" bytes ...) '");
    text.append(rest.end() - kShown / 2, kShown / 2);
  }
  text.push_back('\'');
  for (char& c : text) {
    if (c < ' ' || c > '~') c = '.';
  }
  return text;
}

// Empties the list but for one that stays in it.
template <class Do>
void for_all_but(const Connection* one, std::vector<Connection*>* list, const Do& act) {
  std::vector<Connection*> left;
  for (Connection* c : *list) {
    if (c == one) {
      left.push_back(c);
    } else {
      act(*c);
    }
  }
  list->swap(left);
}

}  // namespace

Reactor::Reactor(Engine* engine, Poller* poller) : engine_(engine), poller_(poller) {
  engine_->core.migrate_transport = &migrate_links_;
  // Made by the first message that needs it, it would add to used_memory at a time when eviction makes room,
  // and telling of evicted keys would have more of them go.
  replies_.shared();
  // As a rule the kernel may have a wait take 50 us longer than asked for.
  prctl(PR_SET_TIMERSLACK, kTimerSlackNs);
}

Reactor::~Reactor() { shutdown(); }

void Reactor::halt() {
  halted_ = true;
  reads_at_once_ = false;
  close_listeners();
}

void Reactor::drop_connections() {
  halt();
  for (auto& [id, c] : connections_) close(*c);
}

void Reactor::shutdown() {
  close_listeners();
  links_.clear();
  for (auto& [id, c] : connections_) {
    if (!c->closing) flush(*c);
    close(*c);
  }
  touched_.clear();
  unread_.clear();
  free_closed();
}

void Reactor::protocol_error(Connection& c) {
  Core& core = engine_->core;
  c.reply.error(parse_error_reply(c.parser.error(), c.parser.got()));
  engine_->count_errors(c, nullptr);
  const LogLevel level = c.flags.primary ? LogLevel::kWarning : LogLevel::kVerbose;
  if (!core.logs(level)) {
    // Nothing to format.
  } else if (core.settings.hide_user_data_from_log) {
    core.log(level, "Protocol error (%s) from client: %s. Query buffer: *redacted*",
             parse_error_log(c.parser.error()), client_info(core, c, true).c_str());
  } else {
    core.log(level, "Protocol error (%s) from client: %s. Query buffer: %s",
             parse_error_log(c.parser.error()), client_info(core, c, false).c_str(),
             query_sample(c.parser.pending()).c_str());
  }
  c.flags.protocol_error = true;
  if (c.flags.primary) {
    if (c.parser.error() == ParseError::kReplicatedInline) {
      core.log(
          LogLevel::kWarning,
          "WARNING: Receiving inline protocol from primary, primary stream corruption? Closing the primary "
          "connection and discarding the cached primary.");
    }
    return close(c);
  }
  c.flags.close_after_reply = true;
  queue_flush(c);
}

// ------------------------------------------------------------------ execute

void Reactor::turn() {
  Core& core = engine_->core;
  in_turn_ = true;
  engine_->update_clock();
  receive_together();
  read_remembered();
  if (!links_.empty()) run_links();
  replies_.reference_from = static_cast<size_t>(core.settings.min_string_size_avoid_copy_reply);
  turn_began_us_ = core.mono_us;
  const uint64_t commands_before = core.counters.commands_processed;
  if (engine_->pause_loosened()) resume_postponed();
  if (core.migration != nullptr && !halted_) {
    if (migrate_links_.run()) poller_->wake();
    if (engine_->finish_migration()) resume_postponed();
  }
  engine_->end_overdue_waits();
  if (engine_->has_answers()) engine_->run_answered();
  // Executing may add items (the rest of a connection that authenticated), and so may the end of a wait for
  // replicas.
  bool replies_may_leave;
  do {
    while (!items_.empty()) {
      running_.swap(items_);
      run_items();
      running_.clear();
    }
    replies_may_leave = conclude();
  } while (replies_may_leave && !items_.empty());
  if (replies_may_leave) {
    if (!cron_due() && leave_with_wait()) {
      turn_number_++;
      count_turn(commands_before);
      wake_for_deadlines();
      gather_us_ = gathering_.wait_us();
      return;
    }
    send_together();
    finish_replies();
  }
  clean_up();
  const bool more = engine_->between_turns();
  // What background work has to tell clients leaves at once. Kept for the next turn, the invalidations of
  // keys that were evicted would count as used memory there, and more keys would be evicted to make up for
  // them.
  if (engine_->wants_turn() || !flushing_.empty()) {
    deliver();
    free_closed();
  }
  if (more || !unread_.empty()) poller_->wake();
  turn_number_++;
  in_turn_ = false;
  count_turn(commands_before);
  if (engine_->pause_loosened()) resume_postponed();
  if (cron_due()) run_cron();
  wake_for_deadlines();
  // Background work makes a loop busy as well, and is not the better for a wait.
  gather_us_ = more || !unread_.empty() || !engine_->at_rest() ? 0 : gathering_.wait_us();
  if (gather_us_ > 0 && streams_ == 0) poller_->sleep_before_wait(std::exchange(gather_us_, 0));
}

// Behind the replies of a turn.
void Reactor::clean_up() {
  for (Connection* c : compacting_) c->parser.compact();
  compacting_.clear();
  limit_client_memory();
  free_closed();
  args_.reset();
  input_.reset();
  return_buffers(0);
  engine_->core.retired.release();
  mem_collect();
}

// Before a batch of prefetch-batch-max-size runs, the entries of the next and the buckets of the one behind
// it are sent for; a client's SELECT in between costs a useless prefetch, nothing else. Many are sent for in
// a row because a prefetch whose page is not in the TLB holds up everything else, but not another one.
void Reactor::run_items() {
  const auto most = static_cast<size_t>(std::max<int64_t>(1, engine_->core.settings.prefetch_batch_max_size));
  const bool prefetching = most > 1 && running_.size() > 1;
  const size_t batch = prefetching ? most : running_.size();
  if (prefetching) {
    prefetch_buckets(0, 2 * batch);
    prefetch_entries(0, batch);
  }
  for (size_t i = 0; i < running_.size(); i += batch) {
    const size_t end = std::min(i + batch, running_.size());
    if (prefetching) {
      prefetch_buckets(end + batch, end + 2 * batch);
      prefetch_entries(end, end + batch);
      for (size_t j = i; j < end; j++) {
        engine_->prefetch_value(&running_[j].pending, running_[j].connection->db);
      }
      engine_->run_prefetch();
    }
    for (size_t j = i; j < end; j++) {
      running_at_ = j;
      run(running_[j]);
      if (replies_.crowded()) deliver();
    }
  }
}

void Reactor::run(Item& item) {
  Connection& c = *item.connection;
  if (item.state == Item::State::kRequest) [[likely]] {
    execute(c, item.pending);
  } else if (item.state == Item::State::kSaved) {
    run_saved(c, item.pending);
  } else if (item.state == Item::State::kProtocolError && !c.closing && !c.flags.close_after_reply) {
    protocol_error(c);
  }
}

void Reactor::turn_within() {
  // Files are loaded between turns, and may hold programs.
  const bool between = !std::exchange(in_turn_, true);
  const auto* busy = dynamic_cast<const Connection*>(engine_->core.pushes.current());
  const Engine::Aside aside(engine_);
  const ReplyArena::Mark replies = replies_.mark(), shared = replies_.shared().mark();
  std::vector<Item> others;
  // Those that came with this turn, too, wait for an answer.
  for (size_t i = running_at_ + 1; i < running_.size(); i++) {
    Item& item = running_[i];
    if (item.connection == busy || item.connection->obeyed() || item.state == Item::State::kDone) continue;
    others.push_back(item);
    item.state = Item::State::kDone;
  }
  const auto run_others = [&] {
    for (Item& item : others) run(item);
    others.clear();
  };
  run_others();
  const InputArena::Mark input = input_.mark();
  const ArgArena::Mark args = args_.mark();
  const size_t lent = lent_.size();
  turn_number_++;
  // The arguments of the command that goes on must stay where they are.
  if (busy != nullptr) const_cast<Connection*>(busy)->read_turn = turn_number_;
  // What it sends meanwhile has to wait in its socket, which has a limit.
  if (busy != nullptr && busy->streamed) watch(*const_cast<Connection*>(busy));
  std::vector<Item> before;
  before.swap(items_);
  poller_->poll();
  if (streams_ > 0) wait_ring(0);
  read_remembered();
  while (!items_.empty()) {
    others.swap(items_);
    run_others();
  }
  items_.swap(before);
  // In order: what was executed before that command may have to be on disk first.
  if (!engine_->aof.active() || persist()) {
    for_all_but(busy, &flushing_, [this](Connection& c) { send(c); });
    replies_.rewind(replies);
    replies_.shared().rewind(shared);
  }
  for_all_but(busy, &compacting_, [](Connection& c) { c.parser.compact(); });
  args_.rewind(args);
  input_.rewind(input);
  return_buffers(lent);
  if (!between) return;
  in_turn_ = false;
  poller_->wake();
}

void Reactor::prefetch_buckets(size_t from, size_t end) {
  end = std::min(end, running_.size());
  for (; from < end; from++) {
    engine_->prefetch_bucket(running_[from].pending, running_[from].connection->db);
  }
}

void Reactor::prefetch_entries(size_t from, size_t end) {
  end = std::min(end, running_.size());
  if (from >= end) return;
  Counters& n = engine_->core.counters;
  n.prefetch_batches++;
  uint64_t entries = 0;
  for (; from < end; from++) {
    const Pending& p = running_[from].pending;
    entries += p.hash != 0 ? 1 : 0;
    engine_->prefetch_entry(p, running_[from].connection->db);
  }
  n.prefetch_entries += entries;
}

// The persist and reply phases for the commands that have run: no output refers to the turn's memory
// afterwards.
void Reactor::deliver() {
  if (!conclude()) return;
  send_together();
  finish_replies();
}

// False: no reply may leave.
bool Reactor::conclude() {
  Core& core = engine_->core;
  engine_->commands_done();
  if (engine_->aof.active() && !persist()) return false;
  // With what has been acknowledged, and synced, in this turn.
  if (!core.replication.waiting().empty()) engine_->serve_waiting_for_replicas();
  if (!core.replication.replicas().empty()) feed_replicas();
  return true;
}

// What is left to be done for those whose replies have left, or tried to.
void Reactor::finish_replies() {
  for (size_t i = 0; i < flushing_.size(); i++) send(*flushing_[i]);
  flushing_.clear();
  replies_.reset();
}

void Reactor::send(Connection& c) {
  c.flush_queued = false;
  if (c.closing) return;
  if (!c.writing) flush(c);
  if (c.closing) return;
  if (c.flags.close_after_reply && c.reading) {
    // Nothing that comes after the command that ends the connection is of interest.
    c.reading = false;
    watch(c);
  }
  c.out.settle();
  engine_->enforce_output_limit(c);
}

// False: nothing may leave any more, and nobody is left to whom it could.
bool Reactor::persist() {
  Core& core = engine_->core;
  const uint64_t before = mono_us();
  const bool safe = engine_->persist();
  core.counters.eventloop_persist_us += mono_us() - before;
  if (safe) return true;
  drop_connections();
  for (auto& [id, c] : connections_) c->out.clear();
  flushing_.clear();
  core.hooks->control("aof-failed", "");
  return false;
}

void Reactor::touch(Connection& c) {
  if (c.touched) return;
  c.touched = true;
  touched_.push_back(&c);
}

void Reactor::limit_client_memory() {
  const bool follow = engine_->follows_client_memory();
  for (Connection* c : touched_) {
    c->touched = false;
    if (follow && !c->closing) engine_->core.client_memory.update(*c);
  }
  touched_.clear();
  if (follow) engine_->evict_clients();
}

// Has the loop turn when a pause ends, a blocked client's time is over, loading or a save goes on, or for the
// cron.
void Reactor::wake_for_deadlines() {
  int64_t next = engine_->core.pauses.next_end_ms();
  const bool link_waits =
      std::any_of(links_.begin(), links_.end(), [](const auto& l) { return l->waits_for_sink(); });
  const uint64_t link_due = link_waits ? mono_us() + kSinkPauseUs : 0;
  for (const uint64_t due : {engine_->loading.due_us(), engine_->saves.due_us(), engine_->exports.due_us(),
                             link_due, migrate_links_.due_us()}) {
    if (due == 0) continue;
    const int64_t at = static_cast<int64_t>(due / 1000) + 1;
    if (next == 0 || at < next) next = at;
  }
  for (const int64_t wait :
       {engine_->core.waiting.next_deadline_ms(), engine_->core.replication.next_deadline_ms()}) {
    if (wait != kNoDeadline && (next == 0 || wait < next)) next = wait;
  }
  // Nearly always the cron is all there is, and the poller knows of it, unless that is what it has just woken
  // us for.
  const bool soon = engine_->core.mono_us + 2 * kPollerErrorUs >= next_cron_us_;
  if (next == 0 && (cron_hz_ == 0 || (cron_wakes_ && !soon))) return;
  int64_t ms = next == 0 ? kLongestWaitMs : std::clamp<int64_t>(next - mono_ms(), 1, kLongestWaitMs);
  cron_wakes_ = false;
  if (cron_hz_ > 0) {
    const uint64_t now = mono_us();
    const auto cron_ms = static_cast<int64_t>((next_cron_us_ - std::min(next_cron_us_, now) + 999) / 1000);
    cron_wakes_ = cron_ms <= ms;
    ms = std::min(ms, cron_ms);
  }
  poller_->wake_after(static_cast<uint64_t>(ms));
}

void Reactor::note_read(Connection& c) {
  engine_->core.counters.total_reads++;
  gathering_.read(&c.gathering_window);
}

void Reactor::count_turn(uint64_t commands_before) {
  Counters& n = engine_->core.counters;
  const uint64_t began = busy_since_us_ != 0 ? busy_since_us_ : turn_began_us_;
  const uint64_t now = mono_us();
  if (gathering_.turn_ended(now)) gathering_.judge(now, thread_cpu_us());
  const uint64_t us = now - began + cron_us_;
  // V8's own tasks, as the steps of its collector, turn the loop as well. They aren't the server's cycles.
  const bool executed = n.commands_processed > commands_before;
  if (busy_since_us_ != 0 || cron_us_ != 0 || executed) n.eventloop_cycles++;
  n.eventloop_us += us;
  n.eventloop_max_us = std::max(n.eventloop_max_us, us);
  if (busy_since_us_ != 0) n.active_us += us;
  // CONFIG RESETSTAT may have run.
  if (executed) {
    mem_note_work(now);
    n.eventloop_cmd_max = std::max(n.eventloop_cmd_max, n.commands_processed - commands_before);
  }
  busy_since_us_ = 0;
  cron_us_ = 0;
}

// False: the connection is at its end, and the request is dropped.
bool Reactor::may_execute(Connection& c, Pending& p) {
  touch(c);
  // The clock at the time of reading was that of an earlier turn.
  c.last_interaction_s = engine_->core.mono_s;
  if (!halted_ && !c.closing && !c.flags.close_after_reply) return true;
  p.request.release_buffers();
  return false;
}

void Reactor::execute(Connection& c, Pending& p) {
  if (c.turn_requests > 0) c.turn_requests--;
  if (!may_execute(c, p)) return;
  if (c.blocked != Blocked::kNo) {
    postpone(c, p);
    return;
  }
  switch (engine_->execute(c, p)) {
    case Executed::kPostponed:
      postpone(c, p);
      return;
    case Executed::kBlocked:
      wait(c, p);
      return;
    case Executed::kDone:
      executed(c, p);
      return;
  }
}

// What follows a command that ran.
void Reactor::executed(Connection& c, Pending& p) {
  p.request.release_buffers();
  c.flags.reply_skip = c.flags.reply_skip_next;
  c.flags.reply_skip_next = false;
  if (c.flags.replica && !c.flags.monitor && !c.out.empty()) [[unlikely]]
    refuse_replica(c);
  if (!c.out.empty() || c.flags.close_after_reply) queue_flush(c);
  engine_->client_changed(c);
  // A pipeline must not pile up replies beyond the limit before the turn's end.
  if ((c.out.bytes() > kReplyBufferMax || engine_->core.settings.enforce_reply_list) &&
      engine_->enforce_output_limit(c)) {
    return;
  }
  if (c.has_rest) {
    c.has_rest = false;
    parse_rest(c);
  }
}

void Reactor::pause_reading(Connection& c) {
  engine_->core.blocked_clients++;
  c.reading = false;
  watch(c);
}

void Reactor::postpone(Connection& c, Pending& p) {
  if (c.saved.empty()) {
    postponed_.push_back(&c);
    pause_reading(c);
  }
  c.saved.emplace_back(p.request);
}

// The client waits for a key or a task; its request is the first of those saved.
void Reactor::wait(Connection& c, Pending& p) {
  if (c.reading) pause_reading(c);
  c.saved.emplace_front(p.request);
  if (c.waits == nullptr) return;
  for (const auto& [i, value] : c.waits->new_args) c.saved.front().set_arg(i, value);
}

Pending Reactor::take_saved(Connection& c) {
  Pending p;
  // Running it may save it again, so it does not stay where it is.
  SavedRequest saved = std::move(c.saved.front());
  c.saved.pop_front();
  p.request = saved.restore(&args_);
  engine_->prepare(&p, nullptr);
  return p;
}

void Reactor::run_saved(Connection& c, Pending& p) {
  if (may_execute(c, p)) {
    switch (engine_->execute(c, p)) {
      case Executed::kBlocked:
        wait(c, p);
        return;
      case Executed::kPostponed:
        c.saved.emplace_front(p.request);
        postponed_.push_back(&c);
        return;
      case Executed::kDone:
        executed(c, p);
    }
  }
  go_on(c);
}

void Reactor::rerun(Connection& c) {
  Pending p = take_saved(c);
  run_saved(c, p);
}

void Reactor::unblocked(Connection& c) {
  c.saved.pop_front();
  queue_flush(c);
  go_on(c);
}

// Takes up what was saved, one request after the other: of many that wait for a gate (SlotExports) few get
// through before it closes again. Then reads again.
void Reactor::go_on(Connection& c) {
  c.blocked = Blocked::kNo;
  if (!c.saved.empty() && !c.closing) {
    Item& item = items_.emplace_back(&c);
    item.state = Item::State::kSaved;
    item.pending = take_saved(c);
  } else {
    engine_->core.blocked_clients--;
    if (c.closing) return;
    c.reading = true;
    watch(c);
    // The socket reports what it has; nobody reports what has been read already.
    if (!c.ahead.empty() || c.socket.transport() != nullptr) remember_unread(c);
  }
  if (!in_turn_ && (!items_.empty() || !unread_.empty())) poller_->wake();
}

void Reactor::resume_postponed() {
  std::vector<Connection*> list;
  list.swap(postponed_);
  // MIGRATEs go last, in their order: the first one would postpone the other requests again.
  const auto migrates = std::stable_partition(list.begin(), list.end(), [](const Connection* c) {
    return c->last_command == nullptr || c->last_command->key_rule != KeyRule::kMigrate;
  });
  // Where only a few writes get through at a time (SlotExports), they are not always those of the same
  // client.
  if (migrates != list.begin()) std::rotate(list.begin(), list.begin() + 1, migrates);
  for (Connection* c : list) go_on(*c);
}

// ------------------------------------------------------------------ reply

void Reactor::queue_flush(Connection& c) {
  if (c.flush_queued || c.closing) return;
  c.flush_queued = true;
  touch(c);
  flushing_.push_back(&c);
  if (!in_turn_) poller_->wake();
}

void Reactor::output_added(Connection& c) {
  queue_flush(c);
  engine_->client_changed(c);
}

void Reactor::writable(Connection& c) {
  touch(c);
  if (!flush(c)) return;
  c.out.settle();
}

// Gets what sendmsg() returned for what is in the connection's output; false: the socket takes no more now.
bool Reactor::sent(Connection& c, ssize_t n) {
  Core& core = engine_->core;
  const size_t had = c.out.bytes();
  if (had > c.output_peak) c.output_peak = std::min(had, c.reply_buffer);
  core.counters.total_writes++;
  if (n < 0) {
    if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) return false;
    core.log(LogLevel::kVerbose, "Error writing to client: %s", c.socket.error().c_str());
    close(c);
    return false;
  }
  // Who sends us its data is alive if we hear of it: our ACKs may fill the socket's buffer for long.
  if (!c.flags.slot_import && c.client_class() != ClientClass::kPrimary) c.last_interaction_s = core.mono_s;
  c.net_out += static_cast<uint64_t>(n);
  Counters& count = core.counters;
  (c.flags.replica       ? count.net_repl_output
   : c.flags.slot_export ? count.net_slot_export
                         : count.net_output) += static_cast<uint64_t>(n);
  c.out.consume(static_cast<size_t>(n));
  return true;
}

// Sends what the socket takes. False: the connection is being closed.
bool Reactor::flush(Connection& c) {
  Core& core = engine_->core;
  const size_t had = c.out.bytes();
  while (!c.out.empty()) {
    iovec iov[kIovecs];
    if (!sent(c, c.socket.send(iov, c.out.peek(iov, kIovecs)))) break;
  }
  if (c.closing) return false;
  bool more = !c.out.empty();
  if (!more && c.socket.unsent()) [[unlikely]]
    more = c.socket.send(nullptr, 0) < 0;
  if (c.replica != nullptr) [[unlikely]] {
    if (dataset_ != nullptr) dataset_->relieved();
    c.replica->stuck_since_s = !more ? 0 : c.out.bytes() < had ? core.mono_s : c.replica->stuck_since_s;
    if (!more && !send_to_replica(c, &more)) return false;
    more |= c.socket.unsent();
    // It may have been cut short with room left in the socket, of which nobody would tell again.
    if (more && c.writing) watch(c);
  }
  if (more != c.writing) {
    c.writing = more;
    watch(c);
  }
  if (!more) {
    if (c.replica == nullptr || c.replica->behind() == 0) c.soft_limit_since_s = 0;
    if (c.flags.close_after_reply) {
      close(c);
      return false;
    }
  }
  return true;
}

// ------------------------------------------------------------------ closing

void Reactor::close(Connection& c) {
  c.flags.close_asap = true;
  if (c.closing) return;
  c.closing = true;
  // For everybody else it is gone at once.
  engine_->core.clients.erase(c.id);
  engine_->core.client_memory.forget(c);
  if (c.waiting()) engine_->core.blocked_clients--;
  engine_->forget(c);
  end_stream(c);
  if (c.handle != nullptr) {
    poller_->remove(c.handle);
    c.handle = nullptr;
  }
  if (dataset_ != nullptr) dataset_->remove(c.id);
  closing_.push_back(&c);
  if (!in_turn_) poller_->wake();
}

void Reactor::free_closed() {
  for (Connection* c : closing_) {
    if (!c->saved.empty()) {
      const auto at = std::find(postponed_.begin(), postponed_.end(), c);
      if (at != postponed_.end()) {
        postponed_.erase(at);
        engine_->core.blocked_clients--;
      }
    }
    if (c->unread) unread_.erase(std::remove(unread_.begin(), unread_.end(), c), unread_.end());
    c->out.clear();
    connections_.erase(c->id);
  }
  closing_.clear();
}

// ------------------------------------------------------------------ background

void Reactor::cron(int64_t hz) {
  cron_hz_ = hz;
  next_cron_us_ = mono_us();
  run_cron();
  wake_for_deadlines();
}

bool Reactor::cron_due() const {
  return cron_hz_ > 0 && engine_->core.mono_us + kPollerErrorUs >= next_cron_us_;
}

void Reactor::run_cron() {
  Core& core = engine_->core;
  const uint64_t began = mono_us();
  const uint64_t period = 1000000 / static_cast<uint64_t>(cron_hz_);
  next_cron_us_ += period;
  if (next_cron_us_ <= began) next_cron_us_ = began + period;
  cron_wakes_ = false;
  for (const auto& listener : listeners_) listener->resume();
  if (core.debug.cron_paused) return;
  engine_->cron(cron_hz_);
  engine_->load.cron(core.counters, cron_hz_);
  core.client_peaks.advance(core.mono_s);
  if (engine_->pause_loosened()) resume_postponed();
  // Every client is looked at about once a second.
  size_t n = std::max<size_t>(5, core.clients.size() / static_cast<size_t>(cron_hz_));
  n = std::min(n, core.clients.size());
  auto it = core.clients.upper_bound(cron_cursor_);
  for (; n > 0 && !core.clients.empty(); n--) {
    if (it == core.clients.end()) it = core.clients.begin();
    auto& c = static_cast<Connection&>(*it->second);
    cron_cursor_ = it->first;
    ++it;
    if (c.closing) continue;
    if (c.shaking && core.mono_s - c.last_interaction_s > kHandshakeSeconds) {
      core.log(LogLevel::kVerbose, "Closing client that did not finish its TLS handshake");
      close(c);
      continue;
    }
    if (core.settings.timeout_s > 0 && c.blocked == Blocked::kNo &&
        c.client_class() == ClientClass::kNormal && !c.flags.monitor &&
        core.mono_s - c.last_interaction_s > core.settings.timeout_s) {
      core.log(LogLevel::kVerbose, "Closing idle client");
      close(c);
      continue;
    }
    touch(c);
    c.parser.trim(core.mono_s - c.last_interaction_s > 2);
    if (c.turn_bytes < c.read_room / 4) c.read_room = std::max(Connection::kReadRoom, c.read_room / 2);
    core.client_peaks.note(c.query_size() + c.query_free() + c.argv_memory(), c.limited_output());
    // The size a fixed reply buffer would have: halves for a client whose replies are small, doubles when
    // full.
    const size_t half = c.reply_buffer / 2;
    if (!core.debug.reply_buffer_resizing) {
      // As it is.
    } else if (half >= kReplyBufferMin && c.output_peak < half) {
      c.reply_buffer = std::max(kReplyBufferMin, c.output_peak + 1);
      core.counters.reply_buffer_shrinks++;
    } else if (c.reply_buffer * 2 < kReplyBufferMax * 2 && c.output_peak == c.reply_buffer) {
      c.reply_buffer = std::min(kReplyBufferMax, c.reply_buffer * 2);
      core.counters.reply_buffer_expands++;
    }
    const int64_t reset_ms = core.settings.reply_peak_reset_ms;
    if (reset_ms >= 0 && core.mono_ms - c.output_peak_reset_ms >= reset_ms) {
      c.output_peak = std::min(c.out.bytes(), c.reply_buffer);
      c.output_peak_reset_ms = core.mono_ms;
    }
    engine_->enforce_output_limit(c);
  }
  mem_upkeep(began);
  if (core.mono_s != trimmed_s_) {
    trimmed_s_ = core.mono_s;
    input_.trim();
    migrate_links_.close_idle();
    if (ring_.is_open()) ring_.trim();
  }
  if (core.tracking.clients() > 0) core.tracking.limit_keys();
  // The cron may have begun what goes on between turns.
  if (!engine_->at_rest()) poller_->wake();
  // What expired meanwhile is written, and what was written synced.
  if (engine_->aof.active()) persist();
  const uint64_t us = mono_us() - began;
  core.counters.eventloop_cron_us += us;
  cron_us_ += us;
}

}  // namespace kvasir
