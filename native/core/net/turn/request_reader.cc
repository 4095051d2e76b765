#include "net/turn/request_reader.h"

#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "persist/aof/aof_writer.h"
#include "state/clients/client_info.h"

namespace kvasir {

namespace {

constexpr size_t kProbeSize = 1024;  // a short first read avoids copying a big argument
// The link of a slot import carries a snapshot and the writes of many clients.
constexpr size_t kImportReadSize = 128 * 1024;
// Extra space after an expected request: if a read does not fill it, the socket is known to be empty.
constexpr size_t kSlack = 256;
// Number of reads for which shape prediction (read_shaped) is off after a misprediction.
constexpr uint8_t kHoldoff = 64;

RequestParser::Limits limits_of(const Core& core, const Connection& c) {
  RequestParser::Limits limits;
  limits.max_bulk = core.settings.proto_max_bulk_len;
  limits.authenticated = !core.settings.auth_required || c.flags.authenticated;
  limits.replicated = c.flags.primary;
  // A lowered proto-max-bulk-len must not reject values that the source of a slot import has accepted.
  if (c.flags.slot_import) limits.max_bulk = std::max(limits.max_bulk, RequestParser::Limits().max_bulk);
  return limits;
}

// For an ended connection without buffered input: reading on only ends its wait or closes it.
bool has_nothing_to_run(const Connection& c) {
  return c.suspended ? c.blocked == Blocked::kKeys && c.saved.size() == 1 : c.end.is_eof_read();
}

// Whether the connection must not be read during a long command, when requests are refused. A replication
// source or the target of a slot export would not repeat a refused request. On other connections, new
// requests must not overtake queued ones, and input that the server itself has delayed must not be refused.
bool waits_while_busy(const Connection& c) {
  return c.is_replication_source() || c.flags.slot_export || c.turn_requests > 0 || c.has_delayed_input() ||
         (c.in_ended_connections && !has_nothing_to_run(c));
}

bool has_further_input(const Connection& c) {
  return c.parser.has_pending() || unread_bytes(c.socket.fd()) > 0;
}

}  // namespace

void RequestReader::on_readable(Connection& c, bool ended) {
  stats_.mark_active();
  if (turn_.halted) return;
  if (ended && c.channel != nullptr && parts_.core.busy == nullptr) [[unlikely]] {
    if (const IoChannel::Input* const input = io_threads_.recall_with_input(c)) queue_parsed(c, *input);
    if (c.closing) return;
  }
  if (ended && !c.end.is_eof_known()) {
    c.end.advance(ConnectionEnd::Event::kEofReported);
    if (c.suspended || c.has_delayed_input()) connections_.ended().add(c);
  }
  read(c);
  if (!ended || c.closing || c.read_turn != turn_.number || parts_.core.busy != nullptr) return;
  // Newer writes must pass neither the rest of its input nor, since I/O threads deliver requests out of
  // order, the writes that it has queued.
  const auto is_own_write = [&](const QueuedRequest& item) {
    const Command* const command = item.pending.command;
    return item.connection.get() == &c && command != nullptr &&
           (command->may_write() || command->has(Trait::kRunsTransaction));
  };
  // An earlier poll of this turn may have queued its requests.
  const bool was_read_last =
      c.turn_requests == 0 || (!queue_.empty() && queue_.back().connection.get() == &c);
  const auto queued = std::span(queue_).last(was_read_last ? std::min<size_t>(c.turn_requests, queue_.size())
                                                           : queue_.size());
  if (has_further_input(c) || (io_threads_.size() > 1 && std::ranges::any_of(queued, is_own_write)))
    connections_.ended().add(c);
}

void RequestReader::receive() {
  events_.drain_unread([this](Connection& c) {
    if (turn_.halted) return;
    stats_.mark_active();
    read(c);
  });
  if (shares_.has_waiting()) [[unlikely]] {
    Core& core = parts_.core;
    core.book_database_stats(core.database_stats.running());
    shares_.resize(core.database_stats);
    shares_.serve(!has_shares() || turn_.halted, [this](Connection& c) {
      if (const IoChannel::Input* const input = io_threads_.take_deferred_input(c))
        return queue_parsed(c, *input);
      if (turn_.halted) return;
      stats_.mark_active();
      read_in_share(c);
    });
  }
  // Collected last. Collecting recalls a connection that has reached EOF and marks it as unread. If the loop
  // above then read it, it would be closed before it gets its replies.
  io_threads_.collect([this](Connection& c) { return !needs_share(c) || shares_.admit(c); },
                      [this](Connection& c, const IoChannel::Input& input) { queue_parsed(c, input); });
}

// With `appendfsync always`, short turns would cost an fsync each.
bool RequestReader::has_shares() const {
  return parts_.core.keyspace.limits_any_database() && parts_.core.busy == nullptr &&
         !(parts_.aof.active() && parts_.aof.policy() == FsyncPolicy::kAlways);
}

// The writes of an ended connection go before all newer ones, and a suspended one runs nothing.
bool RequestReader::needs_share(const Connection& c) const {
  return has_shares() && !c.is_replication_link() && !c.end.is_eof_known() && !c.in_ended_connections &&
         !c.suspended && !c.in_process;
}

void RequestReader::begin_read(Connection& c) {
  c.read_turn = turn_.number;
  c.read_was_delayed = c.has_delayed_input();
  connections_.touch(c);
  c.turn_bytes = 0;
  c.turn_requests = 0;
}

void RequestReader::read(Connection& c) {
  if (!needs_share(c)) [[likely]]
    return read_now(c);
  if (c.channel == nullptr && shares_.admit(c)) read_in_share(c);
}

void RequestReader::read_in_share(Connection& c) {
  const uint64_t read_turn = c.read_turn;
  read_now(c);
  if (c.read_turn != read_turn) shares_.count(c.db, c.turn_bytes);
}

void RequestReader::read_now(Connection& c) {
  if (c.flags.close_after_reply || c.channel != nullptr) return;
  if (c.handshaking) [[unlikely]]
    return connections_.handshakes().advance(c);
  // One read per turn, even if the socket is reported twice: parsed arguments must not move.
  if (c.read_turn == turn_.number || (parts_.core.busy != nullptr && waits_while_busy(c))) {
    events_.mark_unread(c);
    return;
  }
  if (c.suspended) [[unlikely]] {
    read_ahead_.read(c);
    return;
  }
  if (parts_.held.throttles(c)) [[unlikely]] {
    // TLS can end without a FIN, which only a read reveals.
    if (!c.end.is_half_closed() && (c.end.is_eof_known() || c.over_tls())) read_ahead_.read(c);
    if (c.closing) return;
    // After EOF no sender is left to slow down, and all later writes wait for these requests, so they run.
    if (!c.end.is_half_closed()) return events_.throttle(c);
  }
  if (c.transaction != nullptr && enforce_input_limit(c)) [[unlikely]]
    return;
  const size_t last_read = c.turn_bytes;
  begin_read(c);
  if (!c.buffered.empty()) [[unlikely]] {
    read_buffered(c);
    return;
  }
  if (c.parser.has_pending()) {
    read_pending(c, last_read);
    return;
  }
  if (c.predicts_shape()) {
    read_shaped(c);
    return;
  }
  if (c.shape_holdoff > 0) c.shape_holdoff--;
  char* p = input_.reserve(kReadSize);
  // The first read is short if a big argument is expected. It is also short for an unauthenticated client, so
  // that such clients cannot fill the arena.
  const bool probed = c.expects_big || c.needs_authentication(parts_.core.settings.auth_required);
  const size_t asked = probed ? kProbeSize : kReadSize;
  const ssize_t n = c.socket.receive(p, asked);
  if (!handle_read_result(c, n, asked)) return;
  input_.commit(static_cast<size_t>(n));
  parse(c, p, p + n);
  c.expects_big = c.parser.reading_big();
  if (probed && c.expects_big && !c.closing) read_big(c);
}

bool RequestReader::read_again(Connection& c) {
  if (c.closing || c.flags.close_after_reply || !c.saved.empty() || turn_.halted) return false;
  c.read_turn = turn_.number - 1;
  c.turn_bytes = 0;
  read_now(c);
  return c.turn_bytes > 0;
}

void RequestReader::queue_parsed(Connection& c, const IoChannel::Input& input) {
  stats_.mark_active();
  begin_read(c);
  stats_.count_read();
  stats_.count_received(c, input.bytes);
  if (has_shares()) shares_.count(c.db, input.bytes);
  for (const Pending& pending : input.requests) {
    QueuedRequest& item = queue_.emplace_back(c);
    item.pending = pending;
    item.from_io_thread = true;
  }
  c.turn_requests = static_cast<uint32_t>(input.requests.size());
  compacting_.push_back(c.handle);
  if (c.transaction != nullptr && enforce_input_limit(c)) return;
  if (input.unparsed && !enforce_input_limit(c)) parse_rest(c);
}

// Takes as many buffered bytes as a socket read would, so that a long argument does not need one turn per
// buffered piece.
void RequestReader::read_buffered(Connection& c) {
  const bool pending = c.parser.has_pending();
  size_t room = kReadSize;
  char* const p = pending ? c.parser.read_buffer(kPendingReadSize, &room) : input_.reserve(kReadSize);
  if (!c.parser.reading_big()) room = std::min(room, size_t{kReadSize});
  size_t n = 0;
  while (n < room && !c.buffered.empty()) n += c.take_buffered(p + n, room - n);
  // The next turn continues with the remainder, then with the socket.
  events_.mark_unread(c);
  c.turn_bytes = static_cast<uint32_t>(std::min(n, size_t{kReadSize}));
  if (pending) {
    c.parser.did_read(n);
    if (!enforce_input_limit(c)) parse_rest(c);
  } else {
    input_.commit(n);
    parse(c, p, p + n);
  }
}

// Appends to the incomplete request that the parser holds.
void RequestReader::read_pending(Connection& c, size_t last_read) {
  const size_t most = c.flags.slot_import ? kImportReadSize : kReadSize;
  size_t room = 0;
  // Only a connection that has just sent much gets a larger buffer.
  char* p = c.parser.read_buffer(last_read >= kPendingReadSize ? most : kPendingReadSize, &room);
  if (!c.parser.reading_big()) {
    room = std::min(room, most);
    const ssize_t n = c.socket.receive(p, room);
    if (!handle_read_result(c, n, room)) return;
    c.parser.did_read(static_cast<size_t>(n));
  } else {
    char slack[kSlack];
    iovec parts[2] = {{p, room}, {slack, kSlack}};
    const ssize_t read = c.socket.receive(parts, 2);
    if (!handle_read_result(c, read, room + kSlack)) return;
    const auto n = static_cast<size_t>(read);
    c.parser.did_read(std::min(n, room));
    if (n > room) c.parser.keep(slack, n - room);
  }
  // Checked before parsing, because one read may complete an oversized argument.
  if (!enforce_input_limit(c)) parse_rest(c);
}

// `n` is the result of reading `asked` bytes. Returns false if there is nothing to parse.
bool RequestReader::handle_read_result(Connection& c, ssize_t n, size_t asked) {
  if (c.has_backlog) [[unlikely]]
    c.has_backlog = n > 0 && (static_cast<size_t>(n) == asked || c.end.is_eof_known());
  Core& core = parts_.core;
  stats_.count_read();
  if (c.socket.unsent()) [[unlikely]]
    events_.watch_unsent(c);
  if (n <= 0) {
    if (n < 0 && errno == EINTR) {
      events_.mark_unread(c);
      return false;
    }
    if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
      // An incomplete TLS record gives EAGAIN even if EOF follows it, so read again.
      if (c.end.is_eof_known()) events_.mark_unread(c);
      return false;
    }
    if (n == 0) {
      handle_eof(c);
    } else {
      core.log(LogLevel::kVerbose, "Reading from client: %s", c.socket.error().c_str());
      connections_.close(c);
    }
    return false;
  }
  // Reads again if the buffer was filled, or if EOF follows the data: the poller reports neither a second
  // time.
  if (static_cast<size_t>(n) == asked || c.end.is_eof_known() || c.socket.ended()) events_.mark_unread(c);
  stats_.count_received(c, static_cast<size_t>(n));
  return true;
}

