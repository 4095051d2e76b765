#include "search/index/live_index.h"

#include <algorithm>

#include "base/system/clock.h"

namespace kvasir::search {

namespace {

// Up to this many vectors of a graph wait for background work to link them. Beyond that each write links one
// itself, which slows a writer down to the speed at which the graph grows.
constexpr size_t kMaxUnlinkedVectors = 256;

}  // namespace

void LiveIndex::note_change(Slice key) {
  // A scan that has not begun will find the key. That is the case throughout a load.
  if (!scan_->begun && index_.documents().size() == 0) return;
  const size_t unlinked = index_.unlinked_vectors();
  update(key, find(key));
  if (pinned()) return keep_overlay_close();
  if (restorers_.empty() && index_.unlinked_vectors() > unlinked) index_.link_vectors(kMaxUnlinkedVectors);
}

void LiveIndex::note_stale(Slice key, const Entry* e) {
  constexpr size_t kBytesPerStaleKey = 96;
  auto& [name, stale] = *stale_keys_.try_emplace(String(key.data, key.size)).first;
  if (!has_pin_state()) return;
  const Document* const document = index_.find(key);
  if (document != nullptr) {
    stale.id = document->id;
  } else if (stale.id == kNoId) {
    stale.id = reserve_id();
  }
  for (LiveOverlay& one : pin_.overlays) one.unread.try_emplace(stale.id, name.data(), name.size());
  size_t& bytes = stale.bytes;
  if (e != nullptr || bytes > 0) return;
  bytes = kBytesPerStaleKey + key.size;
  if (document != nullptr) bytes += index_.bytes().total() / index_.documents().size();
  retained_bytes_ += bytes;
  retained->documents += bytes;
}

Id LiveIndex::reserve_id() {
  const Id id = index_.documents().next_free(pin_.next_id);
  pin_.next_id = size_t{id} + 1;
  return id;
}

// The index is about to read the key. Returns the id for a new document, or kNoId if any will do.
Id LiveIndex::take_stale(Slice key) {
  const auto stale = stale_keys_.find(key.view());
  if (stale == stale_keys_.end())
    return has_pin_state() && index_.find(key) == nullptr ? reserve_id() : kNoId;
  const StaleKey taken = stale->second;
  for (LiveOverlay& one : pin_.overlays) {
    CHECK(!one.is_in_use());
    one.unread.erase(taken.id);
    one.overlay->withdraw(key, taken.id);
  }
  if (taken.bytes > 0) {
    retained_bytes_ -= taken.bytes;
    retained->documents -= taken.bytes;
  }
  if (refused_key_ == key.view()) refused_key_.reset();
  stale_keys_.erase(stale);
  if (stale_keys_.empty()) pin_ = {};
  return taken.id;
}

void LiveIndex::note_expiry(const Entry* e) {
  const int64_t now_ms = keyspace_.now_ms;
  if (e != nullptr && e->type() == schema().key_type) {
    const FieldClock clock{.hidden_before = now_ms};
    if (clock.hides(e->expire_ms())) {
      expired_until_ms_ = std::max(expired_until_ms_, e->expire_ms());
    } else if (!schema().is_json() && hash_has_deadlines(e->collection()) &&
               clock.hides(hash_earliest_deadline(e->collection()))) {
      expired_until_ms_ = std::max(expired_until_ms_, now_ms - 1);
    }
  }
}

void LiveIndex::update(Slice key, const Entry* e) {
  if (restoring_ || is_being_written(e)) return note_stale(key, e);
  const int64_t now_ms = keyspace_.now_ms;
  note_expiry(e);
  if (pinned()) {
    if (stale_keys_.contains(key.view()) || !index_.agrees_with(key, e, now_ms)) note_stale(key, e);
    return;
  }
  // Expiry changes a document although its key has not been written.
  for (IndexReader* const reader : readers_) {
    if (e != nullptr) reader->before_change(keyspace_.db(db), *e);
  }
  const Id preferred = take_stale(key);
  if (index_.update(key, e, now_ms, room(), preferred)) return;
  note_stale(key, e);
  refused_key_ = key.str();
}

void LiveIndex::rescan(std::shared_ptr<KeyScan> scan) {
  CHECK(!scan->begun);
  if (!pinned()) pin_ = {};
  if (is_scanning()) scan_->members.remove(this, schema().prefixes);
  scan_ = std::move(scan);
  scan_->members.add(this, schema().prefixes);
}

void LiveIndex::detach() {
  CHECK(!has_readers());
  if (is_scanning()) scan_->members.remove(this, schema().prefixes);
  scan_.reset();
  pin_ = {};
  retained->documents -= retained_bytes_;
}

void LiveIndex::extend(Schema schema) {
  CHECK(!has_readers());
  index_.extend(std::move(schema));
}

std::shared_ptr<const GraphPieces> LiveIndex::saved_graph(size_t field) const {
  const auto restorer = std::ranges::find(restorers_, field, &GraphRestorer::field);
  return restorer == restorers_.end() ? nullptr : restorer->pieces();
}

void LiveIndex::add_saved_graph(size_t field, std::string piece) {
  if (field >= schema().fields.size() || !schema().fields[field].vector.hnsw) return;
  CHECK(index_.documents().size() == 0);
  auto restorer = std::ranges::find(restorers_, field, &GraphRestorer::field);
  if (restorer == restorers_.end()) restorer = restorers_.emplace(restorer, field);
  restorer->add_piece(std::move(piece));
}

bool LiveIndex::is_current() const {
  return !is_scanning() && restorers_.empty() && stale_keys_.empty() && !clock_went_back() &&
         index_.first_expired(keyspace_.now_ms) == nullptr;
}

bool LiveIndex::catch_up(uint64_t until_us) {
  refused_key_.reset();
  while (!is_current()) {
    pin_.is_awaited = pinned();
    if (pinned() || !step() || refused_key_) return false;
    if (mono_us() >= until_us) return is_current();
  }
  return true;
}

// False: the next step has to wait for a long command.
bool LiveIndex::step() {
  if (clock_went_back()) {
    // Keys that had expired but were not deleted may be visible again.
    expired_until_ms_ = INT64_MIN;
    rescan(std::make_shared<KeyScan>());
  }
  // Stale keys come first, so that a scan does not go on while memory is short.
  if (is_scanning() && !restoring_ && stale_keys_.empty()) {
    scan_step();
  } else if (restoring_ || (!restorers_.empty() && stale_keys_.empty())) {
    restore_step();
  } else {
    const auto stale = stale_keys_.begin();
    const bool expired = stale == stale_keys_.end();
    const std::string key =
        expired ? index_.first_expired(keyspace_.now_ms)->key().str() : std::string(stale->first);
    const Entry* const e = find(key);
    if (is_being_written(e)) return false;
    update(key, e);
  }
  return true;
}

void LiveIndex::restore_step() {
  restoring_ = restorers_.back().step(index_);
  if (!restoring_) restorers_.pop_back();
}

// Unlike Database::scan(), it includes hidden slots: see search/query/scope.h.
void LiveIndex::scan_step() {
  const Database& database = keyspace_.db(db);
  KeyScan& scan = *scan_;
  scan.begun = true;
  for (; scan.slot < Database::kSlots; scan.slot = database.next_with_dict(scan.slot + 1), scan.cursor = 0) {
    const SlotDict* const dict = database.slot(scan.slot);
    if (dict == nullptr || dict->keys.empty()) continue;
    scan.cursor = dict->keys.scan(scan.cursor, [&](const Entry* e) {
      scan.keys++;
      scan.members.for_each_covering(e->key(), [&](LiveIndex& member) { member.update(e->key(), e); });
    });
    if (scan.cursor == 0) scan.slot = database.next_with_dict(scan.slot + 1);
    break;
  }
  scan.done = scan.slot >= Database::kSlots;
  if (scan.done) scan.members = {};
}

bool LiveIndex::has_work() const {
  return !pinned() && !refused_key_ &&
         (is_scanning() || !restorers_.empty() || !stale_keys_.empty() || index_.unlinked_vectors() > 0);
}

void LiveIndex::run_background(uint64_t until_us) {
  if (pinned() || !catch_up(until_us)) return;
  while (index_.link_vectors(0) && mono_us() < until_us) {
  }
}

bool LiveIndex::is_indexing() const {
  if (is_scanning() || !restorers_.empty() || refused_key_) return true;
  for (size_t i = 0; i < schema().fields.size(); i++) {
    const vec::Graph* graph = index_.field(i).graph.get();
    if (graph != nullptr && graph->pending() > kMaxUnlinkedVectors) return true;
  }
  return false;
}

// With an HNSW field, reading the keys counts as the first half and linking as the second.
double LiveIndex::progress() const {
  if (!is_indexing()) return 1;
  const auto share = [](size_t part, size_t whole) {
    return static_cast<double>(std::min(part, whole)) / static_cast<double>(whole + 1);
  };
  size_t vectors = 0;
  bool has_graph = false;
  for (size_t i = 0; i < schema().fields.size(); i++) {
    if (!schema().fields[i].vector.hnsw) continue;
    has_graph = true;
    vectors += index_.field(i).graph->size();
  }
  if (is_scanning()) return share(scan_->keys, keyspace_.db(db).all_keys()) / (has_graph ? 2 : 1);
  return (1 + share(vectors - index_.unlinked_vectors(), vectors)) / 2;
}

void LiveIndex::add_reader(IndexReader* reader) {
  readers_.push_back(reader);
  if (pins_++ == 0) pinned_at_us_ = mono_us();
}

void LiveIndex::unpin() {
  if (--pins_ > 0) return;
  keep_one_overlay();
  const uint64_t now_us = mono_us();
  linking_until_us_ = now_us + (now_us - pinned_at_us_);
}

bool LiveIndex::needs_time_to_link() const {
  return (pinned() || mono_us() < linking_until_us_) && is_indexing();
}

bool LiveIndex::defrag(Relocator& relocator) {
  if (has_pin_state() || restoring_) return false;
  if (const Id id = index_.documents().next(defrag_document_); id != kNoId) {
    index_.defrag(id, find(index_.document(id).key()), relocator);
    defrag_document_ = size_t{id} + 1;
    return true;
  }
  if (defrag_field_ == schema().fields.size()) {
    defrag_document_ = defrag_field_ = 0;
    return false;
  }
  vec::Graph* const graph = index_.graph(defrag_field_);
  if (graph == nullptr || !graph->defrag(&defrag_cursor_, relocator)) {
    defrag_field_++;
    defrag_cursor_ = 0;
  }
  return true;
}

}  // namespace kvasir::search
