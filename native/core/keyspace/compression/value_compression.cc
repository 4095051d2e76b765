#include "keyspace/compression/value_compression.h"

#include <bitset>

#include "base/compression/compressed_string.h"
#include "base/system/clock.h"
#include "keyspace/plain_string.h"
#include "keyspace/slot_memory.h"

namespace kvasir {

namespace {

// A longer value would stall other clients.
constexpr size_t kMinCompressedSize = 128, kMaxCompressedSize = 64 * 1024;
// Of so many random bytes, about 101 differ.
constexpr size_t kProbedBytes = 128, kMaxDistinctBytes = 88;
constexpr size_t kBytesBetweenAttempts = size_t{64} << 20, kForcedBytesBetweenAttempts = 32 * 1024;
constexpr uint64_t kAttemptIntervalUs = 1'000'000, kDictionaryRestUs = 60'000'000;
constexpr size_t kKeysPerDictionaryDraw = 2000, kMaxDictionaryDraws = 10, kForcedSampleKeys = 8;
constexpr int64_t kOldDictionariesPercent = 10, kForcedDictionaryBytes = 1 << 20;
// Dictionaries cannot be evicted. In the other half of maxmemory, the keys still fit as well as plain ones.
constexpr int64_t kAllDictionariesPercent = 50, kNewDictionaryBytes = 2 << 20;
// Beside more keys, the strings that precede the first dictionary are too few to be worth a scan.
constexpr size_t kMaxRecompressedKeys = 200'000;
constexpr uint64_t kRecompressionSliceUs = 500;

size_t buffer_entry_bytes(size_t key_size) { return mem_good_size(sizeof(Entry) + sizeof(void*) + key_size); }

void draw_samples(const Database& db, size_t keys, DictionarySamples* samples) {
  std::vector<const Entry*> drawn = sample_database(db, keys);
  // They come in the order of their slots, and the first may suffice.
  for (Rng rng; !drawn.empty() && !samples->is_full(); drawn.pop_back()) {
    std::swap(drawn.back(), drawn[rng.below(drawn.size())]);
    if (drawn.back()->type() != Type::kString) continue;
    if (const PlainString value(*drawn.back()); may_compress(value.bytes())) samples->add(value.bytes());
  }
}

std::unique_ptr<DictionaryEncoder> make_any_dictionary(const Database& db) {
  DictionarySamples samples;
  draw_samples(db, kForcedSampleKeys, &samples);
  return samples.make_any();
}

std::unique_ptr<DictionaryEncoder> make_better_dictionary(const Database& db) {
  DictionarySamples samples;
  const size_t draws = db.all_keys() <= kKeysPerDictionaryDraw ? 1 : kMaxDictionaryDraws;
  for (size_t i = 0; i < draws && !samples.is_full(); i++) draw_samples(db, kKeysPerDictionaryDraw, &samples);
  return samples.make_better_than(db.dictionary.encoder.get());
}

// The value stays the same, so snapshots and other observers need not know.
void recompress_string(Entry* e, const DictionaryEncoder& encoder) {
  if (!e->is_compressed() || e->compressed()->has_dictionary()) return;
  const StrRef plain = e->plain_copy();
  const Slice frame = compress_to_frame(plain->slice(), &encoder);
  if (CompressedString::footprint_of(frame) >= e->compressed()->footprint()) return;
  CompressedString::destroy(e->compressed());
  e->set_compressed(CompressedString::create(frame, plain->size(), encoder.dictionary()));
}

}  // namespace

bool may_compress(Slice value) {
  // A HyperLogLog would be expanded by its next use.
  if (value.size < kMinCompressedSize || value.size > kMaxCompressedSize || value.view().starts_with("HYLL"))
    return false;
  std::bitset<256> seen;
  for (const char c : value.view().substr((value.size - kProbedBytes) / 2, kProbedBytes))
    seen[static_cast<uint8_t>(c)] = true;
  return seen.count() <= kMaxDistinctBytes;
}

size_t plain_entry_bytes(size_t key_size, size_t value_size) {
  if (value_size <= Entry::kMaxEmbedded) return mem_good_size(sizeof(Entry) + key_size + value_size);
  return buffer_entry_bytes(key_size) + mem_good_size(sizeof(StrBuf) + value_size);
}

size_t bytes_saved_by(Slice frame, size_t key_size, size_t value_size) {
  const size_t plain = plain_entry_bytes(key_size, value_size);
  const size_t stored = buffer_entry_bytes(key_size) + CompressedString::footprint_of(frame);
  return stored + plain / 8 <= plain ? plain - stored : 0;
}

bool ValueCompression::is_eligible(Slice key, Slice value) const {
  if (!is_forced_) return may_compress(value);
  return value.size > kInt64Chars && value.size <= kMaxCompressedSize &&
         Entry::string_encoding(value.size, key.size, false) == Encoding::kRaw;
}

Entry* ValueCompression::make_entry(Database& db, Slice key, Slice value, int64_t expire_ms) {
  if (!is_eligible(key, value)) return nullptr;
  const DictionaryEncoder* const encoder = db.dictionary.encoder.get();
  if (uses_dictionaries_) {
    size_t& left = db.dictionary.bytes_until_attempt;
    if (is_forced_) left = std::min(left, kForcedBytesBetweenAttempts);
    if (left > 0 && left <= value.size) due_us_ = 0;
    left -= std::min(left, value.size);
  }
  const Slice frame = compress_to_frame(value, encoder);
  if (!is_forced_ && bytes_saved_by(frame, key.size, value.size) == 0) return nullptr;
  Entry* const e = Entry::make_buffer(key, nullptr, expire_ms);
  e->set_compressed(
      CompressedString::create(frame, value.size, encoder == nullptr ? nullptr : encoder->dictionary()));
  return e;
}

Entry* ValueCompression::compress(Database& db, Entry* e) {
  if (e->type() != Type::kString || e->is_int()) return e;
  Entry* const compressed = make_entry(db, e->key(), e->string_value(nullptr), e->expire_ms());
  if (compressed == nullptr) return e;
  Entry::destroy(e);
  return compressed;
}

// A first attempt does not wait, because the values that arrive meanwhile would take three times the memory.
uint64_t ValueCompression::attempt_due_us(const DatabaseDictionary& dictionary) const {
  if (dictionary.bytes_until_attempt > 0) return UINT64_MAX;
  return std::max(dictionary.rests_until_us,
                  dictionary.encoder == nullptr && dictionary.rests_until_us == 0 ? 0 : next_attempt_us_);
}

void ValueCompression::run(Keyspace& ks, uint64_t now_us) {
  if (!wants_time(now_us)) return;
  uint64_t earliest_us = UINT64_MAX;
  for (int i = 0; i < ks.databases(); i++) {
    last_db_ = (last_db_ + 1) % ks.databases();
    Database& db = ks.db(last_db_);
    if (db.dictionary.recompression) return recompress_strings(db, mono_us() + kRecompressionSliceUs);
    earliest_us = std::min(earliest_us, attempt_due_us(db.dictionary));
    if (now_us < earliest_us) continue;
    next_attempt_us_ = now_us + (is_forced_ ? 0 : kAttemptIntervalUs);
    if (!attempt_dictionary(db)) db.dictionary.rests_until_us = now_us + kDictionaryRestUs;
    return;
  }
  due_us_ = earliest_us;
}

void ValueCompression::run_in_load(Database& db) {
  if (db.dictionary.bytes_until_attempt == 0 && attempt_dictionary(db)) recompress_strings(db, UINT64_MAX);
}

void ValueCompression::cron(Keyspace& ks) const {
  for (int i = 0; uses_dictionaries_ && i < ks.databases(); i++) {
    Database& db = ks.db(i);
    if (db.all_keys() == 0 && db.dictionary.encoder != nullptr) db.dictionary = {};
  }
}

bool ValueCompression::has_room_for_dictionary() const {
  const MemoryAccount::Compression& counts = MemoryAccount::current().compression;
  if (is_forced_) return counts.dictionary_bytes < kForcedDictionaryBytes;
  const int64_t old_bytes = counts.dictionary_bytes - counts.current_dictionary_bytes;
  const int64_t all_bytes = counts.dictionary_bytes + kNewDictionaryBytes;
  return 100 * old_bytes <= kOldDictionariesPercent * counts.stored_bytes &&
         (maxmemory_ == 0 || all_bytes <= maxmemory_ / 100 * kAllDictionariesPercent);
}

bool ValueCompression::attempt_dictionary(Database& db) const {
  DatabaseDictionary& dictionary = db.dictionary;
  dictionary.bytes_until_attempt = kBytesBetweenAttempts;
  // The tests' dictionaries do not rest.
  if (!has_room_for_dictionary()) return is_forced_;
  std::unique_ptr<DictionaryEncoder> made = is_forced_ ? make_any_dictionary(db) : make_better_dictionary(db);
  if (made == nullptr) return false;
  if (dictionary.encoder == nullptr && db.all_keys() <= kMaxRecompressedKeys)
    dictionary.recompression = {0, 0};
  dictionary.encoder = std::move(made);
  return true;
}

// Otherwise each database would need over a megabyte more after a load than before it.
void ValueCompression::recompress_strings(Database& db, uint64_t until_us) {
  std::optional<DatabaseDictionary::Position>& at = db.dictionary.recompression;
  while (at && mono_us() < until_us) {
    SlotDicts* const dicts = at->slot < db.slot_count() ? db.mutable_slot(at->slot) : nullptr;
    at->cursor = dicts == nullptr ? 0 : dicts->keys.scan(at->cursor, [&](Entry* e) {
      recompress_string(e, *db.dictionary.encoder);
    });
    if (at->cursor == 0 && ++at->slot >= db.slot_count()) at.reset();
  }
}

}  // namespace kvasir
