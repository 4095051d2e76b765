#include "net/turn/request_runner.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "keyspace/string_prefetch.h"
#include "net/tier/cold_reads.h"
#include "state/clients/client_info.h"

namespace kvasir {

namespace {

// prefetch_bytes() runs this many requests ahead. Prefetching a whole batch would cause more cache misses
// than a CPU can overlap.
constexpr ptrdiff_t kBytesLookahead = 4;
constexpr size_t kReplyLookaheadBytes = 1536;
// Up to these sizes of a SET and of a GET's reply, prefetch_entries() covers about the whole entry.
constexpr size_t kShortRequestBytes = EntryTraits::kPrefetchedBytes + 20;
constexpr size_t kShortReplyBytes = EntryTraits::kPrefetchedBytes - 16;
constexpr size_t kBatchWithoutPrefetch = 16;
// Requests whose prefetches are issued in a row. A TLB miss stalls other instructions but not other
// prefetches, so a group shares that wait. Much larger groups exceed the misses that a CPU can overlap.
constexpr size_t kPrefetchGroup = 4;

// A printable excerpt of the query buffer for the log: all of it, or its two ends.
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

// CLIENT REPLY SKIP mutes one request.
void advance_reply_skip(Connection& c) {
  if (c.flags.reply_skip || c.flags.reply_skip_next) [[unlikely]] {
    c.flags.reply_skip = c.flags.reply_skip_next;
    c.flags.reply_skip_next = false;
  }
}

// Whether test(command, arguments) holds for a command that the request runs. Inside MULTI a command is only
// queued, and EXEC runs them all.
template <class Test>
bool runs_any(const Connection& c, const Pending& p, const Test& test) {
  if (p.command == nullptr) return false;
  if (c.transaction == nullptr) return test(*p.command, p.args());
  return p.command->has(Trait::kRunsTransaction) &&
         std::ranges::any_of(c.transaction->queue, [&](const auto& queued) {
           return test(*queued.command, queued.request.args());
         });
}

bool request_consumes_data(const Connection& c, const Pending& p) {
  return runs_any(c, p, [](const Command& command, auto) { return consumes_data(command); });
}

// Why a half-closed client's request is refused, or nullptr.
const char* find_refusal(const Connection& c, const Pending& p) {
  if (c.refused_keys != nullptr && c.refused_keys->refuses_all() && p.command != nullptr)
    return "too many replies are held";
  if (request_consumes_data(c, p)) return "it takes data";
  const auto is_affected = [&](const Command& command, auto argv) {
    return c.refused_keys->affects(command, argv);
  };
  return c.refused_keys != nullptr && runs_any(c, p, is_affected) ? "it may depend on a refused command"
                                                                  : nullptr;
}

RefusedKeys& refused_keys_of(Connection& c) {
  if (c.refused_keys == nullptr) c.refused_keys = std::make_unique<RefusedKeys>();
  return *c.refused_keys;
}

void remember_refused_keys(Connection& c, const Pending& p) {
  RefusedKeys& refused = refused_keys_of(c);
  if (refused.refuses_all()) return;
  runs_any(c, p, [&](const Command& command, auto argv) {
    refused.add(command, argv);
    return false;
  });
}

}  // namespace

void RequestRunner::run_queued(const ReplyArena& replies, const std::function<void()>& deliver) {
  // Executing may queue more requests, such as those that followed an AUTH.
  while (reader_.has_requests()) {
    reader_.swap_queue(&running_);
    // Only for the prefetches, which would otherwise look in the wrong slot.
    if (parts_.core.keyspace.has_whole_slots()) [[unlikely]] {
      for (QueuedRequest& item : running_) parts_.dispatcher.locate(&item.pending, item.db);
    }
    if (cold_reads != nullptr) [[unlikely]]
      cold_reads->prepare(running_);
    run_batches(replies, deliver);
    running_.clear();
  }
}

// While a batch runs, the entries of the next batch and the buckets of the one after it are prefetched. A
// SELECT in between only wastes a prefetch.
void RequestRunner::run_batches(const ReplyArena& replies, const std::function<void()>& deliver) {
  const auto max_batch =
      static_cast<size_t>(std::max<int64_t>(1, parts_.core.settings.prefetch_batch_max_size));
  const bool prefetching = max_batch > 1 && running_.size() > 1;
  const size_t batch = prefetching ? max_batch : kBatchWithoutPrefetch;
  const std::span<QueuedRequest> all(running_);
  const auto part = [all](size_t from, size_t count) {
    return from < all.size() ? all.subspan(from, std::min(count, all.size() - from)) : all.last(0);
  };
  if (prefetching) {
    prefetch_buckets(part(0, 2 * batch));
    prefetch_entries(part(0, batch));
  }
  DispatchBatch decisions;
  const auto deliver_replies = [&] {
    deliver();
    decisions.reset();
  };
  for (size_t i = 0; i < all.size(); i += batch) {
    const size_t end = std::min(i + batch, all.size());
    const bool with_bytes = prefetching && (prefetch_values(part(i, batch)) || had_long_replies_);
    const auto replies_before = reinterpret_cast<uintptr_t>(replies.position());
    for (size_t j = i; j < end; j += kPrefetchGroup) {
      const size_t group = std::min(kPrefetchGroup, end - j);
      if (prefetching && j + batch < all.size()) {
        if (j + 2 * batch < all.size()) prefetch_buckets(part(j + 2 * batch, group));
        prefetch_entries(part(j + batch, group));
      }
      for (QueuedRequest& item : all.subspan(j, group)) {
        if (with_bytes && &all.back() - &item >= kBytesLookahead)
          prefetch_bytes((&item)[kBytesLookahead], replies);
        running_item_ = &item;
        run(item, &decisions);
        if (replies.crowded()) [[unlikely]]
          deliver_replies();
      }
    }
    // A change of the arena's chunk gives an arbitrary difference, and at worst a useless prefetch.
    had_long_replies_ =
        reinterpret_cast<uintptr_t>(replies.position()) - replies_before > (end - i) * kShortReplyBytes;
    if (replica_feed_.flush_due()) deliver_replies();
  }
}

void RequestRunner::prefetch_buckets(std::span<const QueuedRequest> items) {
  for (const QueuedRequest& item : items) {
    parts_.prefetch.bucket(item.pending, item.db);
    if (item.from_io_thread)
      prefetch_range(item.pending.request.argv, item.pending.request.argc * sizeof(Slice));
  }
}

void RequestRunner::prefetch_entries(std::span<const QueuedRequest> items) {
  uint64_t entries = items.size();
  for (const QueuedRequest& item : items) {
    if (item.pending.hash == 0) [[unlikely]]
      entries--;
    parts_.prefetch.entry(item.pending, item.db);
  }
  parts_.core.counters.prefetch_entries += entries;
}

// Returns whether the size or origin of a request calls for prefetch_bytes().
bool RequestRunner::prefetch_values(std::span<QueuedRequest> items) {
  parts_.core.counters.prefetch_batches++;
  bool needs_bytes = false;
  for (QueuedRequest& item : items) {
    parts_.prefetch.add_value(&item.pending, item.db);
    if (item.from_io_thread || item.pending.request.wire_bytes > kShortRequestBytes) [[unlikely]]
      needs_bytes = true;
  }
  parts_.prefetch.run_values();
  return needs_bytes;
}

// Prefetches the arguments, and the part of a string value that prefetch_entries() does not cover.
void RequestRunner::prefetch_bytes(const QueuedRequest& item, const ReplyArena& replies) {
  const Pending& p = item.pending;
  if (item.from_io_thread) {
    prefetch_range(p.request.argv[0].data, p.request.wire_bytes);
    prefetch_reply_room(replies);
  }
  if (p.hash == 0) return;
  const Entry* entry = parts_.core.keyspace.db(item.db).guess(KeyRef({}, p.hash, p.slot));
  if (entry == nullptr) return;
  // A string that has been cold has a buffer, even if it is short.
  cold_reads == nullptr ? prefetch_string(*entry) : prefetch_string(*entry, Entry::kMaxEmbedded);
}

// An I/O thread was the last to read a leased arena, so each store to a new line would wait for that core.
void RequestRunner::prefetch_reply_room(const ReplyArena& replies) {
  const auto position = reinterpret_cast<uintptr_t>(replies.position());
  uintptr_t line =
      prefetched_room_ - position > kReplyLookaheadBytes + kCacheLineBytes ? position : prefetched_room_;
  for (; line < position + kReplyLookaheadBytes; line += kCacheLineBytes)
    prefetch_for_write(reinterpret_cast<const void*>(line));
  prefetched_room_ = line;
}

void RequestRunner::run_remaining_except(const Connection* busy) {
  std::vector<QueuedRequest> others;
  const auto take = [&](QueuedRequest& item) {
    const Connection* const c = item.connection.get();
    if (c == nullptr || c == busy || c->is_replication_source() || c->flags.slot_export ||
        c->read_was_delayed || item.state == QueuedRequest::State::kDone) {
      return;
    }
    others.push_back(item);
    item.state = QueuedRequest::State::kDone;
    // Cleared, because the request's arguments will have been freed when the interrupted batch resumes and
    // prefetches them.
    item.pending = {};
    item.from_io_thread = false;
  };
  for (QueuedRequest& item : running_) {
    if (&item > running_item_) take(item);
  }
  std::ranges::for_each(set_aside_, take);
  for (QueuedRequest& item : others) run_alone(item);
}

bool RequestRunner::has_dependent_write(const Call& call) const {
  if (inseparable_ == &call.client) return true;
  RequestKeys used;
  used.add(call.command, call.argv);
  for (const QueuedRequest& item : running_) {
    const Command* const command = item.pending.command;
    if (&item <= running_item_ || item.connection.get() != &call.client || command == nullptr) continue;
    if (used.follow(*command, item.pending.args())) return true;
  }
  return false;
}

void RequestRunner::run_queued_while_busy() {
  while (reader_.has_requests()) {
    std::vector<QueuedRequest> items;
    reader_.swap_queue(&items);
    for (QueuedRequest& item : items) run_alone(item);
  }
}

void RequestRunner::run_queued_of(const Connection& c, std::vector<QueuedRequest>* others) {
  while (reader_.has_requests()) {
    std::vector<QueuedRequest> items;
    reader_.swap_queue(&items);
    for (QueuedRequest& item : items) {
      if (item.state == QueuedRequest::State::kResume && item.connection.get() != &c) {
        others->push_back(item);
      } else {
        run_alone(item);
      }
    }
  }
}

void RequestRunner::run_alone(QueuedRequest& item) {
  DispatchBatch decisions;
  run(item, &decisions);
}

inline void RequestRunner::run(QueuedRequest& item, DispatchBatch* decisions) {
  using State = QueuedRequest::State;
  Connection* const c = item.connection.get();
  if (item.state == State::kRequest) [[likely]] {
    if (c != nullptr) [[likely]] {
      execute(*c, item.pending, decisions);
    } else {
      item.pending.request.release_buffers();
    }
    return;
  }
  decisions->reset();
  if (c != nullptr && item.state == State::kResume) {
    run_resumed(*c);
  } else if (c != nullptr && item.state == State::kProtocolError) {
    // The protocol error must follow the replies to the saved requests. It is detected again when the
    // remaining input is parsed.
    if (c->suspended) {
      c->has_unparsed = true;
    } else if (!c->flags.close_after_reply) {
      report_protocol_error(*c);
    }
  }
}

// Drops the request and returns false if the connection is ending.
inline bool RequestRunner::begin_request(Connection& c, Pending& p) {
  DCHECK(!c.closing);
  connections_.touch(c);
  // Set again, because the cached clock was stale when the request was read.
  c.last_interaction_s = parts_.core.mono_s;
  if (!turn_.halted && !c.flags.close_after_reply) return true;
  p.request.release_buffers();
  return false;
}

inline void RequestRunner::execute(Connection& c, Pending& p, DispatchBatch* decisions) {
  if (c.turn_requests > 0) c.turn_requests--;
  if (!begin_request(c, p)) return;
  if (c.suspended || c.end.is_half_closed()) [[unlikely]] {
    if (c.suspended) {
      c.saved.push_back(SavedRequest(p.request));
      return;
    }
    if (reject_if_half_closed(c, p)) return;
  }
  const Executed how = parts_.dispatcher.execute(c, p, decisions);
  if (how != Executed::kDone) [[unlikely]] {
    suspend(c, p, how);
    return;
  }
  decisions->was_plain() ? finish_request<true>(c, p) : finish_request(c, p);
  if (c.has_unparsed && !c.closing) [[unlikely]]
    reader_.parse_rest(c);
}

Delay RequestRunner::run_unless_delayed(Connection& c, Pending& p) {
  if (c.closing || !begin_request(c, p)) return Delay::kNone;
  const Executed how = parts_.dispatcher.execute(c, p);
  CHECK(how != Executed::kBlocked);
  if (how == Executed::kDone) {
    finish_request(c, p);
    return Delay::kNone;
  }
  const Delay reason = c.delay.reason;
  parts_.core.delays.set(&c.delay, {});
  c.blocked = Blocked::kNo;
  return reason;
}

bool RequestRunner::others_fill_held_replies(const Connection& c) const {
  const auto limit = static_cast<uint64_t>(parts_.core.settings.durable_buffer_limit);
  return parts_.held.throttles(c) && parts_.held.bytes() > limit + c.out.bytes();
}

// A half-closed client (read_ahead.h) may be gone, so it must not pop or claim data. One that is
// known to be gone needs no reads. Returns true if the request is done with.
bool RequestRunner::reject_if_half_closed(Connection& c, Pending& p) {
  if (!c.end.is_half_closed()) return false;
  const bool reads =
      c.transaction == nullptr && p.command != nullptr && (p.command->flags & kCmdReadonly) != 0;
  const auto finish_unexecuted = [&] {
    c.last_command = p.command;
    Dispatcher::wait_ended(c);
    finish_request(c, p);
    return true;
  };
  if (reads && c.end.is_peer_gone()) return finish_unexecuted();
  const bool muted = c.flags.reply_off || c.flags.reply_skip;
  // The rest is refused too, because a later write may delete what the read should have returned.
  if (reads && !muted && others_fill_held_replies(c)) refused_keys_of(c).refuse_all();
  const char* const reason = find_refusal(c, p);
  if (reason == nullptr) return false;
  remember_refused_keys(c, p);
  if (c.transaction != nullptr) {
    c.transaction->refused = true;
    return false;
  }
  c.reply.muted = muted;
  c.reply.errorf("ERR Command not executed: %s, and the client closed its connection while waiting", reason);
  p.command->rejected++;
  parts_.stats.count_errors(c, nullptr);
  return finish_unexecuted();
}

template <bool kPlain>
inline void RequestRunner::finish_request(Connection& c, Pending& p) {
  p.request.release_buffers();
  if constexpr (!kPlain) advance_reply_skip(c);
  if ((!kPlain && c.flags.replica) || c.flags.output_dropped) [[unlikely]] {
    if (c.flags.output_dropped) parts_.client_limits.enforce_output_limit(c);
    if (c.flags.replica && !c.flags.monitor && !c.out.empty()) replica_feed_.close_if_replied(c);
  }
  if (!c.flush_queued && (!c.out.empty() || c.flags.close_after_reply)) writer_.queue_flush(c);
  if constexpr (!kPlain) parts_.client_limits.client_changed(c);
  // Checked now, so that a pipeline cannot pile up replies beyond the output limit before the turn ends.
  if (c.out.bytes() > Client::kExemptOutput || parts_.core.settings.enforce_reply_list) {
    if constexpr (kPlain) parts_.client_limits.client_changed(c);
    parts_.client_limits.enforce_output_limit(c);
  }
}

void RequestRunner::report_protocol_error(Connection& c) {
  Core& core = parts_.core;
  c.reply.muted = c.flags.reply_off || c.flags.reply_skip || c.is_replication_source();
  c.reply.error(parse_error_reply(c.parser.error(), c.parser.got()));
  parts_.stats.count_errors(c, nullptr);
  const LogLevel level = c.flags.primary ? LogLevel::kWarning : LogLevel::kVerbose;
  if (!core.logs(level)) {
    // The message would not be logged, so it is not formatted.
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
    return connections_.close(c);
  }
  c.flags.close_after_reply = true;
  writer_.queue_flush(c);
}

// The request, which has blocked or was postponed, becomes the first saved one.
void RequestRunner::suspend(Connection& c, Pending& p, Executed how) {
  if (c.closing) {
    p.request.release_buffers();
    return;
  }
  if (!c.suspended) begin_suspension(c);
  SavedRequest request(p.request);
  if (how == Executed::kPostponed) {
    // Drops dead handles, which would otherwise accumulate during a long pause.
    if (postponed_.size() > 2 * parts_.core.blocked_clients) {
      std::erase_if(postponed_, [](const ConnectionHandle handle) { return !handle.alive(); });
    }
    postponed_.push_back(c.handle);
    if (c.resumed != nullptr) c.postponed_wait = *c.resumed;
  } else if (c.waits != nullptr) {
    for (const auto& [i, value] : c.waits->new_args) request.set_arg(i, value);
  }
  c.saved.push_front(std::move(request));
  if (how == Executed::kPostponed) parts_.core.delays.set(&c.delay, {c.delay.reason, c.waiting_input()});
  // The poller is edge-triggered and will not repeat these events.
  if (c.is_ending() || c.must_read_on_resume) events_.mark_unread(c);
}

void RequestRunner::begin_suspension(Connection& c) {
  c.suspended = true;
  c.read_was_delayed = true;
  parts_.core.blocked_clients++;
  io_threads_.recall(c);
  if (c.end.is_eof_known() || c.socket.ended()) connections_.ended().add(c);
}

void RequestRunner::await_disk(Connection& c, std::span<QueuedRequest> requests) {
  begin_suspension(c);
  for (QueuedRequest& item : requests) {
    c.saved.push_back(SavedRequest(item.pending.request));
    item = QueuedRequest(c);
    item.state = QueuedRequest::State::kDone;
  }
  c.turn_requests = 0;
  c.blocked = Blocked::kPostponed;
  parts_.core.delays.set(&c.delay, {Delay::kDisk, c.waiting_input()});
}

void RequestRunner::resume_after_disk(Connection& c) {
  parts_.core.delays.set(&c.delay, {});
  c.blocked = Blocked::kNo;
  // The connection is not read again before they have run.
  c.read_turn = turn_.number;
  for (QueuedRequest item(c); !c.saved.empty(); c.turn_requests++) {
    item.pending = reader_.take_saved(c);
    item.has_waited_for_disk = true;
    reader_.requeue(item);
  }
  end_suspension(c);
}

// Runs the first saved request. Returns false if the client has to wait again, or is closing.
bool RequestRunner::run_saved(Connection& c) {
  CHECK(c.suspended && !c.saved.empty());
  parts_.core.delays.set(&c.delay, {});
  Pending p = reader_.take_saved(c);
  if (request_consumes_data(c, p)) read_ahead_.probe(c);
  if (c.closing) {
    p.request.release_buffers();
    return false;
  }
  if (begin_request(c, p) && !reject_if_half_closed(c, p)) {
    DispatchBatch decisions;
    const Executed how = parts_.dispatcher.execute(c, p, &decisions);
    if (how != Executed::kDone) {
      suspend(c, p, how);
      return false;
    }
    finish_request(c, p);
  }
  return !c.closing;
}

// How many saved requests must run without a gap: if the first is a read, those up to the last write that
// depends on a read.
size_t RequestRunner::count_inseparable(Connection& c) const {
  if (c.saved.size() <= c.saved.separable_tail) return 1;
  RequestKeys used;
  size_t seen = 0, count = 1;
  for (const SavedRequest& saved : c.saved) {
    Pending p{.request = saved.view()};
    if (p.request.argc > 0) p.look_up(parts_.core.table, nullptr);
    if (++seen == 1 && (p.command == nullptr || (p.command->flags & kCmdReadonly) == 0)) return 1;
    if (p.command != nullptr && used.follow(*p.command, p.args())) count = seen;
  }
  c.saved.separable_tail = seen - count;
  return count;
}

void RequestRunner::run_resumed(Connection& c) {
  if (!c.saved.empty()) {
    const std::optional<ResumedWait> wait = std::exchange(c.postponed_wait, std::nullopt);
    c.resumed = wait ? &*wait : nullptr;
    size_t left = count_inseparable(c);
    bool goes_on = true;
    for (; goes_on && left > 0 && !c.saved.empty(); left--) {
      inseparable_ = left > 1 ? &c : nullptr;
      goes_on = run_saved(c);
      c.resumed = nullptr;
    }
    inseparable_ = nullptr;
    if (goes_on) resume(c);
    return;
  }
  end_suspension(c);
  if (c.has_unparsed) reader_.parse_rest(c);
}

void RequestRunner::rerun(Connection& c) {
  if (!c.closing && run_saved(c)) resume(c);
}

void RequestRunner::unblocked(Connection& c) {
  if (c.flags.output_dropped) parts_.client_limits.enforce_output_limit(c);
  if (c.closing) return;
  CHECK(c.suspended && !c.saved.empty());
  c.saved.pop_front();
  Dispatcher::wait_ended(c);
  advance_reply_skip(c);
  writer_.queue_flush(c);
  resume(c);
}

// This can be called at any time, so it only queues work and neither parses nor
// executes. Saved requests are queued one at a time, because a slot export that throttles writes admits only
// a few before it postpones the rest again.
void RequestRunner::resume(Connection& c) {
  if (c.closing) return;
  c.blocked = Blocked::kNo;
  if (!c.saved.empty() || c.has_unparsed) {
    reader_.queue_resume(c);
  } else {
    end_suspension(c);
  }
  if (!turn_.running && (reader_.has_requests() || events_.has_unread())) poller_->wake();
}

void RequestRunner::end_suspension(Connection& c) {
  CHECK(c.suspended);
  c.suspended = false;
  c.sliced.waiting_since_us = 0;
  parts_.core.blocked_clients--;
  if (std::exchange(c.must_read_on_resume, false) || !c.buffered.empty()) events_.mark_unread(c);
}

void RequestRunner::resume_postponed() {
  std::vector<Connection*> list;
  for (const ConnectionHandle handle : std::exchange(postponed_, {})) {
    if (Connection* const c = handle.get()) list.push_back(c);
  }
  // MIGRATEs go last, in their order: the first one would postpone the other requests again.
  std::stable_partition(list.begin(), list.end(), [](const Connection* c) {
    return c->last_command == nullptr || c->last_command->key_rule != KeyRule::kMigrate;
  });
  // A slot export or the replication throttle may let only one write through. Keeping the order is fair,
  // because a client that has run is postponed again after those that have not.
  for (Connection* c : list) {
    // EndedDrain may have resumed it out of turn.
    if (c->blocked == Blocked::kPostponed) resume(*c);
  }
}

}  // namespace kvasir