// Precondition: all requests of the connection have run. A client that has only closed its sending half still
// gets the replies.
void RequestReader::handle_eof(Connection& c) {
  Core& core = parts_.core;
  if (core.logs(LogLevel::kVerbose)) {
    core.log(LogLevel::kVerbose, "Client closed connection %s",
             client_info(core, c, core.settings.hide_user_data_from_log).c_str());
  }
  if (c.is_replication_link() || (c.out.empty() && !c.socket.unsent())) {
    connections_.close(c);
    return;
  }
  c.flags.close_after_reply = true;
  connections_.ended().remove(c);
  c.output_added();
}

void RequestReader::record_shape(Connection& c, const Request& r) {
  const Shape shape = Shape::of(r);
  if (shape.bulk == 0) return;
  c.shape_seen = shape == c.shape ? std::min(c.shape_seen + 1, int{Connection::kShapeRepeats}) : 1;
  c.shape = shape;
}

// Guesses that the request has the same Shape (resp/parser.h) as the previous request, and reads its long
// last argument directly into the buffer that will store it. A short request (a GET between SETs) needs no
// extra copy.
void RequestReader::read_shaped(Connection& c) {
  Core& core = parts_.core;
  const Shape shape = c.shape;
  StrRef value(StrBuf::try_create(0, shape.bulk + 2));
  if (!value) {
    c.shape_seen = 0;
    events_.mark_unread(c);
    return;
  }
  char* p = input_.reserve(Shape::kMaxHead);
  const size_t expected = size_t{shape.head} + shape.bulk + 2;
  char slack[kSlack];
  iovec parts[3] = {{p, shape.head}, {value->data(), shape.bulk + 2}, {slack, kSlack}};
  const ssize_t read = c.socket.receive(parts, 3);
  if (!handle_read_result(c, read, expected + kSlack)) return;
  const auto n = static_cast<size_t>(read);
  if (n <= shape.head) {
    input_.commit(n);
    parse(c, p, p + n);
    return;
  }
  input_.commit(shape.head);
  const RequestParser::Limits limits = limits_of(core, c);
  QueuedRequest item(c);
  const size_t got = std::min(n, expected) - shape.head;
  const size_t more = n - shape.head - got;
  switch (c.parser.adopt(p, shape, value.get(), got, limits, &args_, &item.pending.request)) {
    case RequestParser::Adopted::kRequest:
      static_cast<void>(value.take());
      parts_.dispatcher.prepare(&item.pending, nullptr);
      queue_.push_back(item);
      c.turn_requests++;
      if (more > 0) {
        c.parser.keep(slack, more);
        parse_rest(c);
      }
      return;
    case RequestParser::Adopted::kMore:
      static_cast<void>(value.take());
      enforce_input_limit(c);
      return;
    case RequestParser::Adopted::kWrongGuess:
      c.shape_seen = 0;
      c.shape_holdoff = kHoldoff;
      c.parser.keep(p, shape.head);
      c.parser.keep(value->data(), got);
      c.parser.keep(slack, more);
      parse_rest(c);
      return;
  }
}

