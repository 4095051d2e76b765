// The snapshot of a slot export, as chunks of commands queued for the connection to the target. A chunk holds
// whole commands and selects its database, so other commands may be sent between two chunks.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "persist/aof/aof_save.h"

namespace kvasir {

class ExportSnapshot final : public AofTarget {
 public:
  explicit ExportSnapshot(SnapshotMemory* memory);

  void begin(std::span<const Size> /*databases*/) override {}
  bool entry(int db, int slot, const Entry& e) override;
  void end() override {}
  [[nodiscard]] bool full() const override { return waiting_bytes_ >= kReadAheadBytes; }

  // Chunks that have been completed, and chunks that have been read to their end.
  [[nodiscard]] uint64_t chunks_written() const {
    return chunks_read_ + (inside_chunk() ? 1 : 0) + waiting_.size();
  }
  [[nodiscard]] uint64_t chunks_read() const { return chunks_read_; }
  [[nodiscard]] bool readable() const { return inside_chunk() || !waiting_.empty(); }
  [[nodiscard]] bool inside_chunk() const { return reader_ != nullptr; }
  // The spill thread is reading the next bytes.
  [[nodiscard]] bool waiting() const;
  // Precondition: readable() and not waiting(). Gives the next bytes (perhaps none), valid until the next
  // call. Returns false, with errno set, if a spill file cannot be read.
  [[nodiscard]] bool read(Slice* out);

 private:
  struct Reader;
  static constexpr size_t kReadAheadBytes = ChunkSink::kChunkBytes;
  std::unique_ptr<Chunk> exchange_chunk(std::unique_ptr<Chunk> complete) override;

  SnapshotMemory* const memory_;
  std::deque<std::unique_ptr<Chunk>> waiting_;
  size_t waiting_bytes_ = 0;
  uint64_t chunks_read_ = 0;
  std::shared_ptr<Reader> reader_;  // of the chunk before waiting_
};

}  // namespace kvasir
