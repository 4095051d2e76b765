// The files that take the server's writes: the AOF or the journal, or both until a new AOF has its base.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "persist/aof/aof_writer.h"
#include "persist/journal/journal_writer.h"

namespace kvasir {

// Each function is as that of AofWriter. A Position counts the inserts of both files, so it keeps its meaning
// when one file takes over from the other.
class DiskLog {
 public:
  using Position = AofWriter::Position;

  DiskLog(AofWriter* aof, JournalWriter* journal) : aof_(*aof), journal_(*journal) {}

  [[nodiscard]] bool active() const { return journal_.active() || aof_.active(); }
  // How many of the replication log's readers are these files.
  [[nodiscard]] size_t readers() const { return (aof_.active() ? 1U : 0U) + (journal_.active() ? 1U : 0U); }

  // These three do nothing unless a file is active.
  void append(uint64_t begin, int db) {
    if (aof_.active()) aof_.append(begin, db);
    if (journal_.active()) journal_.append(begin, db);
  }
  void append_replicated(uint64_t begin, int db_before, int db_after) {
    if (aof_.active()) aof_.append_replicated(begin, db_before, db_after);
    if (journal_.active()) journal_.append_replicated(begin, db_before, db_after);
  }
  void insert(int db, std::span<const Slice> argv) {
    if (aof_.active()) aof_.insert(db, argv);
    if (journal_.active()) journal_.insert(db, argv);
  }
  // The next write would fail in a replay. An AOF's load goes on after that, but a journal's does not.
  void pause_journal() { journal_.stop(); }

  [[nodiscard]] uint64_t inserts() const { return aof_.end().inserts + journal_.end().inserts; }
  [[nodiscard]] std::optional<Position> durable() const {
    std::optional<Position> position = aof_.active() ? aof_.durable() : journal_.durable();
    if (position) position->inserts += (aof_.active() ? journal_.end() : aof_.end()).inserts;
    return position;
  }
  [[nodiscard]] bool is_durable(Position position) const {
    const std::optional<Position> synced = durable();
    return synced && synced->offset >= position.offset && synced->inserts >= position.inserts;
  }

 private:
  AofWriter& aof_;
  JournalWriter& journal_;
};

}  // namespace kvasir
