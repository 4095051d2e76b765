#include "search/query/key_view.h"

#include <optional>

#include "keyspace/value.h"
#include "types/json/document.h"
#include "types/json/writer.h"

namespace kvasir::search {

namespace {

// Beyond this, a write waits for the end of the query, or else completes it at once.
constexpr size_t kMaxCopiedBytes = 256 << 20;
constexpr size_t kSizeSamples = 5;

bool is_large_hash(const Entry& e) {
  constexpr size_t kFieldsInOnePiece = 4096;
  return e.type() == Type::kHash && hash_size(e.collection()) > kFieldsInOnePiece;
}

// Holds a key, so that a sliced query may yield while it reads the value. Does nothing off the fiber.
class HeldSource {
 public:
  HeldSource(Keyspace& keyspace, const Entry& e) : keyspace_(keyspace) { set(&e); }
  ~HeldSource() { set(nullptr); }
  HeldSource(const HeldSource&) = delete;
  HeldSource& operator=(const HeldSource&) = delete;

 private:
  void set(const Entry* e) {
    if (TimeSlice::current() == nullptr) return;
    KeyHold hold = keyspace_.hold();
    hold.source = e;
    keyspace_.set_hold(hold);
  }

  Keyspace& keyspace_;
};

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
  if (&db != &db_ || !needs_copy(e)) return true;
  if (copied_bytes_ + value_bytes(e, kSizeSamples) > kMaxCopiedBytes) return false;
  copy(e);
  return true;
}

bool KeyView::needs_copy(const Entry& e) const {
  return index_.find(e.key()) != nullptr && copies_.find(e.key(), hash_bytes(e.key())) == nullptr;
}

void KeyView::copy(const Entry& e) {
  copied_bytes_ += value_bytes(e, kSizeSamples);
  Entry* const duplicate = value_duplicate(e, e.key(), kNoExpiry);
  copies_.insert_new(duplicate, hash_bytes(e.key()));
}

bool KeyView::delays_write(Slice key) {
  const Entry* const e = db_.find(keyspace_.ref(key));
  if (e == nullptr || !needs_copy(*e)) return false;
  if (!is_large_hash(*e)) return copied_bytes_ + value_bytes(*e, kSizeSamples) > kMaxCopiedBytes;
  if (std::ranges::find(awaited_keys_, key.view()) == awaited_keys_.end()) awaited_keys_.push_back(key.str());
  return true;
}

void KeyView::copy_awaited_keys() {
  while (!awaited_keys_.empty() && keyspace_.hold().source == nullptr) {
    const Entry* const e = db_.find(keyspace_.ref(awaited_keys_.front()));
    awaited_keys_.erase(awaited_keys_.begin());
    if (e != nullptr && needs_copy(*e)) {
      if (copied_bytes_ + value_bytes(*e, kSizeSamples) > kMaxCopiedBytes) continue;
      const HeldSource held(keyspace_, *e);
      copy(*e);
    }
    has_released_writes_ = true;
  }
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
  const size_t most = is_json ? 2 : 2 * hash_size(e.collection());
  Work::require_room(arena.bytes() + most * sizeof(Value));
  auto* const items = static_cast<Value*>(arena.take(most * sizeof(Value)));
  size_t n = 0;
  const auto add = [&](Value value) { new (items + n++) Value(value); };
  if (is_json) {
    add(Value::text("$"));
    add(json_as_text(json::root_of(e.collection()), arena));
  } else {
    std::optional<HeldSource> held;
    if (is_large_hash(e)) held.emplace(keyspace_, e);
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
