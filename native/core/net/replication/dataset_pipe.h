// Diskless sync: forwards the RDB that a save writes into a pipe to the sockets of one or more replicas. The
// slowest replica blocks the save's writer thread, which in turn pauses the snapshot's scan of the keyspace.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "net/poller.h"

namespace kvasir {

class ConnectionTable;
class ReplyWriter;
class Core;

class DatasetPipe final : public Pollable {
 public:
  // Reading pauses while a replica has more unsent output than this.
  static constexpr size_t kMaxUnsentBytes = 1 << 20;
  static constexpr size_t kReadBytes = 256 * 1024;

  DatasetPipe(Core* core, Poller* poller, ConnectionTable* connections, ReplyWriter* writer,
              std::vector<uint64_t> clients);
  ~DatasetPipe() override;
  DatasetPipe(const DatasetPipe&) = delete;
  DatasetPipe& operator=(const DatasetPipe&) = delete;

  // Returns the write end, which the caller owns, or -1 with errno set.
  int open();
  void on_ready(Readiness ready) override;
  // Moves what the pipe holds to the replicas' output. At EOF, the control plane may destroy this object.
  void pump();
  // Called when a replica has sent some of its output.
  void resume_if_drained();
  void remove(uint64_t client);

 private:
  bool read_piece();
  bool backlogged() const;

  Core& core_;
  Poller& poller_;
  ConnectionTable& connections_;
  ReplyWriter& writer_;
  std::vector<uint64_t> clients_;
  Poller::Handle handle_ = nullptr;
  int fd_ = -1;
  bool paused_ = false;
};

}  // namespace kvasir
