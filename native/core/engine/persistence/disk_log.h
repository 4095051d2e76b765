// The file that takes the server's writes: the AOF or the journal. A server never writes both.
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

  // These three do nothing unless a file is active.
  void append(uint64_t begin, int db) {
    if (aof_.active()) {
      aof_.append(begin, db);
    } else if (journal_.active()) {
      journal_.append(begin, db);
    }
  }
  void append_replicated(uint64_t begin, int db_before, int db_after) {
    if (aof_.active()) {
      aof_.append_replicated(begin, db_before, db_after);
    } else if (journal_.active()) {
      journal_.append_replicated(begin, db_before, db_after);
    }
  }
  void insert(int db, std::span<const Slice> argv) {
    if (aof_.active()) {
      aof_.insert(db, argv);
    } else if (journal_.active()) {
      journal_.insert(db, argv);
    }
  }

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
