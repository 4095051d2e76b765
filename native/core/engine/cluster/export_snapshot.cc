#include "engine/cluster/export_snapshot.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <utility>

#include "persist/rdb/dump_payload.h"
#include "types/hash/hash.h"

namespace kvasir {

// Reads one chunk in blocks. While `busy` is set, only the spill thread may use the other members.
struct ExportSnapshot::Reader {
  static constexpr size_t kBlockBytes = 2 * ChunkSink::kChunkBytes;

  explicit Reader(std::unique_ptr<Chunk> first) : chunk(std::move(first)), left(chunk->size()) {}

  [[nodiscard]] bool may_block() const {
    using Account = SnapshotMemory::Account;
    const SnapshotMemory& memory = *chunk->memory();
    return chunk->spilled() || (!chunk->pinned.empty() &&
                                (memory.bytes(Account::kQueued) > 0 || memory.bytes(Account::kSpilled) > 0));
  }
  // Sets `block` or `error`.
  void read_block() {
    const size_t size = std::min(left, kBlockBytes);
    if (!chunk->load() || !(chunk->pinned.empty() || gather(size))) {
      error = errno;
      return;
    }
    block = chunk->pinned.empty() ? Slice(chunk->bytes.data() + chunk->bytes.size() - left, size)
                                  : Slice(gathered);
    left -= size;
  }
  // Merges the chunk's bytes and its pinned strings into `gathered`.
  bool gather(size_t size) {
    gathered.resize(size);
    for (size_t done = 0, n = 0; done < size; done += n) {
      const size_t end =
          pinned_index < chunk->pinned.size() ? chunk->strings[pinned_index].at : chunk->bytes.size();
      if (at < end) {
        n = chunk->bytes.copy(gathered.data() + done, std::min(size - done, end - at), at);
        at += n;
        continue;
      }
      const Chunk::Pinned& string = chunk->pinned[pinned_index];
      n = std::min(size - done, string.size - pinned_at);
      if (!string.pin->read(string.offset + pinned_at, n, gathered.data() + done)) return false;
      pinned_at += n;
      if (pinned_at == string.size) {
        pinned_index++;
        pinned_at = 0;
      }
    }
    return true;
  }

  std::atomic<bool> busy{false};
  const std::unique_ptr<Chunk> chunk;
  size_t left;
  // The position of gather(): the offset in the chunk's bytes, the index of a pinned string, and the offset
  // in that string.
  size_t at = 0, pinned_index = 0, pinned_at = 0;
  std::string gathered;
  Slice block;  // read, but not yet passed on
  int error = 0;
};

ExportSnapshot::ExportSnapshot(SnapshotMemory* memory)
    : AofTarget(std::make_unique<Chunk>(memory)), memory_(memory) {}

bool ExportSnapshot::entry(int db, int slot, const Entry& e) {
  if (e.type() != Type::kHash || !hash_has_absent_fields(e.collection()))
    return AofTarget::entry(db, slot, e);
  // HSETEX and HMSET would change the order and the encoding, from which the target finds the shared names.
  AofCommands out = commands(db);
  out.command({"RESTORE", e.key(), "0", portable_payload(e)});
  aof_write_deadline(out, e);
  done();
  return true;
}

std::unique_ptr<Chunk> ExportSnapshot::exchange_chunk(std::unique_ptr<Chunk> complete) {
  auto next = std::make_unique<Chunk>(memory_);
  next->bytes.reserve(std::min(complete->bytes.size(), ChunkSink::kChunkBytes) / 4 * 5);
  full() ? complete->park() : complete->update_charge();
  waiting_bytes_ += complete->size();
  waiting_.push_back(std::move(complete));
  forget_database();
  return next;
}

bool ExportSnapshot::waiting() const { return reader_ != nullptr && reader_->busy; }

bool ExportSnapshot::read(Slice* out) {
  *out = {};
  if (reader_ == nullptr) {
    reader_ = std::make_shared<Reader>(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  if (!reader_->block.empty()) {
    *out = std::exchange(reader_->block, {});
  } else if (reader_->error != 0) {
    errno = reader_->error;
    return false;
  } else if (reader_->left == 0) {
    waiting_bytes_ -= reader_->chunk->size();
    reader_.reset();
    chunks_read_++;
  } else if (reader_->may_block()) {
    reader_->busy = true;
    memory_->start_read([reader = reader_] {
      reader->read_block();
      reader->busy = false;
    });
  } else {
    reader_->read_block();
  }
  return true;
}

}  // namespace kvasir
