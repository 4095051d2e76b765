#include "persist/aof/aof_pieces.h"

#include <utility>

#include "base/math/numbers.h"
#include "base/strings/lzf.h"
#include "persist/element_codec.h"
#include "types/list/list.h"

namespace kvasir {

AofPieces::AofPieces(AofOutput* out, int db, const Entry& e, SnapshotMemory* memory)
    : out_(*out),
      db_(db),
      key_(e.key().str()),
      add_(codec_of(e.type())->aof_add),
      charge_(memory, SnapshotCharge::Account::kBuffers) {
  AofCommands trailer(&trailer_);
  if (const auto write = codec_of(e.type())->aof_write_metadata) write(trailer, key_, e.collection());
  aof_write_deadline(trailer, e);
}

AofCommands AofPieces::item() {
  if (count_ == AofCommands::kItemsPerCommand || items_.size() >= ChunkSink::kChunkBytes) flush();
  charge_.set(items_.capacity());
  count_++;
  return AofCommands(&items_);
}

void AofPieces::flush() {
  if (count_ == 0) return;
  AofCommands out = out_.commands(db_);
  out.begin(2 + count_ * add_.args_per_item);
  out.arg(Slice(add_.name));
  out.arg(key_);
  out.written(items_);
  out_.done();
  items_.clear();
  count_ = 0;
}

AofCommands AofPieces::single_item() {
  flush();
  AofCommands out = out_.commands(db_);
  out.begin(2 + add_.args_per_item);
  out.arg(Slice(add_.name));
  out.arg(key_);
  return out;
}

void AofPieces::field(const HashField& f) {
  const HashValue value(f);
  if (value.deadline != kNoExpiry) {
    AofCommands out = out_.commands(db_);
    aof_write_dated_field(out, key_, f.field(), value);
    return out_.done();
  }
  const bool pin = StringPin::suits(value.buffer);
  AofCommands out = pin ? single_item() : item();
  out.arg(f.field());
  out.arg(value.text, value.buffer);
  if (pin) out_.done();
}

void AofPieces::member(Slice member) { item().arg(member); }

void AofPieces::scored(Slice member, double score) {
  AofCommands out = item();
  out.arg(score);
  out.arg(member);
}

void AofPieces::path(Slice path, CollectionView hash) {
  AofCommands out = out_.commands(db_);
  aof_write_path(out, key_, path, hash);
  out_.done();
}

void AofPieces::vector(const vec::VectorSet& set, uint32_t id) {
  AofCommands out = out_.commands(db_);
  aof_write_vector(out, key_, set, id, std::exchange(first_vector_, false));
  out_.done();
}

void AofPieces::list_node(const ListNodeView& node) {
  if (StringPin::suits(node.buffer)) {
    single_item().arg(node.bytes, node.buffer);
    return out_.done();
  }
  std::string unpacked;
  Slice bytes = node.bytes;
  if (bytes.size < node.size) {
    unpacked.resize(node.size);
    lzf_decompress(bytes, unpacked.data(), unpacked.size());
    bytes = unpacked;
  }
  if (node.plain) return item().arg(bytes);
  const Listpack lp(const_cast<char*>(bytes.data));
  char number[kInt64Chars + 1];
  for (Listpack::Pos at = lp.first(); at != Listpack::kNone; at = lp.next(at)) {
    item().arg(lp.get(at).str(number));
  }
}

void AofPieces::stream_node(const StreamId& id, const ListpackView& entries) {
  AofCommands out = out_.commands(db_);
  aof_write_node(out, key_, id, entries);
  out_.done();
}

void AofPieces::group(Slice name, const StreamId& last_id, int64_t entries_read, size_t /*pending*/) {
  group_ = name.str();
  AofCommands out = out_.commands(db_);
  aof_write_group(out, key_, name, last_id, entries_read);
  out_.done();
}

void AofPieces::pending(const StreamId& id, int64_t delivered_ms, uint64_t deliveries, Slice consumer) {
  AofCommands out = out_.commands(db_);
  aof_write_pending(out, key_, group_, consumer, id, delivered_ms, deliveries, &released_);
  out_.done();
}

void AofPieces::consumers(size_t /*n*/) {
  AofCommands out = out_.commands(db_);
  aof_write_pending_end(out, key_, group_, std::exchange(released_, {}));
  out_.done();
}

// Consumers with pending entries were already created by XCLAIM.
void AofPieces::consumer(Slice name, int64_t /*seen_ms*/, int64_t /*active_ms*/, size_t pending) {
  if (pending > 0) return;
  AofCommands out = out_.commands(db_);
  aof_write_consumer(out, key_, group_, name);
  out_.done();
}

void AofPieces::end() {
  flush();
  out_.commands(db_).written(trailer_);
  out_.done();
}

}  // namespace kvasir
