// An RDB record for a large collection that is serialized piece by piece.
//
// A record is contiguous in the file, but several may be in progress (persist/rdb/rdb_save.h gives their
// order). A record buffers its chunks until it is first in that order, and then sends them to the writer.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "keyspace/entry.h"
#include "persist/files/file_writer.h"
#include "persist/rdb/rdb_io.h"
#include "types/collection_walk.h"

namespace kvasir {

class RdbPieces;

// The destination of RdbPieces records.
class RdbRecords {
 public:
  virtual ~RdbRecords() = default;
  // put() takes the next chunk of the first record; take_chunk() supplies an empty one.
  virtual void put(std::unique_ptr<Chunk> full) = 0;
  virtual std::unique_ptr<Chunk> take_chunk() = 0;
  // A record is complete; `rest` are its chunks that have not been passed to put().
  virtual void ended(const RdbPieces* record, std::vector<std::unique_ptr<Chunk>> rest) = 0;
  // The record was abandoned before its end.
  virtual void on_abandoned(const RdbPieces* record) = 0;
};

class RdbPieces final : public CollectionSink, private ChunkSink {
 public:
  // records: outlives this. compress: rdbcompression.
  RdbPieces(RdbRecords* records, bool compress, BackLength back_length, SnapshotMemory* memory);
  ~RdbPieces() override;

  // The writer for this record; callers use it for the entry's head.
  RdbWriter out() {
    if (!going_) chunk->update_charge();
    return {this, compress_, back_length_};
  }
  // Begins the value: writes the element count, and captures the metadata that follows the elements.
  void begin(const Entry& e, size_t elements);
  // This record is now first: flushes its buffered chunks, and sends later ones directly.
  void go();

  void field(const HashField& f) override;
  void member(Slice member) override;
  void scored(Slice member, double score) override;
  void path(Slice path, CollectionView hash) override;
  void vector(const vec::VectorSet& set, uint32_t id) override;
  void list_node(const ListNodeView& node) override;
  void stream_node(const StreamId& id, const ListpackView& entries) override;
  void groups(size_t n) override;
  void group(Slice name, const StreamId& last_id, int64_t entries_read, size_t pending) override;
  void pending(const StreamId& id, int64_t delivered_ms, uint64_t deliveries, Slice consumer) override;
  void consumers(size_t n) override;
  void consumer(Slice name, int64_t seen_ms, int64_t active_ms, size_t pending) override;
  void consumer_pending(const StreamId& id) override;
  void end() override;

 private:
  void next() override;

  RdbRecords& records_;
  const bool compress_;
  const BackLength back_length_;
  bool dated_ = false;   // a hash with expiring fields
  bool module_ = false;  // a module value, which has an end tag
  bool going_ = false;   // go() was called
  bool ended_ = false;
  std::string numbers_;  // stream metadata, which follows the nodes
  std::vector<std::unique_ptr<Chunk>> waiting_;
  std::unique_ptr<Chunk> chunk_;  // ChunkSink::chunk
};

}  // namespace kvasir
