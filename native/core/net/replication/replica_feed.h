// Sends replicas the data set, from a file or from a running save, and then the replication log.
// state/replication/replica_link.h describes the stages.
#pragma once

#include <memory>
#include <vector>

#include "engine/memory/client_limits.h"
#include "net/connections/connection_table.h"
#include "net/replication/dataset_pipe.h"
#include "replog/replication_log.h"
#include "state/core.h"

namespace kvasir {

class ReplyWriter;

class ReplicaFeed {
 public:
  struct Parts {
    ClientLimits& client_limits;
    Core& core;
    ReplicationLog& stream;
  };

  ReplicaFeed(const Parts& parts, Poller* poller, ConnectionTable* connections, ReplyWriter* writer)
      : parts_(parts), poller_(poller), connections_(*connections), writer_(writer) {}

  // Replicas are also flushed inside a turn whenever this much has been logged. Otherwise a turn could log
  // more than a socket buffer holds, and no replica could keep up.
  static constexpr uint64_t kFlushEveryBytes = 1 << 20;
  [[nodiscard]] bool flush_due() const {
    return !parts_.core.replication.replicas().empty() &&
           parts_.stream.offset() - flushed_offset_ >= kFlushEveryBytes;
  }
  // Queues a flush for each online replica that is behind, and checks the output limit of the others.
  void queue_flushes();
  // Sends the data that follows a replica's replies and sets *more if some is left. Returns false if the
  // connection was closed.
  bool send(Connection& c, bool* more);
  void count_sent(Connection& c, uint64_t n);
  // Closes a replica that has a command's reply in its output, which would corrupt the replication data.
  void close_if_replied(Connection& c);

  // Starts a diskless transfer to these clients. Returns the pipe's write end, or -1 with errno set.
  int open_dataset_pipe(std::vector<uint64_t> clients);
  void close_dataset_pipe() { dataset_.reset(); }
  // nullptr unless a diskless transfer is running.
  [[nodiscard]] DatasetPipe* dataset_pipe() const { return dataset_.get(); }

 private:
  bool send_file(Connection& c, bool* more);
  ssize_t send_file_range(Socket& socket, int file, uint64_t at, size_t max_bytes);

  const Parts parts_;
  Poller* poller_;
  ConnectionTable& connections_;
  ReplyWriter* writer_;
  std::unique_ptr<DatasetPipe> dataset_;
  uint64_t flushed_offset_ = 0;   // of the log at the last queue_flushes()
  std::vector<char> tls_buffer_;  // allocated on first use
};

}  // namespace kvasir
