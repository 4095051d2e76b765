#include "search/index/index.h"

#include <algorithm>

#include "types/hash/shared_value.h"

namespace kvasir::search {

namespace {

// Calls visit(NumberKey) for each entry that a NUMERIC or GEO field of the document has in its tree.
template <class F>
void for_each_number(const Document* document, size_t field, FieldType type, const F& visit) {
  if (document == nullptr) return;
  const std::span<const Id> words = document->words(field);
  for (size_t i = 0; i < words.size() / kWordsPerNumber; i++) {
    double x = number_at(words, i);
    if (type == FieldType::kGeo) x = static_cast<double>(geo::score_of({x, number_at(words, ++i)}));
    visit(NumberKey{x, document->id});
  }
}

std::span<const Id> words_or_none(const Document* document, size_t field) {
  return document == nullptr ? std::span<const Id>() : document->words(field);
}

bool lacks_field(const Document* document, size_t field) {
  return document != nullptr && field < document->field_count && !document->has(field);
}

void sort_distinct(std::vector<Id>* ids, size_t from) {
  const auto begin = ids->begin() + static_cast<std::ptrdiff_t>(from);
  std::sort(begin, ids->end());
  ids->erase(std::unique(begin, ids->end()), ids->end());
}

// Deadlines beyond 2^53 ms lose digits, but are never reached.
NumberKey deadline_key(const Document& document) {
  return {static_cast<double>(document.deadline), document.id};
}

// About what the values add to an index. Each field has its own copy, even of the same source.
size_t estimated_bytes(const Field& field, const FieldValues& values) {
  constexpr size_t kBytesPerEntry = 32, kBytesPerTag = 96;
  size_t bytes = values.vector.size() + (values.numbers.size() + values.texts.size()) * kBytesPerEntry;
  if (!field.indexed) return bytes;
  for (const Slice text : values.texts) {
    bytes += field.type == FieldType::kText ? 2 * text.size : text.size + kBytesPerTag;
    if (!field.separator.empty())
      bytes += kBytesPerTag * static_cast<size_t>(std::ranges::count(text.view(), field.separator.front()));
  }
  return bytes;
}

}  // namespace

Index::Index(Schema schema) : schema_(schema) { extend(std::move(schema)); }

Index::~Index() {
  by_key_.clear([](Document* document) { mem_free(document); });
}

void Index::extend(Schema schema) {
  schema_ = std::move(schema);
  values_.resize(schema_.fields.size());
  while (fields_.size() < schema_.fields.size()) {
    const Field& field = schema_.fields[fields_.size()];
    FieldIndex& added = *fields_.emplace_back(std::make_unique<FieldIndex>());
    if (field.type != FieldType::kVector) continue;
    const vec::Space space = field.vector.space();
    const bool can_share = !schema_.is_json() && space.component_bytes() > HashField::kMaxEmbedded;
    added.graph = std::make_unique<vec::Graph>(
        space, field.vector.hnsw ? field.vector.degree : 0,
        can_share ? vec::Graph::Storage::kShared : vec::Graph::Storage::kInNodes);
  }
}

size_t Index::postings() const {
  size_t n = words_.postings();
  for (const auto& field : fields_) n += field->tags.postings() + field->numbers.size();
  return n;
}

IndexBytes Index::bytes() const {
  IndexBytes n;
  n.documents = document_bytes_ + documents_.bytes() + deadlines_.bytes();
  n.keys = by_key_.mem_bytes();
  n.postings = words_.posting_bytes();
  n.words = words_.dictionary_bytes();
  for (const auto& field : fields_) {
    n.postings += field->tags.posting_bytes() + field->numbers.bytes() + field->missing.bytes();
    n.tags += field->tags.dictionary_bytes();
    if (field->graph) n.vectors += field->graph->bytes();
  }
  return n;
}

bool Index::update(Slice key, const Entry* e, int64_t now_ms, size_t room, Id preferred) {
  // A server that is over its limit still accepts writes that remove part of a value.
  constexpr size_t kLeastRoomForEdit = 1 << 20;
  Document* document = by_key_.find(key, hash_bytes(key));
  const FieldClock clock{.hidden_before = now_ms};
  int64_t deadline = kNoExpiry;
  if (document != nullptr && document->field_count == fields_.size())
    room = std::max(room, kLeastRoomForEdit);
  const bool exists = e != nullptr && e->type() == schema_.key_type && is_visible(*e, clock, &deadline);
  const Reading reading = exists ? read_values(*e, document, clock, room) : Reading::kInvalid;
  if (reading == Reading::kTooLarge) {
    values_ = std::vector<FieldValues>(fields_.size());
    return false;
  }
  if (reading == Reading::kInvalid) {
    if (document != nullptr) replace(document, nullptr);
    return true;
  }
  for (size_t field = 0; field < fields_.size(); field++) {
    if (!differs(document, field)) continue;
    Document* const fresh = build(key, document);
    fresh->id = preferred;
    replace(std::exchange(document, fresh), fresh);
    break;
  }
  share_vectors(document->id);
  document->score = read_score(*e, schema_, clock);
  set_deadline(document, deadline);
  return true;
}

bool Index::agrees_with(Slice key, const Entry* e, int64_t now_ms) {
  const Document* const document = find(key);
  const FieldClock clock{.hidden_before = now_ms};
  int64_t deadline = kNoExpiry;
  if (e == nullptr || e->type() != schema_.key_type || !is_visible(*e, clock, &deadline))
    return document == nullptr;
  if (document == nullptr || document->deadline != deadline) return false;
  for (size_t i = 0; i < fields_.size(); i++) {
    if (!read_field(*e, schema_.fields[i], clock, &values_[i]).empty() || differs(document, i)) return false;
    const bool shares = graph(i) != nullptr && graph(i)->is_shared() && document->has(i);
    if (shares && graph(i)->buffer(document->id) != values_[i].buffer) return false;
  }
  return document->score == read_score(*e, schema_, clock);
}

Index::Reading Index::read_values(const Entry& e, const Document* old, const FieldClock& clock, size_t room) {
  size_t bytes = 0;
  for (size_t field = 0; field < fields_.size(); field++) {
    const std::string error = read_field(e, schema_.fields[field], clock, &values_[field]);
    if (!error.empty()) {
      for (IndexingErrors* errors : {&errors_, &fields_[field]->errors})
        *errors = {errors->count + 1, error, excerpt(e.key())};
      return Reading::kInvalid;
    }
    if (room == SIZE_MAX || !differs(old, field)) continue;
    bytes += sizeof(Document::Cell) + estimated_bytes(schema_.fields[field], values_[field]);
    if (bytes > room) return Reading::kTooLarge;
  }
  return Reading::kValid;
}

// A key that is written again with the same vector has it in a new buffer.
void Index::share_vectors(Id id) {
  for (size_t i = 0; i < fields_.size(); i++) {
    const StrBuf* const buffer = values_[i].buffer;
    if (buffer == nullptr || graph(i) == nullptr || !graph(i)->is_shared() || !graph(i)->contains(id))
      continue;
    if (const StrBuf*& held = graph(i)->buffer(id); held != buffer)
      std::exchange(held, buffer->retain())->release();
  }
}

bool Index::differs(const Document* old, size_t field) const {
  return old == nullptr || field >= old->field_count ||
         old->cells()[field].fingerprint != values_[field].fingerprint;
}

// Adds the new terms to their dictionaries and new nodes to their graphs, so replace() must follow.
Document* Index::build(Slice key, const Document* old) {
  std::vector<Document::Cell> cells;
  cells.reserve(fields_.size());
  std::vector<Id> words;
  uint32_t length = 0;
  for (size_t i = 0; i < fields_.size(); i++) {
    const Field& field = schema_.fields[i];
    const size_t begin = words.size();
    if (!differs(old, i)) {
      words.insert(words.end(), old->words(i).begin(), old->words(i).end());
    } else if (const std::vector<double>& numbers = values_[i].numbers; !numbers.empty()) {
      words.resize(begin + numbers.size() * kWordsPerNumber);
      memcpy(&words[begin], numbers.data(), numbers.size() * sizeof(double));
    } else if (field.indexed && field.type == FieldType::kText) {
      append_words(i, &words);
    } else if (field.indexed && field.type == FieldType::kTag) {
      append_tags(i, &words);
    } else if (field.vector.multiple) {
      append_nodes(i, old, &words);
    }
    for (size_t at = begin; field.type == FieldType::kText && at < words.size(); at++) {
      if (words[at] < kIdLimit) length++;
    }
    CHECK(words.size() <= UINT32_MAX);
    cells.push_back({values_[i].fingerprint, static_cast<uint32_t>(words.size())});
  }
  const size_t cell_bytes = cells.size() * sizeof(Document::Cell), word_bytes = words.size() * sizeof(Id);
  auto* const document = new (mem_alloc(sizeof(Document) + cell_bytes + word_bytes + key.size)) Document;
  document->key_size = static_cast<uint32_t>(key.size);
  document->length = length;
  document->field_count = static_cast<uint32_t>(cells.size());
  char* at = reinterpret_cast<char*>(document + 1);
  at = std::copy_n(reinterpret_cast<const char*>(cells.data()), cell_bytes, at);
  at = std::copy_n(reinterpret_cast<const char*>(words.data()), word_bytes, at);
  std::copy_n(key.data, key.size, at);
  return document;
}

void Index::append_words(size_t field, std::vector<Id>* out) {
  const size_t begin = out->size();
  for (const Slice text : values_[field].texts) {
    if (out->size() > begin) out->push_back(kValueEnd);
    if (text.empty() && schema_.fields[field].index_empty) out->push_back(words_.intern(""));
    for (Words words(text); words.next();) {
      const size_t stop = schema_.stop_words.find(words.word());
      out->push_back(stop == StopWords::kNone ? words_.intern(words.word())
                                              : kFirstStopWord + static_cast<Id>(stop));
    }
  }
}

void Index::append_tags(size_t i, std::vector<Id>* out) {
  const Field& field = schema_.fields[i];
  Terms& tags = fields_[i]->tags;
  const size_t begin = out->size();
  for (const Slice value : values_[i].texts) {
    const std::string_view text = value.view();
    for (size_t at = 0; at <= text.size();) {
      const size_t end = std::min(text.find_first_of(field.separator, at), text.size());
      const Slice tag = trim(text.substr(at, end - at));
      if (!tag.empty() || field.index_empty)
        out->push_back(field.case_sensitive ? tags.intern(tag) : tags.intern(lowercase(tag)));
      at = end + 1;
    }
  }
  sort_distinct(out, begin);
}

// Either may be nullptr. Takes `fresh`, which has the values in values_, and frees `old`.
void Index::replace(Document* old, Document* fresh) {
  const Id id = old != nullptr ? old->id : documents_.add(fresh, fresh->id);
  if (fresh != nullptr) fresh->id = id;
  bool text_changed = false;
  for (size_t field = 0; field < fields_.size(); field++) {
    if (fresh != nullptr && !differs(old, field)) continue;
    replace_field(field, id, old, fresh);
    text_changed |= schema_.fields[field].type == FieldType::kText;
  }
  if (text_changed) words_.update(id, distinct_words(old), distinct_words(fresh));
  if (old != nullptr) {
    set_deadline(old, kNoExpiry);
    by_key_.erase(old->key(), hash_bytes(old->key()));
    total_length_ -= old->length;
    document_bytes_ -= mem_usable(old);
    mem_free(old);
  }
  if (fresh == nullptr) return documents_.remove(id);
  documents_[id] = fresh;
  by_key_.insert_new(fresh, hash_bytes(fresh->key()));
  total_length_ += fresh->length;
  document_bytes_ += mem_usable(fresh);
}

void Index::replace_field(size_t i, Id id, const Document* old, const Document* fresh) {
  const Field& field = schema_.fields[i];
  FieldIndex& index = *fields_[i];
  if (!field.indexed) return;
  if (field.index_missing && lacks_field(old, i)) index.missing.remove(id);
  if (field.index_missing && lacks_field(fresh, i)) index.missing.add(id);
  switch (field.type) {
    case FieldType::kText:
      break;
    case FieldType::kTag:
      index.tags.update(id, words_or_none(old, i), words_or_none(fresh, i));
      break;
    case FieldType::kNumeric:
    case FieldType::kGeo:
      for_each_number(old, i, field.type, [&](NumberKey key) { index.numbers.erase(key); });
      for_each_number(fresh, i, field.type, [&](NumberKey key) { index.numbers.insert(key, {}); });
      break;
    case FieldType::kVector:
      replace_nodes(i, old, fresh);
  }
}

std::span<const Id> Index::nodes_of(size_t field, const Document& document) const {
  if (schema_.fields[field].vector.multiple) return document.words(field);
  return {&document.id, document.has(field) ? 1U : 0U};
}

Id Index::document_of(size_t field, vec::Id node) const {
  if (!schema_.fields[field].vector.multiple) return node;
  return static_cast<Id>(reinterpret_cast<uintptr_t>(fields_[field]->graph->owner(node)));
}

// A vector that is unchanged at its position keeps its node, so appending one does not link the others again.
void Index::append_nodes(size_t field, const Document* old, std::vector<Id>* out) {
  vec::Graph& nodes = *graph(field);
  const size_t bytes = nodes.space().stored_bytes();
  const std::span<const Id> before = words_or_none(old, field);
  for (size_t i = 0; i < values_[field].vector.size() / bytes; i++) {
    const uint8_t* const vector = &values_[field].vector[i * bytes];
    const bool is_kept = i < before.size() && memcmp(nodes.vector(before[i]), vector, bytes) == 0;
    out->push_back(is_kept ? before[i] : nodes.unused_id());
    if (!is_kept) nodes.add(out->back(), vector);
  }
}

void Index::replace_nodes(size_t field, const Document* old, const Document* fresh) {
  vec::Graph& nodes = *graph(field);
  if (!schema_.fields[field].vector.multiple) {
    if (old != nullptr && old->has(field)) nodes.remove(old->id);
    if (fresh != nullptr && fresh->has(field))
      nodes.add(fresh->id, values_[field].vector.data(), values_[field].buffer);
    return;
  }
  const std::span<const Id> before = words_or_none(old, field), after = words_or_none(fresh, field);
  for (size_t i = 0; i < before.size(); i++) {
    if (i >= after.size() || after[i] != before[i]) nodes.remove(before[i]);
  }
  for (const Id node : after) nodes.set_owner(node, reinterpret_cast<void*>(uintptr_t{fresh->id}));
}

std::vector<Id> Index::distinct_words(const Document* document) const {
  std::vector<Id> ids;
  for (size_t field = 0; field < fields_.size(); field++) {
    if (schema_.fields[field].type != FieldType::kText) continue;
    for (const Id word : words_or_none(document, field)) {
      if (word < kIdLimit) ids.push_back(word);
    }
  }
  sort_distinct(&ids, 0);
  return ids;
}

void Index::set_deadline(Document* document, int64_t deadline) {
  if (document->deadline == deadline) return;
  if (document->deadline != kNoExpiry) deadlines_.erase(deadline_key(*document));
  document->deadline = deadline;
  if (deadline != kNoExpiry) deadlines_.insert(deadline_key(*document), {});
}

const Document* Index::first_expired(int64_t now_ms, const Document* after) const {
  if (deadlines_.empty()) return nullptr;
  const auto at = after == nullptr ? deadlines_.first()
                                   : deadlines_.at_or_after({deadline_key(*after).number, after->id + 1});
  if (!at) return nullptr;
  const Document& first = document(at.key().document);
  return first.deadline < now_ms ? &first : nullptr;
}

size_t Index::unlinked_vectors() const {
  size_t n = 0;
  for (const auto& field : fields_) n += field->graph ? field->graph->pending() : 0;
  return n;
}

bool Index::link_vectors(size_t allowed) {
  bool linked = false;
  for (size_t i = 0; i < fields_.size(); i++) {
    if (graph(i) != nullptr && graph(i)->pending() > allowed)
      linked |= graph(i)->link_next(schema_.fields[i].vector.ef_construction);
  }
  return linked;
}

void Index::defrag(Id id, const Entry* e, Relocator& relocator) {
  Document*& document = documents_[id];
  if (relocator.should_move(document)) {
    auto slot = by_key_.find_slot(document->key(), hash_bytes(document->key()));
    slot.set(document = relocator.move(document));
  }
  if (document->deadline != kNoExpiry) deadlines_.defrag_leaf(deadline_key(*document), relocator);
  for (const Id word : distinct_words(document)) words_.defrag(word, id, relocator);
  for (size_t i = 0; i < fields_.size(); i++) {
    const FieldType type = schema_.fields[i].type;
    FieldIndex& index = *fields_[i];
    if (lacks_field(document, i)) index.missing.defrag(id, relocator);
    if (type == FieldType::kTag) {
      for (const Id tag : document->words(i)) index.tags.defrag(tag, id, relocator);
    } else if (type == FieldType::kNumeric || type == FieldType::kGeo) {
      for_each_number(document, i, type, [&](NumberKey key) { index.numbers.defrag_leaf(key, relocator); });
    } else if (type == FieldType::kVector && index.graph->is_shared() && index.graph->contains(id) &&
               e != nullptr && e->type() == Type::kHash) {
      defrag_shared_value(e->collection(), schema_.fields[i].location.text(), &index.graph->buffer(id),
                          relocator);
    }
  }
}

}  // namespace kvasir::search
