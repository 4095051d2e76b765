// A piece of serialized snapshot on its way from the event loop to a file writer's thread or a socket.
//
// `bytes` is the output, except for the strings listed in `strings`. The chunk's consumer encodes those
// strings, so that the event loop neither compresses them nor copies the long ones.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/memory/snapshot_memory.h"
#include "base/strings/string_pin.h"

namespace kvasir {

class Chunk {
 public:
  // A string at offset `at` of `bytes`, not yet in RDB encoding. Size 0 means the next string in `pinned`.
  struct String {
    size_t at;
    size_t size;
  };
  struct Pinned {
    std::shared_ptr<const StringPin> pin;
    size_t offset, size;
    bool raw;  // written verbatim, not in RDB encoding
  };

  // `memory` may be nullptr: the chunk is neither charged nor spilled.
  explicit Chunk(SnapshotMemory* memory) : charge_(memory, SnapshotCharge::Account::kBuffers) {}

  [[nodiscard]] SnapshotMemory* memory() const { return charge_.memory(); }
  [[nodiscard]] std::shared_ptr<const StringPin> pin(const StrBuf* buffer) const {
    return std::make_shared<const StringPin>(buffer, memory());
  }
  void append_pinned(Pinned part);
  // Precondition: neither chunk is spilled.
  void append(const Chunk& other);

  [[nodiscard]] bool empty() const { return size() == 0 && !checksum_follows; }
  // Bytes of output before compression, including spilled and pinned ones.
  [[nodiscard]] size_t size() const { return bytes.size() + spilled_bytes_.size() + pinned_bytes_; }
  void clear();

  // Charges the chunk's current size to the snapshots' memory budget.
  void update_charge() { charge_.set(resident_bytes()); }
  // Called for a complete chunk that has to wait. Moves its contents to a temporary file unless they fit into
  // the memory budget.
  void park();
  [[nodiscard]] bool spilled() const { return spilled_bytes_ || spilled_strings_; }
  // Brings `bytes` and `strings` back after park(). May block on the disk. Returns false, with errno set, on
  // a read error.
  [[nodiscard]] bool load();

  std::string bytes;
  std::vector<String> strings;  // sorted by `at`
  std::vector<Pinned> pinned;
  bool checksum_follows = false;  // the file's checksum so far follows `bytes`

 private:
  [[nodiscard]] size_t resident_bytes() const {
    return sizeof(Chunk) + bytes.size() + strings.size() * sizeof(String) + pinned.size() * sizeof(Pinned);
  }

  size_t pinned_bytes_ = 0;
  SpillExtent spilled_bytes_, spilled_strings_;
  SnapshotCharge charge_;
};

// Supplies a serializer with chunks.
class ChunkSink {
 public:
  // A chunk of this size is full.
  static constexpr size_t kChunkBytes = 256 * 1024;

  virtual ~ChunkSink() = default;
  // Takes the present chunk and puts an empty one in its place.
  virtual void next() = 0;
  Chunk* chunk = nullptr;
};

}  // namespace kvasir
