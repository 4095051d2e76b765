// Serializes a large collection piece by piece, as commands (persist/aof/aof_object.h). Each command is
// self-contained, so commands for other keys may be interleaved.
//
// AofOutput is the destination of those commands.
#pragma once

#include <string>

#include "keyspace/entry.h"
#include "persist/aof/aof_object.h"
#include "persist/element_codec.h"
#include "types/collection_walk.h"

namespace kvasir {

class AofOutput {
 public:
  virtual ~AofOutput() = default;
  // Returns a writer for commands in database `db`. Call done() after writing them.
  virtual AofCommands commands(int db) = 0;
  virtual void done() = 0;
};

class AofPieces final : public CollectionSink {
 public:
  // `out` must outlive this object.
  AofPieces(AofOutput* out, int db, const Entry& e, SnapshotMemory* memory);

  void field(const HashField& f) override;
  void member(Slice member) override;
  void scored(Slice member, double score) override;
  void path(Slice path, CollectionView hash) override;
  void vector(const vec::VectorSet& set, uint32_t id) override;
  void list_node(const ListNodeView& node) override;
  void stream_node(const StreamId& id, const ListpackView& entries) override;
  [[nodiscard]] bool wants_groups_first() const override { return true; }
  void groups(size_t /*n*/) override {}
  void group(Slice name, const StreamId& last_id, int64_t entries_read, size_t pending) override;
  void pending(const StreamId& id, int64_t delivered_ms, uint64_t deliveries, Slice consumer) override;
  void consumers(size_t n) override;
  void consumer(Slice name, int64_t seen_ms, int64_t active_ms, size_t pending) override;
  void consumer_pending(const StreamId& /*id*/) override {}
  void end() override;

 private:
  // Adds an item to the command being batched. The caller then writes the item's arguments.
  AofCommands item();
  void flush();
  // Begins a separate command for one item with a long value, so that the value can be pinned instead of
  // copied. The caller calls out_.done().
  AofCommands single_item();

  AofOutput& out_;
  const int db_;
  const std::string key_;
  const AofAddCommand add_;
  std::string items_;  // the arguments collected for the next add_ command
  size_t count_ = 0;   // items in items_
  bool first_vector_ = true;
  std::string trailer_;       // the last commands: a stream's counters, the key's deadline
  ReleasedEntries released_;  // of the current group
  std::string group_;         // name of the current consumer group
  SnapshotCharge charge_;     // for items_
};

}  // namespace kvasir
