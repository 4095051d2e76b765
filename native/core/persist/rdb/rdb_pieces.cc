#include "persist/rdb/rdb_pieces.h"

#include <utility>

#include "persist/element_codec.h"

namespace kvasir {

RdbPieces::RdbPieces(RdbRecords* records, bool compress, BackLength back_length, SnapshotMemory* memory)
    : records_(*records),
      compress_(compress),
      back_length_(back_length),
      chunk_(std::make_unique<Chunk>(memory)) {
  chunk = chunk_.get();
}

RdbPieces::~RdbPieces() {
  if (!ended_) records_.on_abandoned(this);
}

void RdbPieces::begin(const Entry& e, size_t elements) {
  const CollectionView c = e.collection();
  const TypeCodec& type = *codec_of(e.type());
  RdbWriter to = out();
  module_ = type.module != nullptr;
  if (module_) {
    to.length(rdb_module_id(type_name(e.type()), type.module->versions.front()));
    ModuleWriter parts(to);
    return type.module->save_head(parts, c);
  }
  to.length(elements);
  dated_ = type.rdb_type(c) == RdbType::kHash2;
  if (type.rdb_save_metadata != nullptr) {
    RdbWriter numbers(&numbers_, compress_);
    type.rdb_save_metadata(numbers, c);
  }
}

void RdbPieces::go() {
  going_ = true;
  for (auto& full : waiting_) records_.put(std::move(full));
  waiting_.clear();
}

void RdbPieces::next() {
  if (going_) {
    records_.put(std::exchange(chunk_, records_.take_chunk()));
  } else {
    // Most waiting records are small, so use a fresh chunk without reserved capacity.
    chunk_->park();
    waiting_.push_back(std::exchange(chunk_, std::make_unique<Chunk>(chunk_->memory())));
  }
  chunk = chunk_.get();
}

void RdbPieces::field(const HashField& f) {
  RdbWriter to = out();
  rdb_save_field(to, f.field(), HashValue(f), dated_);
}

void RdbPieces::member(Slice member) { out().string(member); }

void RdbPieces::scored(Slice member, double score) {
  RdbWriter to = out();
  rdb_save_scored(to, member, score);
}

void RdbPieces::path(Slice path, CollectionView hash) {
  RdbWriter to = out();
  rdb_save_path(to, path, hash);
}

void RdbPieces::vector(const vec::VectorSet& set, uint32_t id) {
  RdbWriter to = out();
  ModuleWriter parts(to);
  rdb_save_vector(parts, set, id);
}

void RdbPieces::list_node(const ListNodeView& node) {
  RdbWriter to = out();
  rdb_save_node(to, node);
}

void RdbPieces::stream_node(const StreamId& id, const ListpackView& entries) {
  RdbWriter to = out();
  rdb_save_node(to, id, entries);
}

void RdbPieces::groups(size_t n) {
  RdbWriter to = out();
  to.bytes(numbers_);
  to.length(n);
}

void RdbPieces::group(Slice name, const StreamId& last_id, int64_t entries_read, size_t pending) {
  RdbWriter to = out();
  rdb_save_group(to, name, last_id, entries_read, pending);
}

void RdbPieces::pending(const StreamId& id, int64_t delivered_ms, uint64_t deliveries, Slice /*consumer*/) {
  RdbWriter to = out();
  rdb_save_pending(to, id, delivered_ms, deliveries);
  if (chunk->size() >= kChunkBytes) next();
}

void RdbPieces::consumers(size_t n) { out().length(n); }

void RdbPieces::consumer(Slice name, int64_t seen_ms, int64_t active_ms, size_t pending) {
  RdbWriter to = out();
  rdb_save_consumer(to, name, seen_ms, active_ms, pending);
}

void RdbPieces::consumer_pending(const StreamId& id) {
  RdbWriter to = out();
  rdb_save_raw_id(to, id);
  if (chunk->size() >= kChunkBytes) next();
}

void RdbPieces::end() {
  if (module_) {
    RdbWriter to = out();
    ModuleWriter(to).end();
  }
  ended_ = true;
  waiting_.push_back(std::move(chunk_));
  chunk = nullptr;
  records_.ended(this, std::move(waiting_));
}

}  // namespace kvasir
