#include "search/key_view.h"

#include "keyspace/value.h"
#include "types/json/document.h"
#include "types/json/writer.h"

namespace kvasir::search {

namespace {

// Beyond this, the query is completed at once instead.
constexpr size_t kMaxCopiedBytes = 256 << 20;

Value json_as_text(json::Value v, Arena& arena) {
  json::Writer writer({}, Work::room());
  writer.value(v);
  Work::require_room(arena.bytes() + writer.text().size);
  return Value::text(arena.copy(writer.text()));
}

Value json_as_value(json::Value v, Arena& arena) {
  if (v.kind() == json::Kind::kString) return Value::text(arena.copy(v.text()));
  if (v.kind() == json::Kind::kBoolean) return Value::text(v.boolean() ? "1" : "0");
  return v.kind() == json::Kind::kNull ? Value::null() : json_as_text(v, arena);
}

Value charged(Value value, const Arena& arena, Work& work) {
  Work::require_room(arena.bytes());
  work.spend(4 * Work::kLookupSteps + value.weight() / Work::kBytesPerStep);
  return value;
}

}  // namespace

KeyView::~KeyView() {
  copies_.clear([&](Entry* e) { keyspace_.free_entry(e, true); });
}

bool KeyView::before_change(const Database& db, const Entry& e) {
  if (&db != &db_ || index_.find(e.key()) == nullptr) return true;
  const uint64_t hash = hash_bytes(e.key());
  if (copies_.find(e.key(), hash) != nullptr) return true;
  copied_bytes_ += value_bytes(e, 5);
  if (copied_bytes_ > kMaxCopiedBytes) return false;
  copies_.insert_new(value_duplicate(e, e.key(), kNoExpiry), hash);
  return true;
}

const Entry& KeyView::entry_of(const Document& document) const {
  const KeyRef key = keyspace_.ref(document.key());
  const Entry* e = copies_.find(key.key, key.hash);
  if (e == nullptr) e = db_.find(key);
  CHECK(e != nullptr && e->type() == index_.schema().key_type);
  return *e;
}

Value KeyView::read(const Document& document, const Location& location, Arena& arena, Work& work) const {
  const Entry& e = entry_of(document);
  Value value;
  if (const json::Path* path = location.path()) {
    std::vector<json::Value> found;
    if (!select_json(e, *path, &found)) fail("The path `" + excerpt(location.text()) + "` takes too long");
    if (!found.empty()) value = json_as_value(found.front(), arena);
    if (!path->is_definite()) work.spend(json::rough_size(json::root_of(e.collection())) / 8);
  } else if (HashValue stored; hash_get(e.collection(), location.text(), clock_, &stored)) {
    char digits[kInt64Chars + 1];
    value = Value::text(arena.copy(stored.str(digits)));
  }
  return charged(value, arena, work);
}

Value KeyView::read_field(const Document& document, size_t field, Arena& arena, Work& work) const {
  const Field& definition = index_.schema().fields[field];
  if (definition.type != FieldType::kNumeric) return read(document, definition.location, arena, work);
  work.spend(Work::kLookupSteps);
  const std::span<const Id> words = document.words(field);
  return words.empty() ? Value() : Value::stored(number_at(words, 0));
}

Value KeyView::read_sort_key(const Document& document, size_t field, Arena& arena, Work& work) const {
  const Field& definition = index_.schema().fields[field];
  const Value value = read_field(document, field, arena, work);
  if (!value.is_text() || !definition.sortable || definition.unnormalized) return value;
  return Value::text(arena.copy(lowercase(value.bytes())));
}

Value KeyView::read_all(const Document& document, Arena& arena, Work& work) const {
  const Entry& e = entry_of(document);
  const bool is_json = index_.schema().is_json();
  auto* const items = arena.make<Value>(is_json ? 2 : 2 * hash_size(e.collection()));
  size_t n = 0;
  if (is_json) {
    items[n++] = Value::text("$");
    items[n++] = json_as_text(json::root_of(e.collection()), arena);
  } else {
    hash_for_each(e.collection(), clock_, [&](Slice name, const HashValue& value) {
      char digits[kInt64Chars + 1];
      Work::require_room(arena.bytes());
      items[n++] = Value::text(arena.copy(name));
      items[n++] = Value::text(arena.copy(value.str(digits)));
    });
  }
  return charged(Value::list({items, n}), arena, work);
}

}  // namespace kvasir::search
