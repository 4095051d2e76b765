#include "keyspace/defrag_scan.h"

#include "base/compression/compressed_string.h"
#include "base/system/clock.h"
#include "keyspace/value.h"

namespace kvasir {

void DefragScan::restart() {
  db_ = slot_ = 0;
  index_ = 0;
  skipped_ = false;
  unfinished_.clear();
}

bool DefragScan::step(uint64_t until_us) {
  if (db_ == keyspace_.databases()) return false;
  Database& db = keyspace_.db(db_);
  slot_ = db.next_with_dict(slot_);
  if (!unfinished_.empty()) {
    step_unfinished(db, until_us);
  } else if (slot_ < Database::kSlots) {
    step_slot(db, *db.mutable_slot(slot_), until_us);
  } else if (!db.hash_deadlines_.defrag(&index_, relocator)) {
    db_++;
    slot_ = 0;
  }
  return true;
}

void DefragScan::step_slot(Database& db, SlotDict& dict, uint64_t until_us) {
  const auto visit_entry = [&](Entry* e) { return visit(db, e, until_us); };
  if (!dict.keys.defrag(&index_, relocator, visit_entry)) slot_++;
}

void DefragScan::step_unfinished(Database& db, uint64_t until_us) {
  UnfinishedKey& key = unfinished_.back();
  const EntrySlot slot = db.find_slot(keyspace_.ref(db, key.name));
  const uint64_t hits = relocator.hits;
  const bool more =
      slot && may_scan_collection(*slot.get()) && scan_collection(slot.get(), key.cursor, until_us);
  key.moved = key.moved || relocator.hits != hits;
  if (more) return;
  count_key(key.moved);
  unfinished_.pop_back();
}

// Moving an entry keeps its walk bits (entry.h), so a snapshot that has yet to reach the entry is not
// affected.
Entry* DefragScan::visit(Database& db, Entry* e, uint64_t until_us) {
  const uint64_t hits = relocator.hits;
  if (relocator.should_move(e)) e = move_entry(db, e);
  if (e->has_resident_buffer()) {
    e->set_buffer(relocator.relocate_buffer(e->buffer()));
  } else if (e->is_compressed()) {
    e->set_compressed(relocator.relocate(e->compressed()));
  } else if (may_scan_collection(*e)) {
    e->set_pointer(relocator.relocate(e->pointer<void>()));
    if (DefragCursor cursor; scan_collection(e, cursor, until_us)) {
      unfinished_.push_back({e->key().str(), std::move(cursor), relocator.hits != hits});
      return e;
    }
  }
  count_key(relocator.hits != hits);
  return e;
}

Entry* DefragScan::move_entry(Database& db, Entry* e) {
  const bool filed = e->type() == Type::kHash && FiledHash::deadline(e) != kNoExpiry;
  if (filed) db.hash_deadlines_.remove(e, FiledHash::deadline(e));
  e = relocator.move(e);
  if (filed) db.hash_deadlines_.add(e);
  return e;
}

// A collection that a snapshot is reading in pieces must not move, because the snapshot points into it.
bool DefragScan::may_scan_collection(const Entry& e) {
  if (e.type() == Type::kString) return false;
  const bool open = value_walked(e);
  skipped_ = skipped_ || open;
  return !open;
}

bool DefragScan::scan_collection(Entry* e, DefragCursor& cursor, uint64_t until_us) {
  const uint64_t before = relocator.visited();
  while (value_ops(e->type())->defrag(e->collection(), cursor, relocator)) {
    if (relocator.visited() - before >= max_fields || mono_us() >= until_us) return true;
  }
  return false;
}

}  // namespace kvasir
