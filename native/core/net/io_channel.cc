#include "net/io_channel.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <utility>

namespace kvasir {

namespace {

// Longer output gets blocks that are freed once they are sent.
constexpr size_t kMaxStagedBytes = 32 * 1024;

}  // namespace

bool IoChannel::stage(Output* out) {
  Sending state = Sending::kYes;
  sending_.compare_exchange_strong(state, Sending::kAwaited);
  if (state != Sending::kNo) return false;
  if (out->turn_bytes() > kMaxStagedBytes) out->settle();
  if (!staging_ || staging_->capacity() < out->turn_bytes()) {
    staging_ = StrRef(StrBuf::create(0, std::bit_ceil(out->turn_bytes())));
  }
  out->relocate_turn_bytes(staging_->data());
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
  // TLS cannot send after a read has failed.
  send(reports);
  const std::lock_guard lock(mutex_);
  if (socket_ == nullptr) return;
  size_t room = 0;
  char* const buffer = parser_->read_buffer(kPendingReadSize, &room);
  if (!parser_->reading_big()) room = std::min<size_t>(room, kReadSize);
  const ssize_t n = socket_->receive(buffer, room);
  const bool stalled = n == 0 || (n < 0 && errno != EAGAIN) || socket_->unsent();
  // EOF follows the data and is not reported again.
  readable_ = n > 0 && (static_cast<size_t>(n) == room || ended_ || socket_->ended());
  may_read_ = n < 0 && !stalled;
  if (n > 0) {
    input_.bytes = static_cast<size_t>(n);
    parser_->did_read(input_.bytes);
    parse(settings);
    report(IoReport::Kind::kInput, reports);
  }
  if (stalled) report(IoReport::Kind::kStalled, reports);
}

void IoChannel::parse(const IoSettings& settings) {
  args_.reset();
  input_.requests.clear();
  input_.unparsed = parser_->held() > static_cast<size_t>(settings.query_buffer_limit.load());
  const RequestParser::Limits limits{.max_bulk = settings.max_bulk.load()};
  while (!input_.unparsed) {
    Pending pending;
    const ParseResult result = parser_->parse_pending(limits, &args_, &pending.request);
    if (result == ParseResult::kMore) return;
    input_.unparsed = result == ParseResult::kError;
    if (input_.unparsed || pending.request.argc == 0) continue;
    pending.look_up(*settings.commands, last_command_);
    pending.hash_first_key(settings.clustered);
    last_command_ = pending.command;
    input_.requests.push_back(pending);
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
  return !socket_->unsent();
}

}  // namespace kvasir
