#include "net/replication/replica_feed.h"

#include <sys/sendfile.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "net/turn/reply_writer.h"
#include "state/clients/client_info.h"
#include "state/events.h"

namespace kvasir {

namespace {

constexpr int kReplicaIovecs = 64;
constexpr size_t kTlsBufferSize = 64 * 1024;

// The most that one flush sends. The budget exceeds what is logged between two flushes and grows with the
// replica's lag, so the replica catches up as fast as the network allows. Having a limit keeps a long backlog
// from stalling the clients.
uint64_t flush_budget(const ReplicaLink& link) {
  return 2 * ReplicaFeed::kFlushEveryBytes + link.behind() / 4;
}

}  // namespace

void ReplicaFeed::queue_flushes() {
  const bool urgent = flush_due();
  flushed_offset_ = parts_.stream.offset();
  if (urgent && dataset_ != nullptr) dataset_->pump();
  const std::vector<Client*>& replicas = parts_.core.replication.replicas();
  // Iterates backwards, because a replica over its output limit is removed from the list.
  for (size_t i = replicas.size(); i-- > 0;) {
    Client& client = *replicas[i];
    if (client.replica->behind() == 0) continue;
    auto& c = static_cast<Connection&>(client);
    // Tries the write now, because the poller reports a drained socket only between turns.
    if (urgent && c.writing) writer_->on_writable(c);
    if (c.closing) continue;
    if (c.replica->streams()) {
      writer_->queue_flush(c);
    } else {
      parts_.client_limits.enforce_output_limit(c);
    }
  }
}

void ReplicaFeed::close_if_replied(Connection& c) {
  if (c.closing || c.replica == nullptr || c.out.turn_bytes() == 0) return;
  if (c.replica->stage == ReplicaStage::kNone) return;
  const Slice name = c.last_command == nullptr ? Slice("<unknown>") : Slice(c.last_command->fullname);
  parts_.core.log(LogLevel::kWarning, "Replica generated a reply to command '%.*s', disconnecting it: %s",
                  static_cast<int>(name.size), name.data,
                  client_info(parts_.core, c, parts_.core.settings.hide_user_data_from_log).c_str());
  connections_.close(c);
}

bool ReplicaFeed::send(Connection& c, bool* more) {
  ReplicaLink& link = *c.replica;
  if (link.stage == ReplicaStage::kSending) return send_file(c, more);
  if (!link.streams()) return true;
  Core& core = parts_.core;
  const uint64_t budget = flush_budget(link);
  for (size_t sent = 0; link.behind() > 0 && sent < budget;) {
    iovec iov[kReplicaIovecs];
    const ssize_t n = c.socket.send(iov, link.reader->peek(iov, kReplicaIovecs));
    core.counters.total_writes++;
    if (n < 0) {
      if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) break;
      core.log(LogLevel::kVerbose, "Error writing to client: %s", c.socket.error().c_str());
      connections_.close(c);
      return false;
    }
    link.reader->consume(static_cast<uint64_t>(n));
    sent += static_cast<size_t>(n);
    count_sent(c, static_cast<uint64_t>(n));
  }
  *more = link.behind() > 0;
  return true;
}

void ReplicaFeed::count_sent(Connection& c, uint64_t n) {
  Core& core = parts_.core;
  c.last_interaction_s = core.mono_s;
  c.net_out += n;
  core.counters.net_repl_output += n;
}

// Like sendfile(), but also for TLS and for file systems that do not support it.
ssize_t ReplicaFeed::send_file_range(Socket& socket, int file, uint64_t at, size_t max_bytes) {
  auto offset = static_cast<off_t>(at);
  if (socket.transport() == nullptr) {
    const ssize_t sent = ::sendfile(socket.fd(), file, &offset, max_bytes);
    if (sent >= 0 || (errno != EINVAL && errno != ENOSYS)) return sent;
  }
  tls_buffer_.resize(kTlsBufferSize);
  const ssize_t n = ::pread(file, tls_buffer_.data(), std::min(max_bytes, kTlsBufferSize), offset);
  if (n <= 0) return n;
  const iovec part{tls_buffer_.data(), static_cast<size_t>(n)};
  return socket.send(&part, 1);
}

bool ReplicaFeed::send_file(Connection& c, bool* more) {
  ReplicaLink& link = *c.replica;
  const uint64_t budget = flush_budget(link);
  for (size_t sent = 0; link.file_at < link.file_size && sent < budget;) {
    const ssize_t n = send_file_range(c.socket, link.file, link.file_at,
                                      std::min<uint64_t>(link.file_size - link.file_at, budget - sent));
    parts_.core.counters.total_writes++;
    if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) break;
    if (n <= 0) {
      parts_.core.log(LogLevel::kWarning,
                      n == 0 ? "Read error sending DB to replica: premature EOF"
                             : "Write error sending DB to replica: %s",
                      c.socket.error().c_str());
      connections_.close(c);
      return false;
    }
    link.file_at += static_cast<uint64_t>(n);
    sent += static_cast<size_t>(n);
    count_sent(c, static_cast<uint64_t>(n));
  }
  *more = link.file_at < link.file_size;
  if (!*more) {
    ::close(std::exchange(link.file, -1));
    // The control plane sets the replica's next stage during this call.
    parts_.core.hooks->emit(ReplicaFileSentEvent{c.id});
    *more = !c.closing && link.streams() && link.behind() > 0;
  }
  return !c.closing;
}

int ReplicaFeed::open_dataset_pipe(std::vector<uint64_t> clients) {
  dataset_ = std::make_unique<DatasetPipe>(&parts_.core, poller_, &connections_, writer_, std::move(clients));
  const int fd = dataset_->open();
  if (fd < 0) dataset_.reset();
  return fd;
}

}  // namespace kvasir