// Reads the rest of a big argument whose start was just parsed.
void RequestReader::read_big(Connection& c) {
  size_t room = 0;
  char* p = c.parser.read_buffer(0, &room);
  const ssize_t n = c.socket.receive(p, room);
  stats_.count_read();
  if (n <= 0) {
    // EOF or an error is handled by the next read.
    if (n == 0 || (errno != EAGAIN && errno != EWOULDBLOCK)) events_.mark_unread(c);
    return;
  }
  // TLS may hold input that it has taken from the socket.
  if (static_cast<size_t>(n) == room || c.socket.ended()) events_.mark_unread(c);
  stats_.count_input(c, static_cast<size_t>(n));
  c.parser.did_read(static_cast<size_t>(n));
  if (!enforce_input_limit(c)) parse_rest(c);
}

void RequestReader::parse(Connection& c, const char* p, const char* end) {
  Core& core = parts_.core;
  const RequestParser::Limits limits = limits_of(core, c);
  const char* const begin = p;
  while (p < end) {
    // Built in place: a copy would stall on the preceding stores.
    QueuedRequest& item = queue_.emplace_back(c);
    Request& request = item.pending.request;
    if (limits.authenticated && c.parser.parse_alike(&p, end, &args_, &request)) [[likely]] {
      parts_.dispatcher.prepare(&item.pending, c.last_parsed);
      c.last_parsed = item.pending.command;
      c.turn_requests++;
      continue;
    }
    // A copy, so that `p` can stay in a register.
    const char* cursor = p;
    const ParseResult r = c.parser.parse(&cursor, end, limits, &args_, &request);
    p = cursor;
    if (r == ParseResult::kError) {
      item.state = QueuedRequest::State::kProtocolError;
      c.parser.keep(p, static_cast<size_t>(end - p));
      return;
    }
    if (r == ParseResult::kMore || item.pending.request.argc == 0) {
      queue_.pop_back();
      if (r == ParseResult::kMore) break;
      continue;
    }
    parts_.dispatcher.prepare(&item.pending, nullptr);
    c.last_parsed = item.pending.command;
    c.turn_requests++;
    // Shapes are not predicted for pipelines (see read_shaped()).
    if (p == end && *begin == '*' && c.turn_requests == 1) record_shape(c, item.pending.request);
    if (!limits.authenticated) {
      // This request may be an AUTH, which changes the parser's limits, so the rest is parsed after it has
      // run.
      c.has_unparsed = p < end;
      break;
    }
  }
  if (p < end) {
    c.parser.keep(p, static_cast<size_t>(end - p));
    if (!c.has_unparsed) {
      // Lets the parser allocate the final buffer of a big argument.
      parse_rest(c);
    }
  }
}

