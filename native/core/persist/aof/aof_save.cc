#include "persist/aof/aof_save.h"

#include "persist/aof/aof_object.h"

namespace kvasir {

bool AofTarget::entry(int db, int /*slot*/, const Entry& e) {
  AofCommands out = commands(db);
  aof_write_entry(out, e);
  done();
  return true;
}

std::unique_ptr<CollectionSink> AofTarget::open(int db, int /*slot*/, const Entry& e, size_t /*elements*/) {
  return std::make_unique<AofPieces>(static_cast<AofOutput*>(this), db, e, chunk_->memory());
}

AofCommands AofTarget::commands(int db) {
  AofCommands out(chunk_.get());
  if (db != db_) aof_write_select(out, db);
  db_ = db;
  return out;
}

void AofTarget::done() {
  if (chunk_->size() >= ChunkSink::kChunkBytes) flush();
}

void AofTarget::flush() {
  if (!chunk_->empty()) chunk_ = exchange_chunk(std::move(chunk_));
}

void AofFileTarget::begin(std::span<const Size> /*databases*/) {
  if (second_ != 0) aof_write_time(&chunk().bytes, second_);
  AofCommands out(&chunk());
  for (const std::string& source : libraries_) aof_write_library(out, source);
  for (const SlotImport& import : imports_) aof_write_slot_import(out, import);
  out.written(preamble);
}

std::unique_ptr<Chunk> AofFileTarget::exchange_chunk(std::unique_ptr<Chunk> complete) {
  writer_.push(std::move(complete));
  if (wait_) writer_.wait_for_room();
  return writer_.take_chunk();
}

void AofFileTarget::end() {
  flush();
  writer_.finish();
}

}  // namespace kvasir
