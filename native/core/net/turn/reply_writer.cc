#include "net/turn/reply_writer.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/system/clock.h"

namespace kvasir {

namespace {

// A client that reads as fast as we write never fills its socket, so without a limit one flush would send a
// whole long reply. The limit applies only to Client::output_backlog. New output is exempt, so the limit
// cannot make a client fall behind.
constexpr size_t kBacklogPerFlush = size_t{512} << 10;

}  // namespace

// Once the write lease (state/cluster/write_lease.h) has expired, a replica may have replaced this node and
// may lack the unanswered writes. Closing the connection tells the client that their outcome is unknown.
void ReplyWriter::close_writers_if_lease_expired(const Connection* busy) {
  const uint64_t offset = parts_.stream.offset();
  const uint64_t replied = std::exchange(replied_offset_, offset);
  // The replies of the client that runs a long command are not sent yet, so its writes are checked later.
  if (busy != nullptr && busy->write_offset > replied) replied_offset_ = busy->write_offset - 1;
  const int64_t until_ms = parts_.core.write_lease.replies_until_ms;
  if (offset == replied || until_ms == WriteLease::kUnlimited || mono_ms() <= until_ms) return;
  connections_.for_each([&](Connection& c) {
    if (&c == busy || c.closing || c.write_offset <= replied || c.flags.slot_import) return;
    parts_.core.log(LogLevel::kNotice, "Closing a client whose write outlasted cluster-node-timeout.");
    connections_.close(c);
    c.out.clear();
  });
}

void ReplyWriter::send_queued(const Connection* busy) {
  if (parts_.core.keyspace.clustered()) close_writers_if_lease_expired(busy);
  // Closing a connection may append others to the queue.
  for (size_t i = 0; i < queue_.size(); i++) {
    Connection* const c = queue_[i].get();
    if (c != nullptr && c != busy) flush_and_settle(*c);
  }
  // `flush_queued` does not tell, because the synchronous client sets it to stay out of the queue.
  const bool is_busy_queued =
      busy != nullptr &&
      std::ranges::any_of(queue_, [busy](const ConnectionHandle handle) { return handle.get() == busy; });
  queue_.clear();
  if (is_busy_queued) queue_.push_back(busy->handle);
  io_threads_.submit();
}

void ReplyWriter::discard_output() {
  connections_.for_each([](Connection& c) { c.out.clear(); });
  queue_.clear();
}

// Output that the socket does not take moves from the turn's arena to the connection.
void ReplyWriter::flush_and_settle(Connection& c) {
  c.flush_queued = false;
  const bool may_write = std::exchange(c.retry_write, false) || !c.writing;
  const size_t sendable = sendable_bytes(c);
  if (sendable == c.out.bytes()) [[likely]] {
    if (may_write && !io_threads_.send(c)) flush(c);
  } else if (may_write && sendable > 0) {
    flush(c);
  }
  if (c.closing) return;
  c.out.settle();
  parts_.client_limits.client_changed(c);
  parts_.client_limits.enforce_output_limit(c);
}

// `n` is the result of sendmsg(). Returns false if the socket takes no more for now.
bool ReplyWriter::handle_write_result(Connection& c, ssize_t n) {
  Core& core = parts_.core;
  core.counters.total_writes++;
  if (n < 0) {
    if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) return false;
    core.log(LogLevel::kVerbose, "Error writing to client: %s", c.socket.error().c_str());
    connections_.lose_peer(c);
    return false;
  }
  // A write does not count as interaction with a primary or an import source. It succeeds as long as the
  // socket buffer has room for our ACKs, even if the peer is dead.
  if (!c.flags.slot_import && c.client_class() != ClientClass::kPrimary) c.last_interaction_s = core.mono_s;
  c.net_out += static_cast<uint64_t>(n);
  Counters& count = core.counters;
  (c.flags.replica       ? count.net_repl_output
   : c.flags.slot_export ? count.net_slot_export
                         : count.net_output) += static_cast<uint64_t>(n);
  c.out.consume(static_cast<size_t>(n));
  return true;
}

// Takes the place of a send to a peer that has gone. Returns false if the connection is closing.
bool ReplyWriter::drop_unsendable(Connection& c, size_t bytes) {
  c.net_out += bytes;
  c.out.consume(bytes);
  c.output_backlog = 0;
  connections_.lose_peer(c);
  return !c.closing;
}

bool ReplyWriter::flush(Connection& c) {
  io_threads_.recall(c);
  const size_t held = c.out.bytes() - sendable_bytes(c);
  const size_t backlog = c.in_process ? 0 : std::min(c.output_backlog, c.out.bytes());
  const size_t kept = std::max(held, backlog - std::min(backlog, kBacklogPerFlush));
  while (c.out.bytes() > kept && !c.end.is_peer_gone()) {
    iovec iov[kReplyIovecs];
    int count = c.out.peek(iov, kReplyIovecs);
    if (kept > 0) [[unlikely]]
      count = truncate_iovecs(iov, count, c.out.bytes() - kept);
    if (!handle_write_result(c, c.socket.send(iov, count))) break;
  }
  if (c.end.is_peer_gone()) [[unlikely]]
    return drop_unsendable(c, c.out.bytes() - held);
  c.output_backlog = c.out.bytes() - held;
  bool more = c.output_backlog > 0;
  // If we stopped at our own limit, the socket may have room left. The edge-triggered poller would then
  // report nothing unless it is rearmed.
  bool rearm = more && c.out.bytes() == kept;
  if (!more && c.socket.unsent() && !c.closing) [[unlikely]]
    more = !handle_write_result(c, c.socket.send(nullptr, 0)) && !c.end.is_peer_gone();
  if (c.closing) return false;
  if (c.replica != nullptr) [[unlikely]] {
    if (DatasetPipe* pipe = replica_feed_.dataset_pipe()) pipe->resume_if_drained();
    if (!more && !replica_feed_.send(c, &more)) return false;
    more |= c.socket.unsent();
    rearm = more;
  }
  if (more != c.writing || rearm) {
    c.writing = more;
    events_.watch(c);
  }
  if (!more && held == 0) {
    if (c.replica == nullptr || c.replica->behind() == 0) c.soft_limit_since_s = 0;
    if (c.flags.close_after_reply && !c.dismissed) {
      connections_.close(c);
      return false;
    }
  }
  return true;
}

void ReplyWriter::on_writable(Connection& c) {
  // During a long command, output may be incomplete or may acknowledge writes that are not yet durable.
  if (parts_.core.busy != nullptr) {
    c.retry_write = true;
    queue_flush(c);
    return;
  }
  connections_.touch(c);
  if (!flush(c)) return;
  c.out.settle();
  parts_.client_limits.client_changed(c);
}

void ReplyWriter::retry_writes() {
  connections_.for_each([this](Connection& c) {
    if (c.writing && !c.closing) events_.watch(c);
  });
}

}  // namespace kvasir
