#include "keyspace/compression/recompression.h"

#include <vector>

#include "base/compression/compressed_string.h"
#include "base/system/clock.h"
#include "keyspace/compression/value_compression.h"
#include "keyspace/plain_string.h"
#include "keyspace/release_plain_value.h"

namespace kvasir {

namespace {

// Returns whether it has changed the string. The entry may be replaced.
bool recompress(const Database& db, SlotDict& dict, Entry* e) {
  const PlainString value(*e);
  const size_t size = value.bytes().size;
  if (!e->is_compressed() && !may_compress(value.bytes())) return false;
  const DictionaryEncoder* const encoder = encoder_for(size, db.dictionary.encoder.get());
  const Slice frame = compress_to_frame(value.bytes(), encoder);
  const bool is_worthwhile = e->is_compressed()
                                 ? e->compressed()->dictionary() != nullptr ||
                                       CompressedString::footprint_of(frame) < e->compressed()->footprint()
                                 : bytes_saved_by(frame, e->key().size, size) != 0;
  if (!is_worthwhile) return false;
  if (e->is_compressed()) {
    CompressedString::destroy(e->compressed());
  } else {
    e = release_plain_value(dict, e);
  }
  e->set_compressed(
      CompressedString::create(frame, size, encoder == nullptr ? nullptr : encoder->dictionary()));
  DCHECK(e->is_compressed() && e->string_size() == size);
  return true;
}

}  // namespace

bool Recompression::takes(const Database& db, const Entry& e) const {
  if (e.type() != Type::kString || e.encoding() != Encoding::kRaw) return false;
  if (!e.is_compressed()) {
    // A buffer that a pass has left to replies can also belong to a copy of its key.
    const bool is_expanded = e.has_buffer() && e.buffer()->role() != StrBuf::Role::kValue;
    return (scope_ & (is_expanded ? kPlain | kExpandedByReads : kPlain)) != 0;
  }
  const DictionaryEncoder* const encoder = encoder_for(e.string_size(), db.dictionary.encoder.get());
  const Dictionary* const own = e.compressed()->dictionary();
  if (encoder == nullptr || own == encoder->dictionary()) return false;
  return (scope_ & (own == nullptr ? kWithoutDictionary : kWithOldDictionary)) != 0;
}

bool Recompression::step(const Keyspace& ks, Database& db, uint64_t until_us) {
  DCHECK(!ks.has_open_writer());
  std::vector<Entry*> chain;
  for (; slot_ < Database::kSlots; slot_ = db.next_with_dict(slot_ + 1), cursor_ = 0) {
    SlotDict* const dict = db.mutable_slot(slot_);
    if (dict == nullptr) continue;
    do {
      if (mono_us() >= until_us) return true;
      chain.clear();
      const uint64_t next = dict->keys.scan(cursor_, [&](Entry* e) {
        if (!ks.hold().covers(e) && takes(db, *e)) chain.push_back(e);
      });
      // One long value can take a whole slice. The next one meets the chain again, and no longer takes it.
      for (Entry* e : chain) {
        if (recompress(db, *dict, e) && mono_us() >= until_us) return true;
      }
      cursor_ = next;
    } while (cursor_ != 0);
  }
  return false;
}

}  // namespace kvasir
