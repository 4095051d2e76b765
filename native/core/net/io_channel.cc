#include "net/io_channel.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <utility>

namespace kvasir {

namespace {

// Longer output gets blocks that are freed once they are sent.
constexpr size_t kMaxStagedBytes = 32 * 1024;

// Returns room for `size` bytes. The old contents are lost.
char* reserve_bytes(StrRef& buffer, size_t size) {
  if (!buffer || buffer->capacity() < size) buffer = StrRef(StrBuf::create(0, std::bit_ceil(size)));
  return buffer->data();
}

}  // namespace

bool IoChannel::stage(Output* out) {
  Sending state = Sending::kYes;
  sending_.compare_exchange_strong(state, Sending::kAwaited);
  if (state != Sending::kNo) return false;
  if (out->turn_bytes() > kMaxStagedBytes) out->settle();
  out->relocate_turn_bytes(reserve_bytes(staging_, out->turn_bytes()));
  output_.splice(*out);
  sending_.store(Sending::kYes, std::memory_order_relaxed);
  return true;
}

Output& IoChannel::detach() {
  const std::lock_guard lock(mutex_);
  write_output();
  socket_ = nullptr;
  return output_;
}

void IoChannel::read(const IoSettings& settings, IoReports* reports) {
  if (!readable_ || !may_read_) return;
  // Sends pending output first, because TLS cannot send after a read has failed.
  send(reports);
  const std::lock_guard lock(mutex_);
  if (socket_ == nullptr) return;
  // Reading into a stack buffer and then copying keeps the connection's own buffer as small as its requests.
  char fresh[kReadSize];
  size_t room = sizeof fresh;
  char* const buffer = parser_->has_pending() ? parser_->read_buffer(kPendingReadSize, &room) : fresh;
  if (!parser_->reading_big()) room = std::min<size_t>(room, kReadSize);
  const ssize_t n = socket_->receive(buffer, room);
  const bool stalled = n == 0 || (n < 0 && (errno != EAGAIN || ended_)) || socket_->unsent();
  // readable_ stays set if input may remain, or if EOF follows the data: epoll will not report either again.
  readable_ = n > 0 && (static_cast<size_t>(n) == room || ended_ || socket_->ended());
  may_read_ = n < 0 && !stalled;
  if (n > 0) {
    input_.bytes = static_cast<size_t>(n);
    input_.requests.clear();
    args_.reset();
    if (buffer == fresh) {
      parse_fresh({fresh, input_.bytes}, settings);
    } else {
      parser_->did_read(input_.bytes);
    }
    parse_pending(settings);
    report(IoReport::Kind::kInput, reports);
  }
  if (stalled) report(IoReport::Kind::kStalled, reports);
}

// Parses the whole requests, and leaves an incomplete or malformed one to parse_pending().
void IoChannel::parse_fresh(Slice bytes, const IoSettings& settings) {
  const auto* at =
      static_cast<const char*>(memcpy(reserve_bytes(received_, bytes.size), bytes.data, bytes.size));
  const char* const end = at + bytes.size;
  const RequestParser::Limits limits{.max_bulk = settings.max_bulk.load()};
  Request request;
  while (parser_->parse(&at, end, limits, &args_, &request) == ParseResult::kRequest)
    add_request(request, settings);
  parser_->keep(at, static_cast<size_t>(end - at));
}

void IoChannel::parse_pending(const IoSettings& settings) {
  input_.unparsed = parser_->held() > static_cast<size_t>(settings.query_buffer_limit.load());
  const RequestParser::Limits limits{.max_bulk = settings.max_bulk.load()};
  while (!input_.unparsed) {
    Request request;
    const ParseResult result = parser_->parse_pending(limits, &args_, &request);
    if (result == ParseResult::kMore) return;
    input_.unparsed = result == ParseResult::kError;
    if (!input_.unparsed) add_request(request, settings);
  }
}

void IoChannel::add_request(const Request& request, const IoSettings& settings) {
  if (request.argc == 0) return;
  Pending& pending = input_.requests.emplace_back();
  pending.request = request;
  pending.look_up(*settings.commands, nullptr);
  pending.hash_first_key(settings.clustered);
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
  return !socket_->unsent();
}

}  // namespace kvasir
