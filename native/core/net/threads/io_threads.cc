#include "net/threads/io_threads.h"

#include <algorithm>
#include <system_error>

#include "keyspace/string_prefetch.h"

namespace kvasir {

namespace {

// Turns with traffic before a connection is lent. Lending and recalling cost four system calls, too much for
// a client that soon blocks or leaves.
constexpr uint8_t kTurnsBeforeLending = 8;
// The most output that may stay queued while the I/O thread sends the previous batch. Above this, send()
// returns false, because queued output counts against the output buffer limits.
constexpr size_t kMaxWaitingOutput = 512 * 1024;
constexpr ptrdiff_t kReportLookahead = 2;

void lend_parser(Connection& c) {
  c.lent_parser_sizes = c.parser_sizes();
  c.parser_lent = true;
  c.channel->thread->queue_read(c.channel.get());
}

// Requires a detached channel.
bool has_uncollected_input(const Connection& c) { return c.parser_lent && c.channel->input().bytes > 0; }

void drop_channel(Connection& c) {
  c.parser_lent = false;
  // Clears the hint for command lookup. RequestParser::parse_alike() compares with the last request that the
  // I/O thread parsed, which may be of another command than last_parsed.
  c.last_parsed = nullptr;
  c.channel->connection = nullptr;
  c.channel.reset();
}

// Whether the last read left input that IoChannel::look_ahead() can parse.
bool input_waits(const Connection& c) {
  return !c.over_tls() && (c.channel != nullptr ? c.channel->last_read_filled : c.unread);
}

void prefetch_input(const IoReport& report) {
  if (report.kind != IoReport::Kind::kInput || report.channel->connection == nullptr) return;
  const std::vector<Pending>& requests = report.channel->input().requests;
  prefetch_range(requests.data(), requests.size() * sizeof(Pending));
}

void publish(std::atomic<int64_t>* setting, int64_t value) {
  if (setting->load(std::memory_order_relaxed) != value) setting->store(value);
}

}  // namespace

IoThreads::IoThreads(Core* core, const HeldReplies* held, Poller* poller, SocketEvents* events)
    : core_(*core), held_(*held), poller_(poller), events_(*events) {
  settings_.commands = &core_.table;
  settings_.clustered = core_.keyspace.clustered();
}

IoThreads::~IoThreads() {
  if (mailbox_handle_ != nullptr) poller_->remove(mailbox_handle_);
}

void IoThreads::apply_settings() {
  const auto wanted = static_cast<size_t>(core_.settings.io_threads);
  if (wanted == configured_) return;
  if (configured_ != 0) {
    core_.log(LogLevel::kNotice, "Changing number of IO threads from %zu to %zu.", configured_, wanted);
  }
  configured_ = wanted;
  recall_all();
  threads_.clear();
  try {
    if (wanted > 1) start(wanted - 1);
  } catch (const std::system_error& error) {
    core_.log(LogLevel::kWarning, "Can't create IO thread %zu, continuing with fewer threads: %s", size(),
              error.what());
  }
}

void IoThreads::start(size_t count) {
  if (mailbox_handle_ == nullptr) {
    mailbox_ = std::make_unique<Mailbox<IoReport>>();
    mailbox_handle_ = poller_->add(mailbox_->fd(), this, true);
    if (mailbox_handle_ == nullptr) throw std::system_error(errno, std::generic_category());
  }
  for (size_t i = 0; i < count; i++) {
    if (i == counters_.size()) counters_.emplace_back();
    threads_.push_back(std::make_unique<IoThread>(i + 1, &settings_, mailbox_.get(), &counters_[i]));
  }
}

void IoThreads::cron() {
  uint64_t busy_us = core_.counters.active_us;
  for (const IoThreadCounters& counters : counters_) busy_us += counters.active_us.load();
  load_.sample(core_.mono_us, busy_us);
  arenas_.trim();
}

bool IoThreads::may_lend(const Connection& c) const {
  const ClientFlags& flags = c.flags;
  // An unauthenticated client is not lent, because its parser limits can change from one request to the next.
  const bool authenticated = flags.authenticated || !core_.settings.auth_required;
  const bool replicates = c.replica != nullptr || c.is_replication_source() || flags.slot_export;
  return authenticated && !replicates && !c.suspended && !c.end.is_half_closed() && !c.in_ended_connections &&
         !c.writing && !c.closing && !c.handshaking && !c.awaits_header && !c.has_unparsed &&
         c.buffered_bytes == 0 && !flags.close_after_reply && !flags.debugs_scripts && !c.has_backlog &&
         !c.in_process && !held_.throttles(c);
}

void IoThreads::place(Connection& c) {
  const auto requests = static_cast<uint16_t>(c.commands - c.placed_commands);
  c.placed_commands = static_cast<uint16_t>(c.commands);
  load_.count_turn(&c.load_stamp, requests, input_waits(c));
  // The count rises while the connection would gain from a thread, and falls while it would not.
  if (!active() || !may_lend(c)) {
    c.lendable_turns = 0;
  } else if (core_.settings.io_threads_always_active) {
    c.lendable_turns = kTurnsBeforeLending;
  } else if (lends_all() || requests >= kDeepPipeline) {
    if (c.lendable_turns < kTurnsBeforeLending) c.lendable_turns++;
  } else if (requests > 0 && c.lendable_turns > 0) {
    c.lendable_turns--;
  }
  if (c.lendable_turns == 0) recall(c);
  if (c.lendable_turns == kTurnsBeforeLending && c.channel == nullptr) lend(c);
}

void IoThreads::lend(Connection& c) {
  IoThread* const thread = std::ranges::min_element(threads_, {}, &IoThread::channels)->get();
  auto channel = std::make_shared<IoChannel>(&c, thread);
  if (!thread->add(channel.get(), c.socket.fd())) {
    c.lendable_turns = 0;
    return;
  }
  poller_->watch(c.poll_handle, false, false);
  c.channel = std::move(channel);
  c.socket_lent = true;
  lend_parser(c);
}

// Returns the output that the thread has not sent.
Output& IoThreads::detach(Connection& c) {
  Output& unsent = c.channel->detach();
  c.channel->thread->remove(c.channel, c.socket.fd());
  c.socket_lent = false;
  c.lendable_turns = 0;
  // send() has already counted the unsent bytes, so subtract them. CONFIG RESETSTAT may have lowered the
  // total since.
  c.net_out -= unsent.bytes();
  core_.counters.net_output -= std::min<uint64_t>(unsent.bytes(), core_.counters.net_output);
  return unsent;
}

void IoThreads::take_back(Connection& c) {
  Output& unsent = detach(c);
  if (!unsent.empty()) {
    unsent.settle();
    unsent.splice(c.out);
    c.out.splice(unsent);
  }
  if (!has_uncollected_input(c)) drop_channel(c);
  c.writing = c.socket.unsent();
  events_.watch(c);
  if (!c.out.empty()) c.output_added();
  if (c.may_have_buffered_input()) {
    events_.mark_unread(c);
    poller_->wake();
  }
}

void IoThreads::recall_all() {
  if (std::ranges::none_of(threads_, [](const auto& thread) { return thread->channels() > 0; })) return;
  for (const auto& [id, client] : core_.clients) recall(static_cast<Connection&>(*client));
}

void IoThreads::forget(Connection& c) {
  if (c.channel == nullptr) return;
  if (c.socket_lent) detach(c).clear();
  if (has_uncollected_input(c)) {
    for (const Pending& pending : c.channel->input().requests) pending.request.release_buffers();
  }
  drop_channel(c);
}

bool IoThreads::take_reports() {
  DCHECK(reports_.empty());
  if (mailbox_ != nullptr) mailbox_->take(&reports_);
  return !reports_.empty();
}

void IoThreads::collect(const std::function<bool(Connection&)>& admit,
                        const std::function<void(Connection&, const IoChannel::Input&)>& receive) {
  for (const IoReport& report : reports_) report.channel->prefetch_state();
  for (IoReport& report : reports_) {
    if (&reports_.back() - &report >= kReportLookahead) prefetch_input((&report)[kReportLookahead]);
    Connection* const c = report.channel->connection;
    if (c == nullptr) continue;
    if (report.kind == IoReport::Kind::kSent) {
      c->output_added();
    } else if (report.kind == IoReport::Kind::kStalled) {
      recall(*c);
    } else if (admit(*c)) {
      receive(*c, take_input(*c, std::move(report.channel)));
    } else {
      report.channel->is_input_deferred = true;
    }
  }
  reports_.clear();
}

const IoChannel::Input& IoThreads::take_input(Connection& c, std::shared_ptr<IoChannel> channel) {
  const IoChannel::Input& input = collected_.emplace_back(std::move(channel))->input();
  core_.counters.threaded_reads++;
  c.parser_lent = c.channel->is_input_deferred = false;
  c.channel->last_read_filled = input.filled;
  if (!c.socket_lent) {
    drop_channel(c);
    events_.mark_unread(c);
  }
  return input;
}

const IoChannel::Input* IoThreads::take_deferred_input(Connection& c) {
  return c.channel != nullptr && c.channel->is_input_deferred ? &take_input(c, c.channel) : nullptr;
}

const IoChannel::Input* IoThreads::recall_with_input(Connection& c) {
  recall(c);
  return c.channel == nullptr ? nullptr : &take_input(c, c.channel);
}

void IoThreads::resume_reading() {
  for (const std::shared_ptr<IoChannel>& channel : collected_) {
    Connection* const c = channel->connection;
    if (c == nullptr) continue;
    if (may_lend(*c)) {
      channel->input().bytes = 0;
      lend_parser(*c);
    } else {
      take_back(*c);
    }
  }
  collected_.clear();
}

bool IoThreads::send(Connection& c) {
  if (!c.socket_lent || !may_lend(c)) return false;
  const size_t bytes = c.out.bytes();
  if (bytes == 0) return true;
  if (!c.channel->stage(&c.out, &arenas_)) return bytes <= kMaxWaitingOutput;
  c.channel->thread->queue_send(c.channel.get());
  c.last_interaction_s = core_.mono_s;
  c.soft_limit_since_s = 0;
  c.net_out += bytes;
  core_.counters.net_output += bytes;
  core_.counters.total_writes++;
  core_.counters.threaded_writes++;
  return true;
}

void IoThreads::submit() {
  if (threads_.empty()) return;
  publish(&settings_.max_bulk, core_.settings.proto_max_bulk_len);
  publish(&settings_.query_buffer_limit, core_.settings.client_query_buffer_limit);
  publish(&settings_.busy_poll_us, core_.settings.busy_poll_us);
  for (const std::unique_ptr<IoThread>& thread : threads_) thread->submit();
}

}  // namespace kvasir
