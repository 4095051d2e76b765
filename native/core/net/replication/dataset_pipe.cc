#include "net/replication/dataset_pipe.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "net/turn/reply_writer.h"
#include "state/events.h"

namespace kvasir {

DatasetPipe::DatasetPipe(Core* core, Poller* poller, ConnectionTable* connections, ReplyWriter* writer,
                         std::vector<uint64_t> clients)
    : core_(*core),
      poller_(*poller),
      connections_(*connections),
      writer_(*writer),
      clients_(std::move(clients)) {}

DatasetPipe::~DatasetPipe() {
  if (handle_ != nullptr) poller_.remove(handle_);
  if (fd_ >= 0) ::close(fd_);
}

int DatasetPipe::open() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return -1;
  fd_ = ends[0];
  fcntl(fd_, F_SETFL, O_NONBLOCK);
  // Best effort: the default size also works.
  fcntl(fd_, F_SETPIPE_SZ, 1 << 20);
  handle_ = poller_.add(fd_, this, false);
  if (handle_ != nullptr) return ends[1];
  const int error = errno;
  ::close(ends[1]);
  errno = error;
  return -1;
}

void DatasetPipe::on_ready(Readiness /*ready*/) { pump(); }

bool DatasetPipe::backlogged() const {
  return std::any_of(clients_.begin(), clients_.end(), [this](uint64_t id) {
    const Connection* c = connections_.find(id);
    return c != nullptr && c->out.bytes() > kMaxUnsentBytes;
  });
}

void DatasetPipe::pump() {
  if (handle_ == nullptr || paused_) return;
  // Stops when no replica is left, because only a replica's backpressure would otherwise end the loop.
  while (read_piece() && !clients_.empty()) {
  }
}

// Returns false if nothing more can be read now. This object may then have been destroyed.
bool DatasetPipe::read_piece() {
  if (backlogged()) {
    paused_ = true;
    // Ignores the pipe entirely, because epoll reports a closed write end even if no events are requested.
    poller_.ignore(handle_);
    return false;
  }
  const StrRef buffer(StrBuf::try_create(0, kReadBytes));
  if (!buffer) return false;
  const ssize_t n = ::read(fd_, buffer->data(), kReadBytes);
  if (n < 0) {
    if (errno == EAGAIN || errno == EINTR) return false;
    core_.log(LogLevel::kWarning, "Diskless rdb transfer, read error sending DB to replicas: %s",
              strerror(errno));
  }
  if (n <= 0) {
    poller_.remove(handle_);
    handle_ = nullptr;
    core_.hooks->emit(DatasetReadEvent{clients_.size()});
    return false;
  }
  for (const uint64_t id : clients_) {
    Connection* c = connections_.find(id);
    if (c == nullptr) continue;
    // Copied, because a short read would keep the whole buffer, and only an output's own blocks are exempt
    // from maxmemory.
    c->out.add_copy({buffer->data(), static_cast<size_t>(n)});
    writer_.queue_flush(*c);
  }
  return static_cast<size_t>(n) == kReadBytes;
}

void DatasetPipe::resume_if_drained() {
  if (!paused_ || handle_ == nullptr || backlogged()) return;
  paused_ = false;
  poller_.watch(handle_, true, false);
}

void DatasetPipe::remove(uint64_t client) {
  std::erase(clients_, client);
  resume_if_drained();
}

}  // namespace kvasir
