#include "datatypes/string/string_value.h"

#include <algorithm>

#include "base/math/numbers.h"
#include "base/strings/copy.h"
#include "commands/cold_keys.h"
#include "commands/memory_room.h"

namespace kvasir {

namespace {

// A buffer or entry is not reused if its capacity exceeds this multiple of the new value's size.
constexpr size_t kMaxWaste = 2;

bool is_volatile(const Entry* e) { return e->has_expiry_slot() && e->expire_ms() != kNoExpiry; }

// Whether an embedded string can be overwritten in place with n bytes.
bool embedded_fits(const Entry* e, size_t n) {
  if (e->embedded_value().size == n) return true;
  const size_t room = e->embedded_capacity();
  return n <= room && room <= kMaxWaste * n + 16;
}

// Overwrites the buffer of e.
void overwrite_buffer(Entry* e, Slice value) {
  StrBuf* old = e->buffer();
  if (old->unique() && value.size <= old->capacity() && old->capacity() <= kMaxWaste * value.size) {
    memcpy(old->data(), value.data, value.size);
    old->set_size(value.size);
  } else {
    e->set_buffer(StrBuf::copy_of(value));
    old->release();
  }
}

// The new value of a key: a number, or bytes, which may have a buffer of their own.
struct NewValue {
  NewValue(const Call& call, int arg) : bytes(call.arg(arg)) {
    is_int = bytes.size <= kInt64Chars && parse_i64(bytes, &number);
    if (bytes.size > Entry::kMaxEmbedded) buffer = call.take_buffer(arg);
  }
  [[nodiscard]] bool embeds() const { return !is_int && bytes.size <= Entry::kMaxEmbedded; }

