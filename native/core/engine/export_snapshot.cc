#include "engine/export_snapshot.h"

#include <algorithm>
#include <utility>

namespace kvasir {

ExportSnapshot::ExportSnapshot(SnapshotMemory* memory)
    : AofTarget(std::make_unique<Chunk>(memory)), memory_(memory) {}

std::unique_ptr<Chunk> ExportSnapshot::exchange_chunk(std::unique_ptr<Chunk> complete) {
  auto next = std::make_unique<Chunk>(memory_);
  next->bytes.reserve(std::min(complete->bytes.size(), ChunkSink::kChunkBytes) / 4 * 5);
  full() ? complete->park() : complete->update_charge();
  waiting_bytes_ += complete->size();
  waiting_.push_back(std::move(complete));
  forget_database();
  return next;
}

bool ExportSnapshot::read(Slice* out) {
  constexpr size_t kBlockBytes = 2 * ChunkSink::kChunkBytes;
  Chunk& chunk = *waiting_.front();
  if (!chunk.load()) return false;
  const bool more_pinned = pinned_index_ < chunk.pinned.size();
  const size_t end = more_pinned ? chunk.strings[pinned_index_].at : chunk.bytes.size();
  if (at_ < end) {
    *out = {chunk.bytes.data() + at_, std::min(kBlockBytes, end - at_)};
    at_ += out->size;
  } else if (more_pinned) {
    const Chunk::Pinned& string = chunk.pinned[pinned_index_];
    block_.resize(std::min(kBlockBytes, string.size - pinned_at_));
    if (!string.pin->read(string.offset + pinned_at_, block_.size(), block_.data())) return false;
    *out = block_;
    pinned_at_ += block_.size();
    if (pinned_at_ == string.size) {
      pinned_index_++;
      pinned_at_ = 0;
    }
  } else {
    *out = {};
    waiting_bytes_ -= chunk.size();
    waiting_.pop_front();
    chunks_read_++;
    at_ = pinned_index_ = 0;
  }
  return true;
}

}  // namespace kvasir
