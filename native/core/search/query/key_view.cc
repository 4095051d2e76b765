#include "search/query/key_view.h"

#include <optional>

#include "types/json/document.h"
#include "types/json/writer.h"

namespace kvasir::search {

namespace {

Value json_as_text(json::Value v, Arena& arena) {
  json::Writer writer({}, Work::room());
  writer.value(v);
  Work::require_room(arena.bytes() + writer.text().size);
  return Value::text(arena.copy(writer.text()));
}

Value json_array_of(std::span<const json::Value> values, Arena& arena) {
  json::Writer writer({}, Work::room());
  writer.open('[');
  for (const json::Value v : values) {
    writer.item();
    writer.value(v);
    Work::require_room(arena.bytes() + writer.text().size);
  }
  writer.close(']');
  return Value::text(arena.copy(writer.text()));
}

std::vector<json::Value> matches_of(const Entry& e, const Location& location) {
  std::vector<json::Value> found;
  if (!select_json(e, *location.path(), &found))
    fail("The path `" + excerpt(location.text()) + "` takes too long");
  return found;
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

Slice KeyView::key(Id id, Arena& arena) const {
  const Document* const document = snapshot_->document(id);
  return arena.copy(document != nullptr ? document->key() : snapshot_->entry(id).key());
}

Value KeyView::read(Id id, const Location& location, Arena& arena, Work& work) const {
  const Entry& e = snapshot_->entry(id);
  Value value;
  if (const json::Path* path = location.path()) {
    const std::vector<json::Value> found = matches_of(e, location);
    if (!found.empty()) value = json_as_value(found.front(), arena);
    if (!path->is_definite()) work.spend(json::rough_size(json::root_of(e.collection())) / 8);
  } else if (HashValue stored; hash_get(e.collection(), location.text(), clock_, &stored)) {
    char digits[kInt64Chars + 1];
    value = Value::text(arena.copy(stored.str(digits)));
  }
  return charged(value, arena, work);
}

Value KeyView::read_matches(Id id, const Location& location, Arena& arena, Work& work) const {
  const Entry& e = snapshot_->entry(id);
  const std::vector<json::Value> found = matches_of(e, location);
  const Value value = found.empty() ? Value() : json_array_of(found, arena);
  if (!location.path()->is_definite()) work.spend(json::rough_size(json::root_of(e.collection())) / 8);
  return charged(value, arena, work);
}

Value KeyView::read_field(Id id, size_t field, Arena& arena, Work& work) const {
  const Field& definition = index_.schema().fields[field];
  if (definition.type != FieldType::kNumeric) return read(id, definition.location, arena, work);
  work.spend(Work::kLookupSteps);
  const Value rounded = first_number(id, field);
  if (!rounded.exists() || std::abs(rounded.number()) < Value::kLeastRounded) return rounded;
  const Value text = read(id, definition.location, arena, work);
  const Value exact = text.is_text() ? Value::parse_number(text.bytes()) : Value();
  return exact.exists() ? exact : rounded;
}

Value KeyView::first_number(Id id, size_t field) const {
  if (const Document* const document = snapshot_->document(id)) {
    const std::span<const Id> words = document->words(field);
    return words.empty() ? Value() : Value::stored(number_at(words, 0));
  }
  FieldValues values;
  search::read_field(snapshot_->entry(id), schema().fields[field], clock_, &values);
  return values.numbers.empty() ? Value() : Value::stored(values.numbers.front());
}

Value KeyView::read_sort_key(Id id, size_t field, Arena& arena, Work& work) const {
  const Field& definition = index_.schema().fields[field];
  const Value value = read_field(id, field, arena, work);
  if (!value.is_text() || !definition.sortable || definition.unnormalized) return value;
  return Value::text(arena.copy(lowercase(value.bytes())));
}

Value KeyView::read_all(Id id, bool as_matches, Arena& arena, Work& work) const {
  const Entry& e = snapshot_->entry(id);
  const bool is_json = index_.schema().is_json();
  const size_t most = is_json ? 2 : 2 * hash_size(e.collection());
  Work::require_room(arena.bytes() + most * sizeof(Value));
  auto* const items = static_cast<Value*>(arena.take(most * sizeof(Value)));
  size_t n = 0;
  const auto add = [&](Value value) { new (items + n++) Value(value); };
  if (is_json) {
    add(Value::text("$"));
    const json::Value root = json::root_of(e.collection());
    add(as_matches ? json_array_of({&root, 1}, arena) : json_as_text(root, arena));
  } else {
    std::optional<KeySnapshot::Reading> held;
    if (KeySnapshot::is_large(e)) held.emplace(*snapshot_, e);
    hash_for_each(e.collection(), clock_, [&](Slice name, const HashValue& value) {
      char digits[kInt64Chars + 1];
      Work::require_room(arena.bytes());
      add(Value::text(arena.copy(name)));
      add(Value::text(arena.copy(value.str(digits))));
      if (held) work.spend(Work::kLookupSteps);
    });
  }
  return charged(Value::list({items, n}), arena, work);
}

}  // namespace kvasir::search
