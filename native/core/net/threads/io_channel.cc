#include "net/threads/io_channel.h"

#include <sys/socket.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "net/threads/io_load.h"

namespace kvasir {

namespace {

// Without a lease, longer output gets blocks that are freed once they are sent.
constexpr size_t kMaxStagedBytes = 32 * 1024;
// The longest incomplete request that a lookahead copies and parses again.
constexpr size_t kMaxCarriedBytes = 4096;

// Returns room for `size` bytes. The old contents are lost.
char* reserve_bytes(StrRef& buffer, size_t size) {
  if (!buffer || buffer->capacity() < size) buffer = StrRef(StrBuf::create(0, std::bit_ceil(size)));
  return buffer->data();
}

void add_request(const Request& request, const IoSettings& settings, std::vector<Pending>* requests) {
  if (request.argc == 0) return;
  const Command* const previous = requests->empty() ? nullptr : requests->back().command;
  Pending& pending = requests->emplace_back();
  pending.request = request;
  pending.look_up(*settings.commands, previous);
  pending.hash_first_key(settings.clustered);
}

// Parses up to the first incomplete or malformed request, and returns the bytes from there on.
Slice parse_whole_requests(RequestParser& parser, Slice bytes, const IoSettings& settings, ArgArena* args,
                           std::vector<Pending>* requests) {
  const RequestParser::Limits limits{.max_bulk = settings.max_bulk.load()};
  const char* at = bytes.data;
  while (true) {
    Request request;
    // parse_alike() also saves the main thread from encoding a write again: see Request::encoded().
    if (!parser.parse_alike(&at, bytes.end(), args, &request) &&
        parser.parse(&at, bytes.end(), limits, args, &request) != ParseResult::kRequest) {
      return {at, static_cast<size_t>(bytes.end() - at)};
    }
    add_request(request, settings, requests);
  }
}

}  // namespace

bool IoChannel::stage(Output* out, IoArenas* arenas) {
  Sending state = Sending::kYes;
  sending_.compare_exchange_strong(state, Sending::kAwaited);
  if (state != Sending::kNo) return false;
  if (out->turn_bytes() > 0) lease_ = arenas->lease();
  if (!lease_) {
    if (out->turn_bytes() > kMaxStagedBytes) out->settle();
    out->relocate_turn_bytes(reserve_bytes(staging_, out->turn_bytes()));
  }
  output_.splice(*out);
  sending_.store(Sending::kYes, std::memory_order_relaxed);
  return true;
}

Output& IoChannel::detach() {
  const std::lock_guard lock(mutex_);
  write_output();
  lease_.reset();
  socket_ = nullptr;
  return output_;
}

bool IoChannel::read(const IoSettings& settings, IoReports* reports) {
  if (!readable_ || !may_read_) return false;
  const size_t peeked = ahead_ ? std::exchange(ahead_->peeked, 0) : 0;
  // Sends pending output first, because TLS cannot send after a read has failed. Requests that are already
  // parsed go before it, so that they run during the send.
  if (peeked == 0) send(reports);
  const std::lock_guard lock(mutex_);
  if (socket_ == nullptr) return false;
  // Reading into a stack buffer and then copying keeps the connection's own buffer as small as its requests.
  char fresh[kReadSize];
  size_t room = peeked > 0 ? peeked : sizeof fresh;
  char* const buffer =
      peeked == 0 && parser_->has_pending() ? parser_->read_buffer(kPendingReadSize, &room) : fresh;
  if (!parser_->reading_big()) room = std::min<size_t>(room, kReadSize);
  const ssize_t n = socket_->receive(buffer, room);
  const bool stalled = n == 0 || (n < 0 && (errno != EAGAIN || ended_)) || socket_->unsent();
  // readable_ stays set if input may remain, or if EOF follows the data: epoll will not report either again.
  readable_ = n > 0 && (static_cast<size_t>(n) == room || ended_ || socket_->ended());
  may_read_ = n < 0 && !stalled;
  if (n > 0) {
    input_.bytes = static_cast<size_t>(n);
    input_.requests.clear();
    input_.filled = input_.bytes == room;
    storage_->args.reset();
    if (buffer != fresh) {
      parser_->did_read(input_.bytes);
    } else if (input_.bytes == peeked &&
               memcmp(fresh, ahead_->storage->bytes->data() + ahead_->carried, peeked) == 0) {
      adopt_lookahead();
    } else if (parser_->has_pending()) {
      parser_->keep(fresh, input_.bytes);
    } else {
      parse_fresh({fresh, input_.bytes}, settings);
    }
    parse_pending(settings);
    report(IoReport::Kind::kInput, reports);
  }
  if (stalled) report(IoReport::Kind::kStalled, reports);
  return n > 0 && prepare_lookahead();
}

// Copies the incomplete request while this thread still has the parser. Returns false if a lookahead is
// impossible or would not pay.
bool IoChannel::prepare_lookahead() {
  if (!input_.filled || input_.unparsed || input_.requests.size() < kDeepPipeline) return false;
  if (socket_->transport() != nullptr || parser_->reading_big() || parser_->held() > kMaxCarriedBytes)
    return false;
  if (!ahead_) ahead_ = std::make_unique<Lookahead>();
  const Slice incomplete = parser_->pending();
  std::copy_n(incomplete.data, incomplete.size, reserve_bytes(ahead_->storage->bytes, kReadSize));
  ahead_->carried = incomplete.size;
  return true;
}

void IoChannel::look_ahead(const IoSettings& settings) {
  Lookahead& ahead = *ahead_;
  char* const bytes = ahead.storage->bytes->data();
  {
    const std::lock_guard lock(mutex_);
    if (socket_ == nullptr) return;
    const ssize_t n =
        recv(socket_->fd(), bytes + ahead.carried, kReadSize - ahead.carried, MSG_PEEK | MSG_DONTWAIT);
    if (n <= 0) return;
    ahead.peeked = static_cast<size_t>(n);
  }
  ahead.requests.clear();
  ahead.storage->args.reset();
  RequestParser parser;
  ahead.rest = parse_whole_requests(parser, {bytes, ahead.carried + ahead.peeked}, settings,
                                    &ahead.storage->args, &ahead.requests);
}

// Called once the peeked bytes have been read.
void IoChannel::adopt_lookahead() {
  CHECK(parser_->held() == ahead_->carried);
  parser_->drop_pending();
  parser_->keep(ahead_->rest.data, ahead_->rest.size);
  input_.requests.swap(ahead_->requests);
  storage_.swap(ahead_->storage);
}

// Parses the whole requests, and leaves an incomplete or malformed one to parse_pending().
void IoChannel::parse_fresh(Slice bytes, const IoSettings& settings) {
  char* const copy = reserve_bytes(storage_->bytes, bytes.size);
  memcpy(copy, bytes.data, bytes.size);
  const Slice rest =
      parse_whole_requests(*parser_, {copy, bytes.size}, settings, &storage_->args, &input_.requests);
  parser_->keep(rest.data, rest.size);
}

void IoChannel::parse_pending(const IoSettings& settings) {
  input_.unparsed = parser_->held() > static_cast<size_t>(settings.query_buffer_limit.load());
  const RequestParser::Limits limits{.max_bulk = settings.max_bulk.load()};
  while (!input_.unparsed) {
    Request request;
    const ParseResult result = parser_->parse_pending(limits, &storage_->args, &request);
    if (result == ParseResult::kMore) return;
    input_.unparsed = result == ParseResult::kError;
    if (!input_.unparsed) add_request(request, settings, &input_.requests);
  }
}

void IoChannel::send(IoReports* reports) {
  if (!std::exchange(may_send_, false)) return;
  const std::lock_guard lock(mutex_);
  if (socket_ == nullptr) return;
  if (!write_output()) {
    report(IoReport::Kind::kStalled, reports);
  } else if (sending_.exchange(Sending::kNo) == Sending::kAwaited) {
    report(IoReport::Kind::kSent, reports);
  }
}

// Returns whether the socket took everything.
bool IoChannel::write_output() {
  while (!output_.empty()) {
    iovec parts[kReplyIovecs];
    const ssize_t n = socket_->send(parts, output_.peek(parts, kReplyIovecs));
    if (n < 0) return false;
    output_.consume(static_cast<size_t>(n));
  }
  lease_.reset();
  return !socket_->unsent();
}

}  // namespace kvasir
