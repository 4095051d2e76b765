// A snapshot in the form of commands (persist/aof/aof_object.h): the base of an append-only file, or a slot
// export.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <utility>

#include "keyspace/snapshot_target.h"
#include "persist/aof/aof_pieces.h"
#include "persist/files/file_writer.h"
#include "persist/rdb/load_types.h"

namespace kvasir {

// Serializes entries into chunks of whole commands.
class AofTarget : public SnapshotTarget, private AofOutput {
 public:
  bool entry(int db, int slot, const Entry& e) override;
  std::unique_ptr<CollectionSink> open(int db, int slot, const Entry& e, size_t elements) override;
  // Completes the present chunk, unless it is empty.
  void flush();

 protected:
  explicit AofTarget(std::unique_ptr<Chunk> first) : chunk_(std::move(first)) {}
  // Takes a complete chunk and returns an empty one.
  virtual std::unique_ptr<Chunk> exchange_chunk(std::unique_ptr<Chunk> complete) = 0;
  [[nodiscard]] Chunk& chunk() const { return *chunk_; }
  // The next command is preceded by a SELECT.
  void forget_database() { db_ = -1; }
  AofCommands commands(int db) override;
  void done() override;

 private:
  std::unique_ptr<Chunk> chunk_;
  int db_ = -1;
};

class AofFileTarget final : public AofTarget {
 public:
  // `writer` must outlive this object; `libraries` (function sources) and `imports` must be valid until
  // begin(). second: the timestamp annotation at the start of the file; 0 for none. wait: block while the
  // writer's queue is full. Otherwise the caller checks FileWriter::crowded().
  AofFileTarget(FileWriter* writer, std::span<const std::string> libraries,
                std::span<const SlotImport> imports, int64_t second, bool wait = false)
      : AofTarget(writer->take_chunk()),
        writer_(*writer),
        libraries_(libraries),
        imports_(imports),
        second_(second),
        wait_(wait) {}

  // Commands in RESP that precede the keys. Must be set before begin().
  std::string preamble;

  void begin(std::span<const Size> databases) override;
  [[nodiscard]] bool full() const override { return writer_.full(); }
  // Finishes the file.
  void end() override;

 private:
  std::unique_ptr<Chunk> exchange_chunk(std::unique_ptr<Chunk> complete) override;

  FileWriter& writer_;
  std::span<const std::string> libraries_;
  std::span<const SlotImport> imports_;
  int64_t second_;
  bool wait_;
};

}  // namespace kvasir