  Slice bytes;
  StrBuf* buffer = nullptr;  // owned
  int64_t number = 0;
  bool is_int;
};

Entry* make_entry(Slice key, const NewValue& v, int64_t deadline_ms) {
  if (v.is_int) return Entry::make_int(key, v.number, deadline_ms);
  if (v.buffer != nullptr) return Entry::make_buffer(key, v.buffer, deadline_ms);
  return Entry::make_text(key, v.bytes, deadline_ms);
}

// Overwrites the value in place, if the entry's layout allows it.
bool overwrite_in_place(Core& core, Entry* e, const NewValue& v) {
  if (e->embedded()) {
    if (!v.embeds() || !embedded_fits(e, v.bytes.size)) return false;
    copy_short(e->embedded_data(), v.bytes.data, v.bytes.size);
    e->set_embedded_size(v.bytes.size);
    return true;
  }
  if (v.embeds()) return false;
  if (v.is_int) {
    if (e->has_buffer()) e->buffer()->release();
    e->set_encoding(Encoding::kInt);
    return e->try_set_int(v.number);
  }
  if (e->is_narrow_int()) return false;
  if (v.buffer == nullptr && e->has_buffer()) {
    overwrite_buffer(e, v.bytes);
  } else {
    if (e->has_buffer()) core.retired.add(e->buffer());
    e->set_buffer(v.buffer != nullptr ? v.buffer : StrBuf::copy_of(v.bytes));
  }
  e->set_encoding(Encoding::kRaw);
  return true;
}

// Sets the encoding that Valkey would report for an embedded string. Valkey stores the value with the old
// deadline first, and then sets the new one.
void name_encoding(Entry* e, bool had_deadline, bool has_deadline) {
  if (!e->embedded()) return;
  const size_t value = e->embedded_value().size;
  const size_t key = e->key().size;
  const Encoding stored = Entry::string_encoding(value, key, had_deadline);
  const bool gains = has_deadline && !had_deadline;
  e->set_encoding(gains ? Entry::string_encoding_once_expiring(stored, value, key) : stored);
}

[[gnu::noinline]] void store_any_string(const Call& call, KeyWriter& key, int value_arg,
                                        int64_t deadline_ms) {
  const NewValue v(call, value_arg);
  const Entry* old = key.entry();
  const bool had = old != nullptr && is_volatile(old);
  const bool has = deadline_ms != kNoExpiry;
  Entry* e;
  if (old != nullptr && old->type() == Type::kString && (!has || old->has_expiry_slot()) &&
      !old->is_cold_or_compressed() &&
      key.resize_string([&](Entry* edited) { return overwrite_in_place(call.core, edited, v); })) {
    if (had || has) key.set_expire(deadline_ms);
    e = key.edit_string();
  } else {
    e = make_entry(key.name(), v, deadline_ms);
    key.set(e);
  }
  name_encoding(e, had, has);
}

// Text that replaces text of the same length changes nothing of the entry's layout.
[[gnu::always_inline]] inline bool is_like_text(const Entry* old, Slice value) {
  return old != nullptr && old->embedded() && old->embedded_value().size == value.size &&
         (value.size > kInt64Chars || (value.size > 0 && value[0] > '9'));
}

[[gnu::always_inline]] inline void overwrite_like_text(KeyWriter& key, Slice value, bool expires) {
  Entry* const e = key.edit_string();
  e->set_encoding(Entry::string_encoding(value.size, key.name().size, expires));
  copy_short(e->embedded_data(), value.data, value.size);
}

[[gnu::noinline]] void store_expiring_string(const Call& call, KeyWriter& key, int value_arg,
                                             int64_t deadline_ms) {
  const Slice value = call.arg(value_arg);
  if (!is_like_text(key.entry(), value) || !is_volatile(key.entry()))
    return store_any_string(call, key, value_arg, deadline_ms);
  overwrite_like_text(key, value, true);
  key.set_expire(deadline_ms);
}

[[gnu::noinline]] void store_compressible_string(const Call& call, KeyWriter& key, int value_arg,
                                                 int64_t deadline_ms) {
  Entry* const e = call.core.compression->make_entry(call.db(), key.name(), call.arg(value_arg), deadline_ms);
  e != nullptr ? key.set(e) : store_any_string(call, key, value_arg, deadline_ms);
}

// Has snapshots pin the string instead of copying it.
Entry* edit_part_of_string(KeyWriter& key) {
  if (!key.is_due_for_snapshot() || key.entry()->string_size() < StringPin::kMinEditedSize)
    return key.edit_string();
  const StringPin pin(key.entry()->buffer(), nullptr);
  return key.edit_string();
}

}  // namespace

void reply_part_of_slow_string(const Call& call, const Entry& e, size_t offset, size_t size) {
  if (call.reply().muted && e.is_compressed()) return;
  // An array is read in small parts, again and again.
  if (e.is_compressed() && size < e.string_size() / 2) call.core.compression->expand_if_room(e);
  const PlainString value(e);
  const std::string_view part = value.bytes().view().substr(offset, size);
  reply_copy(call, e.is_compressed() ? nullptr : value.buffer(), {part.data(), part.size()});
}

bool reply_value_of(const Call& call, const KeyRef& k) {
  const Entry* e = call.ks().lookup_read(call.db(), k);
  if (e == nullptr) {
    call.reply().null();
  } else if (e->type() != Type::kString) {
    call.wrong_type();
    return false;
  } else {
    reply_string(call, e);
  }
  return true;
}

void store_string(const Call& call, KeyWriter& key, int value_arg, int64_t deadline_ms) {
  if (call.core.compression != nullptr) [[unlikely]]
    return store_compressible_string(call, key, value_arg, deadline_ms);
  if (deadline_ms != kNoExpiry) return store_expiring_string(call, key, value_arg, deadline_ms);
  const Slice value = call.arg(value_arg);
  if (!is_like_text(key.entry(), value) || key.entry()->has_expiry_slot() || key.is_due_for_snapshot())
    return store_any_string(call, key, value_arg, deadline_ms);
  overwrite_like_text(key, value, false);
}

char* resize_string(KeyWriter& key, size_t size) {
  Entry* old = key.edit_string();
  if (old->has_buffer()) {
    return key.resize_string([size](Entry* e) {
      e->set_buffer(StrBuf::ensure_capacity(e->buffer(), size));
      e->buffer()->set_size(size);
      return e->buffer()->data();
    });
  }
  if (old->embedded() && size <= Entry::kMaxEmbedded && size <= old->embedded_capacity()) {
    return key.resize_string([size](Entry* e) {
      e->set_embedded_size(size);
      e->set_encoding(Encoding::kRaw);
      return e->embedded_data();
    });
  }
  char tmp[24];
  const Slice bytes = old->string_value(tmp);
  const size_t kept = std::min(bytes.size, size);
  Entry* e;
  char* data;
  if (size <= Entry::kMaxEmbedded) {
    e = Entry::make_embedded(key.name(), size, Encoding::kRaw, old->expire_ms());
    data = e->embedded_data();
  } else {
    StrBuf* b = StrBuf::create(size, size < StrBuf::kMaxSlack ? 2 * size : size);
    e = Entry::make_buffer(key.name(), b, old->expire_ms());
    data = b->data();
  }
  if (kept != 0) memcpy(data, bytes.data, kept);
  key.set(e);
  return data;
}

char* add_raw_string(KeyWriter& key, size_t size) {
  if (size <= Entry::kMaxEmbedded) {
    Entry* e = Entry::make_embedded(key.name(), size, Encoding::kRaw);
    key.set(e);
    return e->embedded_data();
  }
  StrBuf* b = StrBuf::create(size);
  key.set(Entry::make_buffer(key.name(), b));
  return b->data();
}

StringEditor::StringEditor(KeyWriter& key, size_t size)
    : size_(key.exists() ? std::max(size, key.entry()->string_size()) : size) {
  if (!key.exists()) {
    data_ = add_raw_string(key, size_);
  } else if (Entry* e = edit_part_of_string(key); e->has_buffer() && e->buffer()->pinned()) {
    StrBuf* const buffer = key.resize_string([this](Entry* edited) {
      edited->set_buffer(StringPin::ensure_capacity(edited->buffer(), size_));
      edited->buffer()->set_size(size_);
      return edited->buffer();
    });
    data_ = buffer->data();
    pinned_ = buffer;
  } else {
    data_ = resize_string(key, size_);
  }
}

void propagate_string(const Call& call, Slice key, Slice value, int64_t deadline_ms) {
  if (!call.propagating()) return;
  if (deadline_ms == kNoExpiry) return call.propagation().rewrite({"SET", key, value});
  char digits[kInt64Chars];
  call.propagation().rewrite({"SET", key, value, "PXAT", Slice(digits, format_i64(digits, deadline_ms))});
}

void delete_key(const Call& call, KeyWriter& key, bool lazy) {
  key.del(lazy);
  if (call.propagating()) call.propagation().rewrite({lazy ? "UNLINK" : "DEL", key.name()});
}

bool check_padding_room(const Call& call, const KeyWriter& key, size_t size) {
  if (size <= kMinWorkingMemory || !is_limited_by_container_alone(call.core)) return true;
  const size_t old_size = key.exists() ? key.entry()->string_size() : 0;
  return size <= old_size || check_memory_room(call, size - old_size);
}

bool check_string_size(const Call& call, int64_t size, size_t more) {
  if (call.is_replay()) return true;
  int64_t total;
  if (__builtin_add_overflow(size, static_cast<int64_t>(more), &total) ||
      total > call.core.settings.proto_max_bulk_len) {
    call.reply().error("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
    return false;
  }
  return check_database_limit(call, static_cast<size_t>(total));
}

}  // namespace kvasir
