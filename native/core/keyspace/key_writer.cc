#include "keyspace/key_writer.h"

#include <utility>

#include "keyspace/adaptive/adaptive_policy.h"
#include "keyspace/value.h"

namespace kvasir {

void KeyWriter::find(Lookup lookup) {
  if (lookup == Lookup::kRead) {
    entry_ = const_cast<Entry*>(ks_.lookup_read(db_, key_));
  } else {
    slot_ = db_.find_slot(key_);
    if (!slot_) {
      if (lookup == Lookup::kDelete && ks_.adaptive != nullptr)
        ks_.adaptive->on_delete_missing(db_, key_.hash);
      return;
    }
    Entry* const e = slot_.get();
    if ((lookup == Lookup::kWrite || lookup == Lookup::kOverwrite) && ks_.expired(*e))
      return ks_.expire_for_write(db_, key_);
    if (lookup == Lookup::kDelete && ks_.expire_if_due(db_, key_, *e) == Expiry::kDeleted) return;
    entry_ = e;
    version_ = ks_.table_version_;
  }
  if (entry_ == nullptr) return;
  ks_.end_hold_on(db_, *entry_);
  if (ks_.no_touch) return;
  if (lookup == Lookup::kWrite) {
    ks_.touch(db_, entry_);
  } else if (lookup == Lookup::kOverwrite) {
    ks_.touch_for_replace(entry_);
  }
}

EntrySlot KeyWriter::slot() const {
  DCHECK(exists());
  return version_ == ks_.table_version_ ? slot_ : db_.find_slot(key_);
}

void KeyWriter::add_or_replace(Entry* e) {
  store_collection();
  // Even if !exists(), the table may have the key: a read-only replica hides expired keys without deleting
  // them.
  const EntrySlot old = exists() ? slot() : db_.find_or_prepare(key_, &room_);
  if (old) {
    if (!exists()) ks_.table_version_++;
    ks_.replace(db_, key_, old, e);
  } else {
    ks_.add(db_, key_, room_, e);
  }
  entry_ = e;
}

void KeyWriter::set_expire(int64_t expire_ms) {
  expect_declaration();
  store_collection();
  entry_ = ks_.set_expire(db_, key_, slot(), expire_ms);
}

void KeyWriter::remove(bool lazy) {
  expect_declaration();
  store_collection();
  ks_.remove(db_, key_, slot(), lazy);
  entry_ = nullptr;
}

Entry* KeyWriter::take() {
  expect_declaration();
  store_collection();
  ks_.changing(db_, key_, entry_);
  Entry* const e = ks_.take(db_, key_, slot());
  entry_ = nullptr;
  return e;
}

[[gnu::always_inline]] inline void KeyWriter::store_collection() {
  if ((pending_ & kStore) == 0) return;
  pending_ &= ~kStore;
  entry_->set_collection(collection_);
  db_.rebook(key_.slot, booked_, value_ops(entry_->type())->charge(collection_));
  if (Keyspace::may_be_indexed(*entry_)) ks_.reindex_hash(db_, key_.slot, entry_);
}

void KeyWriter::queue_event(uint32_t event_class, const char* event) {
  if ((pending_ & kEvents) == 0) event_count_ = 0;
  pending_ |= kEvents;
  CHECK(event_count_ < kMaxEvents);
  events_[event_count_++] = {event_class, static_cast<uint32_t>(ks_.event_fields_.size()), event};
}

void KeyWriter::name_field(Slice field) {
  if (ks_.notifies_fields()) ks_.event_fields_.push_back(field);
}

void KeyWriter::queue_field_event(const char* event, std::span<const Slice> fields, size_t step) {
  if (ks_.notifies_fields()) {
    for (size_t i = 0; i < fields.size(); i += step) ks_.event_fields_.push_back(fields[i]);
  }
  queue_event(kNotifyHash, event);
}

[[gnu::noinline]] void KeyWriter::send_events() {
  std::vector<Slice>& fields = ks_.event_fields_;
  size_t sent = 0;
  for (const QueuedEvent& event : std::span(events_, event_count_)) {
    ks_.notify(event.event_class, event.name, key_.key, db_);
    if (event.fields_end == sent) continue;
    ks_.signals_->notify_fields(event.name, key_.key, {&fields[sent], event.fields_end - sent}, db_.id());
    sent = event.fields_end;
  }
  DCHECK(sent == fields.size());
  fields.clear();
  if (fields.capacity() > Keyspace::kMaxFields) fields = std::vector<Slice>();
}

void KeyWriter::finish_pending() {
  if (pending_ == kStore) {
    const auto size = value_ops(entry_->type())->size;
    if (size == nullptr || size(collection_) != 0) return store_collection();
  }
  if (pending_ != kNotifyObservers) return finish_all();
  pending_ = 0;
  ks_.modified(db_, key_.key, key_.hash, true);
}

[[gnu::noinline]] void KeyWriter::finish_all() {
  bool emptied = false;
  if ((pending_ & kStore) != 0) {
    const CollectionOps& ops = *value_ops(entry_->type());
    emptied = (pending_ & kEmptied) != 0 || (ops.size != nullptr && ops.size(collection_) == 0);
    store_collection();
    if (emptied) {
      ks_.remove(db_, key_, slot(), ks_.lazyfree_server_del);
      entry_ = nullptr;
    }
  }
  const uint8_t pending = std::exchange(pending_, 0);
  if ((pending & kNotifyObservers) != 0) ks_.modified(db_, key_.key, key_.hash, (pending & kByServer) == 0);
  if ((pending & kWake) != 0 && exists()) ks_.ready(db_, key_.key, entry_->type());
  if ((pending & kEvents) != 0) send_events();
  if (emptied) ks_.notify(kNotifyGeneric, "del", key_.key, db_);
}

void KeyWriter::register_open() {
  for (const KeyWriter* other : ks_.open_writers_) CHECK(&other->db_ != &db_ || other->name() != name());
  ks_.open_writers_.push_back(this);
  undeclared_ = declared_change_ = false;
}

size_t KeyWriter::collection_size() const {
  const auto size = value_ops(entry_->type())->size;
  return size == nullptr || (pending_ & kEmptied) != 0 ? 0 : size(collection_);
}

void KeyWriter::verify_declaration() const {
  if (undeclared_) fatal("ASSERTION FAILED: a key was edited without a declaration of the change");
  if ((pending_ & kStore) != 0 && !declared_change_ && collection_size() != size_before_)
    fatal("ASSERTION FAILED: a collection that was declared unchanged has a different size");
}

void UndoableEdit::record(const Undo& undo, size_t max_bytes) {
  key_->entry_->set_collection(key_->collection_);
  Snapshots::before_undoable_change(*key_->db_.slot(key_->key_.slot), key_->entry_, &undo, max_bytes);
}

void UndoableEdit::keep_whole_value() {
  key_->entry_->set_collection(key_->collection_);
  key_->hand_over();
}

}  // namespace kvasir
