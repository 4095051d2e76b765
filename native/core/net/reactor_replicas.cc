// What replicas are sent besides replies: the data set, from a file or as it is being written, and the stream
// of changes. See commands/replica_link.h for how far a replica can be.
#include <sys/sendfile.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "commands/client_info.h"
#include "net/reactor.h"

namespace kvasir {

namespace {

constexpr int kReplicaIovecs = 64;
// What one replica is sent in a row.
constexpr size_t kReplicaShare = 1 << 20;

// As sendfile(); what is to be encrypted has to come by here.
ssize_t send_from_file(Socket& socket, int file, uint64_t at, size_t most) {
  auto offset = static_cast<off_t>(at);
  if (socket.transport() == nullptr) return ::sendfile(socket.fd(), file, &offset, most);
  static char piece[64 * 1024];
  const ssize_t n = ::pread(file, piece, std::min(most, sizeof piece), offset);
  if (n <= 0) return n;
  const iovec part{piece, static_cast<size_t>(n)};
  return socket.send(&part, 1);
}

}  // namespace

void Reactor::feed_replicas() {
  const std::vector<Client*>& replicas = engine_->core.replication.replicas();
  // Whoever is over its limit leaves the list.
  for (size_t i = replicas.size(); i-- > 0;) {
    Client& client = *replicas[i];
    if (client.replica->behind() == 0) continue;
    if (client.replica->streams()) {
      queue_flush(static_cast<Connection&>(client));
    } else {
      engine_->enforce_output_limit(client);
    }
  }
}

// A reply would stand in the midst of what the replica takes for data.
void Reactor::refuse_replica(Connection& c) {
  if (c.closing || c.replica == nullptr || c.out.turn_bytes() == 0) return;
  if (c.replica->stage == ReplicaStage::kNone) return;
  const Slice name = c.last_command == nullptr ? Slice("<unknown>") : Slice(c.last_command->fullname);
  engine_->core.log(LogLevel::kWarning, "Replica generated a reply to command '%.*s', disconnecting it: %s",
                    static_cast<int>(name.size), name.data,
                    client_info(engine_->core, c, engine_->core.settings.hide_user_data_from_log).c_str());
  close(c);
}

// What follows a replica's replies. *more: there is something left. False: the connection is being closed.
bool Reactor::send_to_replica(Connection& c, bool* more) {
  ReplicaLink& link = *c.replica;
  if (link.stage == ReplicaStage::kSending) return send_file(c, more);
  if (!link.streams()) return true;
  Core& core = engine_->core;
  for (size_t sent = 0; link.behind() > 0;) {
    if (sent >= kReplicaShare) break;
    iovec iov[kReplicaIovecs];
    const ssize_t n = c.socket.send(iov, link.reader->peek(iov, kReplicaIovecs));
    core.counters.total_writes++;
    if (n < 0) {
      if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) break;
      core.log(LogLevel::kVerbose, "Error writing to client: %s", c.socket.error().c_str());
      close(c);
      return false;
    }
    link.reader->consume(static_cast<uint64_t>(n));
    sent += static_cast<size_t>(n);
    note_sent_to_replica(c, static_cast<uint64_t>(n));
  }
  *more = link.behind() > 0;
  return true;
}

void Reactor::note_sent_to_replica(Connection& c, uint64_t n) {
  Core& core = engine_->core;
  c.last_interaction_s = core.mono_s;
  c.net_out += n;
  core.counters.net_repl_output += n;
}

bool Reactor::send_file(Connection& c, bool* more) {
  ReplicaLink& link = *c.replica;
  for (size_t sent = 0; link.file_at < link.file_size && sent < kReplicaShare;) {
    const ssize_t n = send_from_file(c.socket, link.file, link.file_at,
                                     std::min<uint64_t>(link.file_size - link.file_at, kReplicaShare));
    engine_->core.counters.total_writes++;
    if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) break;
    if (n <= 0) {
      engine_->core.log(LogLevel::kWarning,
                        n == 0 ? "Read error sending DB to replica: premature EOF"
                               : "Write error sending DB to replica: %s",
                        c.socket.error().c_str());
      close(c);
      return false;
    }
    link.file_at += static_cast<uint64_t>(n);
    sent += static_cast<size_t>(n);
    note_sent_to_replica(c, static_cast<uint64_t>(n));
  }
  *more = link.file_at < link.file_size;
  if (!*more) {
    ::close(std::exchange(link.file, -1));
    // What the replica gets next is decided at once.
    engine_->core.hooks->control("replica-sent", std::to_string(c.id));
    *more = !c.closing && link.streams() && link.behind() > 0;
  }
  return !c.closing;
}

Connection* Reactor::find(uint64_t id) const {
  const auto it = connections_.find(id);
  return it == connections_.end() || it->second->closing ? nullptr : it->second.get();
}

int Reactor::open_dataset_pipe(std::vector<uint64_t> clients) {
  dataset_ = std::make_unique<DatasetPipe>(this, poller_, std::move(clients));
  const int fd = dataset_->open();
  if (fd < 0) dataset_.reset();
  return fd;
}

void Reactor::close_dataset_pipe() { dataset_.reset(); }

void Reactor::dataset_read() {
  engine_->core.hooks->control("dataset-read", std::to_string(dataset_->clients()));
}

}  // namespace kvasir