void RequestReader::parse_rest(Connection& c) {
  Core& core = parts_.core;
  const RequestParser::Limits limits = limits_of(core, c);
  c.has_unparsed = false;
  compacting_.push_back(c.handle);
  while (true) {
    QueuedRequest& item = queue_.emplace_back(c);
    const ParseResult r = c.parser.parse_pending(limits, &args_, &item.pending.request);
    if (r == ParseResult::kError) {
      item.state = QueuedRequest::State::kProtocolError;
      return;
    }
    if (r == ParseResult::kMore || item.pending.request.argc == 0) {
      queue_.pop_back();
      if (r == ParseResult::kMore) break;
      continue;
    }
    parts_.dispatcher.prepare(&item.pending, nullptr);
    c.turn_requests++;
    if (c.parser.pending().size == 0 && c.turn_requests == 1) record_shape(c, item.pending.request);
    if (!limits.authenticated) {
      c.has_unparsed = c.parser.pending().size > 0;
      break;
    }
  }
  enforce_input_limit(c);
}

Pending RequestReader::take_saved(Connection& c) {
  Pending p;
  // The request is removed from the queue first, because running it may save it again.
  p.request = c.saved.pop_front().restore(&args_);
  parts_.dispatcher.prepare(&p, nullptr);
  return p;
}

void RequestReader::compact_parsers(const Connection* busy) {
  std::erase_if(compacting_, [busy](const ConnectionHandle handle) {
    Connection* const c = handle.get();
    if (c == nullptr) return true;
    if (busy != nullptr && (c == busy || c->turn_requests > 0)) return false;
    c->parser.compact();
    return true;
  });
}

void RequestReader::reset() {
  for (const QueuedRequest& item : queue_) CHECK(item.state == QueuedRequest::State::kResume);
  args_.reset();
  input_.reset();
}

void RequestReader::rewind(const Mark& mark) {
  args_.rewind(mark.args);
  input_.rewind(mark.input);
}

}  // namespace kvasir
