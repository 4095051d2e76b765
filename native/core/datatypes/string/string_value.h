// Replying with, storing and editing string values. Used by the string, bitmap and HyperLogLog commands.
//
// A string is an int64 in the entry's value word, up to Entry::kMaxEmbedded bytes inside the entry, or a
// StrBuf. Two rules hold for every change:
//   - If a reply or another key refers to a StrBuf, the entry gets a buffer of its own before a write. If a
//     snapshot has pinned it, only the pages that change are copied (StringEditor).
//   - The entry's encoding is what Valkey's OBJECT ENCODING would report: int for a number stored by SET,
//     embstr for a new value that would fit Valkey's object together with key and deadline, and raw for
//     longer values and those changed in place (APPEND, SETRANGE).
#pragma once

#include "base/strings/string_pin.h"
#include "commands/found_value.h"
#include "keyspace/plain_string.h"

namespace kvasir {

// Replies with up to `size` bytes of a string that is cold or compressed.
[[gnu::noinline]] void reply_part_of_slow_string(const Call& call, const Entry& e, size_t offset,
                                                 size_t size);

// For a bit command that only reads. A bitmap is read often, so it stays plain while there is room.
[[gnu::always_inline]] inline PlainString read_bitmap(const Call& call, const Entry& e) {
  if (e.is_compressed()) [[unlikely]]
    call.core.compression->expand_if_room(e);
  return PlainString(e);
}

// Replies with the bytes of e, a string.
[[gnu::always_inline]] inline void reply_string(const Call& call, const Entry* e) {
  if (e->embedded()) {
    call.reply().bulk(e->embedded_value());
  } else if (e->is_int()) {
    call.reply().bulk_integer(e->int_value());
  } else if (e->has_tagged_word()) [[unlikely]] {
    reply_part_of_slow_string(call, *e, 0, SIZE_MAX);
  } else {
    const StrBuf* b = e->buffer();
    call.reply().bulk(b, b->slice());
  }
}

// Replies with the string at k, or null. Returns false after replying with an error if k has another type.
bool reply_value_of(const Call& call, const KeyRef& k);

// Stores argument `value_arg` with the given deadline, replacing any value. The caller calls key.changed().
void store_string(const Call& call, KeyWriter& key, int value_arg, int64_t deadline_ms = kNoExpiry);

// Propagates the command as a SET of its result.
void propagate_string(const Call& call, Slice key, Slice value, int64_t deadline_ms = kNoExpiry);
// Deletes the existing key, with the event and the propagation of DEL or, if `lazy`, UNLINK.
void delete_key(const Call& call, KeyWriter& key, bool lazy = false);

// Makes the string raw, unshared and `size` bytes long, with room to grow, and returns its bytes.
// Added bytes are not initialised. The entry may move.
char* resize_string(KeyWriter& key, size_t size);
// Adds an absent key with a raw string of `size` bytes that the caller fills in; returns the bytes.
char* add_raw_string(KeyWriter& key, size_t size);

// Changes parts of a string in place, at a cost that does not depend on its length. Valid until the next
// change of the keyspace.
class StringEditor {
 public:
  StringEditor() = default;
  // Makes the string, or a new one if the key is missing, at least `size` bytes long. Added bytes
  // are not initialized.
  StringEditor(KeyWriter& key, size_t size);

  [[nodiscard]] Slice bytes() const { return {data_, size_}; }
  // Returns the address at which these bytes, and no others, may be written.
  [[nodiscard]] char* writable(size_t offset, size_t size) const {
    if (pinned_ != nullptr) [[unlikely]]
      StringPin::preserve(pinned_, offset, size);
    return data_ + offset;
  }
  void write(size_t offset, Slice part) const {
    if (!part.empty()) memcpy(writable(offset, part.size), part.data, part.size);
  }
  void fill_zero(size_t from, size_t to) const {
    if (from < to) memset(writable(from, to - from), 0, to - from);
  }

 private:
  char* data_ = nullptr;
  size_t size_ = 0;
  const StrBuf* pinned_ = nullptr;
};

// Whether a string of `size` bytes may grow by `more`. If not, replies with an error.
bool check_string_size(const Call& call, int64_t size, size_t more);
// Whether a container without maxmemory can bear padding the string to `size` bytes. If not, replies with an
// error.
bool check_padding_room(const Call& call, const KeyWriter& key, size_t size);

}  // namespace kvasir
