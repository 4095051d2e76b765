#include "persist/rdb/rdb_save.h"

#include <algorithm>
#include <cstdio>
#include <iterator>
#include <utility>

#include "keyspace/tier/cold_values.h"
#include "persist/rdb/rdb_object.h"
#include "types/type_registry.h"

namespace kvasir {

uint16_t rdb_version_for(const Database& db, uint16_t version) {
  for (const TypeDescriptor& type : kTypeRegistry) {
    if (db.collections(type.id) > 0) version = rdb_version_for(type.id, version);
  }
  return version;
}

void RdbFileTarget::begin(std::span<const Size> databases) {
  for (const Size& size : databases) databases_.push_back({size, false});
  // The version is raised only for data that needs it, so that older servers can read every other file.
  uint16_t& version = options_.header.version;
  for (size_t db = 0; db < databases.size() && version >= kRdbVersion; db++) {
    if (databases[db].keys > 0) version = rdb_version_for(ks_.db(static_cast<int>(db)), version);
  }
  chunk_ = writer_.take_chunk();
  chunk = chunk_.get();
  RdbWriter to = out();
  rdb_write_header(to, options_.header);
}

bool RdbFileTarget::entry(int db, int slot, const Entry& e) {
  if (unstorable_ || failed_) return false;
  if (db != db_) {
    RdbWriter to = out();
    select(to, db);
    db_ = db;
    slot_ = -1;
  }
  if (ks_.clustered() && slot != slot_) enter_slot(slot);
  RdbWriter to = out();
  if (rdb_write_entry(to, e, options_of(e))) return true;
  unstorable_ = e.key().str();
  return false;
}

std::unique_ptr<CollectionSink> RdbFileTarget::open(int db, int /*slot*/, const Entry& e, size_t elements) {
  if (unstorable_ || failed_) return nullptr;
  auto record = std::make_unique<RdbPieces>(static_cast<RdbRecords*>(this), writer_.compresses(),
                                            options_.back_length, chunk_->memory());
  pieces_.push_back(record.get());
  RdbWriter to = record->out();
  select(to, db);
  // The caller falls back to entry(), which reports the key as unstorable.
  if (!rdb_write_entry_head(to, e, options_of(e))) return nullptr;
  record->begin(e, elements);
  if (pieces_.size() == 1) go_first();
  return record;
}

void RdbFileTarget::go_first() {
  if (!chunk_->empty()) put(std::exchange(chunk_, writer_.take_chunk()));
  chunk = chunk_.get();
  db_ = slot_ = -1;
  pieces_.front()->go();
}

void RdbFileTarget::ended(const RdbPieces* record, std::vector<std::unique_ptr<Chunk>> rest) {
  if (record != pieces_.front()) {
    on_abandoned(record);
    db_ = slot_ = -1;
    // Short records share a chunk, because every chunk keeps some memory even when it is spilled.
    if (rest.size() == 1) {
      chunk_->append(*rest.front());
      if (chunk_->size() >= kChunkBytes) next();
      return;
    }
    if (!chunk_->empty()) next();
    rest.back()->park();
    std::move(rest.begin(), rest.end(), std::back_inserter(waiting_));
    return;
  }
  pieces_.pop_front();
  for (auto& full : rest) put(std::move(full));
  for (auto& full : std::exchange(waiting_, {})) put(std::move(full));
  if (!pieces_.empty()) go_first();
}

void RdbFileTarget::on_abandoned(const RdbPieces* record) {
  // The record is nearly always the first or the last of pieces_, so check the front and then search from the
  // back.
  if (record == pieces_.front()) return pieces_.pop_front();
  pieces_.erase(std::prev(std::find(pieces_.rbegin(), pieces_.rend(), record).base()));
}

RdbEntryOptions RdbFileTarget::options_of(const Entry& e) const {
  RdbEntryOptions how{options_.header.version, options_.access, 0};
  if (how.access == RdbAccess::kIdle) {
    how.access_value = ks_.idle_seconds(e);
  } else if (how.access == RdbAccess::kFrequency) {
    how.access_value = ks_.lfu_frequency(e);
  }
  return how;
}

bool RdbFileTarget::write_trailer_field() {
  RdbField field;
  if (failed_ || !options_.trailer || !options_.trailer(&field)) return false;
  RdbWriter to = out();
  rdb_write_field(to, field.name, field.value);
  return true;
}

void RdbFileTarget::end() {
  while (write_trailer_field()) {
  }
  RdbWriter to = out();
  rdb_write_end(to);
  chunk_->checksum_follows = true;
  chunk = nullptr;
  writer_.push(std::move(chunk_));
  writer_.finish();
}

void RdbFileTarget::next() {
  if (pieces_.empty()) {
    put(std::exchange(chunk_, writer_.take_chunk()));
  } else {
    chunk_->park();
    waiting_.push_back(std::exchange(chunk_, writer_.take_chunk()));
  }
  chunk = chunk_.get();
}

void RdbFileTarget::put(std::unique_ptr<Chunk> full) {
  writer_.push(std::move(full));
  failed_ = writer_.error().operation != nullptr;
  if (options_.wait) writer_.wait_for_room();
}

void RdbFileTarget::select(RdbWriter& to, int db) {
  rdb_write_select(to, db);
  Part& part = databases_[static_cast<size_t>(db)];
  if (part.begun) return;
  part.begun = true;
  rdb_write_sizes(to, part.size.keys, part.size.expires);
}

// Writes the table size hints: slot, keys, keys with a deadline, hashes with field deadlines.
void RdbFileTarget::enter_slot(int slot) {
  slot_ = slot;
  const SlotDict* d = ks_.db(db_).slot(slot);
  if (d == nullptr) return;
  char text[96];
  const int n =
      snprintf(text, sizeof text, "%d,%zu,%zu,%zu", slot, d->keys.size(), d->keys.marked(), d->dated_hashes);
  RdbWriter to = out();
  rdb_write_field(to, "slot-info", {text, static_cast<size_t>(n)});
}

bool deliver_all(Keyspace& ks, SnapshotTarget& target, const std::function<void()>& after_each) {
  ks.announce_snapshot();
  std::vector<SnapshotTarget::Size> sizes;
  sizes.reserve(static_cast<size_t>(ks.databases()));
  for (int i = 0; i < ks.databases(); i++) sizes.push_back({ks.db(i).all_keys(), ks.db(i).all_expires()});
  target.begin(sizes);
  for (int i = 0; i < ks.databases(); i++) {
    Database& db = ks.db(i);
    // Includes hidden slots.
    for (int s = db.next_with_dict(0); s < Database::kSlots; s = db.next_with_dict(s + 1)) {
      const SlotDict* const dict = db.slot(s);
      const bool is_complete = scan_reading_ahead(dict->keys, [&](const Entry& e) {
        if (!(e.is_cold() ? target.entry(i, s, *resident_copy(e)) : target.entry(i, s, e))) return false;
        after_each();
        return true;
      });
      if (!is_complete) return false;
    }
  }
  target.end();
  return true;
}

}  // namespace kvasir
