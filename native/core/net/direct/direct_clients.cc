#include "net/direct/direct_clients.h"

#include <utility>
#include <vector>

#include "base/check.h"
#include "base/system/clock.h"

namespace kvasir {

namespace {

using OutcomeKind = DirectClients::Outcome::Kind;

// How often a loop of synchronous requests does the work that otherwise follows a turn.
constexpr uint64_t kUpkeepEveryUs = 1000;
// How long the requests of a loop share one reading of the clocks, as those of a turn do.
constexpr uint64_t kClockLifeUs = 10;

// Whether the client's next request would not get exactly one reply. The application's side refuses the
// commands that lead here, but knows them only by their original names.
bool has_left_request_mode(const Connection& c) {
  const ClientFlags& f = c.flags;
  return f.used_transactions || f.pubsub || f.monitor || f.reply_off || f.reply_skip ||
         c.replica != nullptr || c.reply.resp != 2;
}

}  // namespace

std::shared_ptr<Pipe> DirectClients::open_pipe() {
  if (Connection* const c = piped()) reactor_.connections_.close(*c);
  pipe_ = std::make_shared<Pipe>();
  piped_ = reactor_.connections_.connect_in_process(std::make_unique<PipeTransport>(pipe_)).handle;
  is_pipe_stalled_ = false;
  return pipe_;
}

void DirectClients::on_piped_requests() {
  has_new_requests_ = true;
  reactor_.poller_->wake();
}

// The sockets are read first, so that a call sees what a client library of the same program has sent before.
void DirectClients::before_turn() {
  is_pipe_stalled_ = false;
  upkeep_due_us_ = 0;
  Connection* const c = std::exchange(has_new_requests_, false) ? piped() : nullptr;
  if (c == nullptr) return;
  const size_t own_clients = synchronous_ && synchronous_->alive() ? 2 : 1;
  if (engine_.core.clients.size() > own_clients) reactor_.poller_->poll();
  reactor_.events_.mark_unread(*c);
}

void DirectClients::close() {
  for (const std::optional<ConnectionHandle>& handle : {piped_, synchronous_}) {
    if (Connection* const c = handle ? handle->get() : nullptr) reactor_.connections_.close(*c);
  }
  synchronous_db_ = 0;
}

Connection& DirectClients::synchronous() {
  if (Connection* const c = synchronous_ ? synchronous_->get() : nullptr) return *c;
  Connection& c = reactor_.connections_.connect_in_process(nullptr);
  c.flags.no_blocking = true;
  if (synchronous_db_ != 0) c.db = c.chosen_db = synchronous_db_;
  synchronous_ = c.handle;
  return c;
}

DirectClients::Outcome DirectClients::run_request(const Request& request) {
  CHECK(!reactor_.turn_.running && engine_.core.execution == nullptr);
  reactor_.turn_.running = true;
  update_clock();
  if (upkeep_due_us_ == 0) upkeep_due_us_ = engine_.core.mono_us + kUpkeepEveryUs;
  if (engine_.admission.refresh_pauses()) reactor_.runner_.resume_postponed();
  if (Connection* const c = piped();
      c != nullptr && !is_pipe_stalled_ && (!pipe_->requests.empty() || c->suspended || !c->buffered.empty()))
      [[unlikely]] {
    run_piped_requests(*c);
  }
  if (reactor_.turn_.halted) return {OutcomeKind::kHalted};
  Connection& c = synchronous();
  running_ = &c;
  // Keeps the reply from the ReplyWriter.
  c.flush_queued = true;
  const Outcome outcome = execute(c, request);
  return outcome.kind == OutcomeKind::kReplied ? commit(c) : outcome;
}

DirectClients::Outcome DirectClients::execute(Connection& c, const Request& request) {
  Core& core = engine_.core;
  Pending p{request};
  engine_.dispatcher.prepare(&p, nullptr);
  if (p.command != nullptr) {
    if (p.command->has(Trait::kShutsDown)) return {OutcomeKind::kUnsupported};
    if (core.commits.enabled && !core.is_replica() && p.command->may_write())
      return {OutcomeKind::kUncommitted};
  }
  reactor_.stats_.count_input(c, request.wire_bytes);
  while (true) {
    const Delay delay = reactor_.runner_.run_unless_delayed(c, p);
    if (delay == Delay::kNone) return {OutcomeKind::kReplied};
    if (!work_off(delay, c)) return {OutcomeKind::kDelayed, delay};
  }
}

DirectClients::Outcome DirectClients::commit(Connection& c) {
  if (!reactor_.commit()) return {OutcomeKind::kClosed};
  if (engine_.held.awaits_journal(c)) [[unlikely]]
    engine_.journal.finish_writes();
  // In a cluster, this also closes a client whose write has outlasted the lease.
  if (reactor_.writer_.has_queued() || engine_.core.keyspace.clustered()) [[unlikely]] {
    c.out.settle();
    reactor_.send_replies();
  }
  if (c.closing) return {OutcomeKind::kClosed};
  if (has_left_request_mode(c)) [[unlikely]] {
    // RESET selects client-default-resp.
    const bool was_reset = c.last_command != nullptr && c.last_command->fullname == "reset";
    c.flags.close_after_reply = true;
    if (!was_reset) return {OutcomeKind::kUnsupported};
  }
  if (engine_.held.in_use() && engine_.held.sendable(c) < c.out.bytes()) [[unlikely]] {
    engine_.held.forget(c);
    return {OutcomeKind::kUncommitted};
  }
  return {OutcomeKind::kReplied, Delay::kNone, &c.out};
}

void DirectClients::end_request() {
  if (Connection* const c = std::exchange(running_, nullptr)) {
    const size_t bytes = c->out.bytes();
    c->net_out += bytes;
    engine_.core.counters.net_output += bytes;
    c->out.consume(bytes);
    c->flush_queued = false;
    synchronous_db_ = c->chosen_db;
    if (c->flags.close_after_reply) reactor_.connections_.close(*c);
  }
  if (engine_.core.mono_us >= upkeep_due_us_ && !reactor_.turn_.halted) [[unlikely]]
    run_upkeep();
  if (reactor_.writer_.has_queued()) [[unlikely]] {
    reactor_.deliver();
  } else {
    reactor_.replies_.reset();
  }
  reactor_.turn_.running = false;
  // A turn does what is left, such as resuming the clients that the request has unblocked.
  reactor_.poller_->wake();
}

// Runs the calls that the application has made before, as far as they go without waiting.
void DirectClients::run_piped_requests(Connection& c) {
  RequestReader& reader = reactor_.reader_;
  std::vector<QueuedRequest> others;
  reader.swap_queue(&others);
  std::erase_if(others, [&](const QueuedRequest& item) {
    const bool is_own = item.connection.get() == &c;
    if (is_own) reader.requeue(item);
    return is_own;
  });
  const RequestReader::Mark input = reader.mark();
  for (bool goes_on = true; goes_on && !c.closing;) {
    if (reader.has_requests()) {
      reactor_.runner_.run_queued_of(c, &others);
      reactor_.deliver();
    } else if (c.suspended) {
      goes_on = end_suspension(c);
    } else {
      c.parser.compact();
      reader.rewind(input);
      goes_on = reader.read_again(c);
    }
  }
  c.read_turn = reactor_.turn_.number - 1;
  is_pipe_stalled_ = c.suspended || !pipe_->requests.empty();
  for (const QueuedRequest& item : others) reader.requeue(item);
}

// Returns false if the client waits for time or for another process.
bool DirectClients::end_suspension(Connection& c) {
  if (c.blocked == Blocked::kSlices) {
    // If its command is still queued, that runs whole.
    c.flags.no_blocking = true;
    const bool has_ended = work_off(Delay::kSlices, c);
    c.flags.no_blocking = false;
    return has_ended;
  }
  if (c.blocked != Blocked::kPostponed || !work_off(c.delay.reason, c)) return false;
  reactor_.runner_.resume(c);
  return true;
}

// Does some of the server's own work that a request waits for. Returns false if it waits for something else.
bool DirectClients::work_off(Delay delay, Connection& c) {
  if (delay == Delay::kMemory) {
    engine_.background.between_synchronous_requests();
    engine_.core.update_clock();
    return true;
  }
  if (delay != Delay::kSlices && delay != Delay::kSearch) return false;
  if (KeyHolder* const holder = engine_.core.keyspace.hold().holder) holder->complete();
  const bool has_ended = engine_.sliced.complete_for(c);
  engine_.core.update_clock();
  return has_ended;
}

// A reading is not kept past its millisecond, so no command sees an earlier time than Date.now() has given.
void DirectClients::update_clock() {
  Core& core = engine_.core;
  const uint64_t now = ticks();
  if (core.mono_us == clock_us_ && now >= clock_ticks_ && ticks_to_us(now - clock_ticks_) < kClockLifeUs &&
      static_cast<uint64_t>(core.wall_us % 1000) < 1000 - 2 * kClockLifeUs) {
    core.last_ticks = now;
    return;
  }
  core.update_clock();
  clock_ticks_ = now;
  clock_us_ = core.mono_us;
}

void DirectClients::run_upkeep() {
  // A promise reaction can run between the poll and this server's turn. The requests that were read then
  // refer to input buffers, which must stay as they are.
  const bool may_move_input = !reactor_.reader_.has_read_requests();
  engine_.load.note_used();
  mem_note_work(engine_.core.mono_us);
  if (may_move_input) {
    reactor_.reader_.compact_parsers();
    reactor_.release_turn_memory();
  } else {
    mem_collect();
  }
  engine_.background.between_synchronous_requests();
  if (reactor_.cron_due()) reactor_.run_cron();
  reactor_.deliver();
  // No poll reports that a full socket has room again.
  reactor_.connections_.for_each([this](Connection& c) {
    if (c.writing && !c.closing) reactor_.writer_.on_writable(c);
  });
  upkeep_due_us_ = mono_us() + kUpkeepEveryUs;
}

}  // namespace kvasir
