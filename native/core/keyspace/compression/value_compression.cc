#include "keyspace/compression/value_compression.h"

#include <bitset>

#include "base/compression/compressed_string.h"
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

bool are_old_dictionaries_large() {
  const MemoryAccount::Compression& counts = MemoryAccount::current().compression;
  return 100 * (counts.dictionary_bytes - counts.current_dictionary_bytes) >
         kOldDictionariesPercent * counts.stored_bytes;
}

void draw_samples(const Database& db, size_t keys, DictionarySamples* samples) {
  std::vector<const Entry*> drawn = sample_database(db, keys);
  // They come in the order of their slots, and the first may suffice.
  for (Rng rng; !drawn.empty() && !samples->is_full(); drawn.pop_back()) {
    std::swap(drawn.back(), drawn[rng.below(drawn.size())]);
    if (drawn.back()->type() != Type::kString) continue;
    if (const PlainString value(*drawn.back()); may_compress(value.bytes())) samples->add(value.bytes());
  }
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

size_t bytes_saved_by(Slice frame, size_t key_size, size_t value_size) {
  const size_t shell = mem_good_size(sizeof(Entry) + sizeof(void*) + key_size);
  const size_t plain = value_size <= Entry::kMaxEmbedded
                           ? mem_good_size(sizeof(Entry) + key_size + value_size)
                           : shell + mem_good_size(sizeof(StrBuf) + value_size);
  const size_t stored = shell + CompressedString::footprint_of(frame);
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
    left -= std::min(left, value.size);
    is_attempt_due_ |= left == 0;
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

void ValueCompression::run(Keyspace& ks, uint64_t now_us) {
  if (!wants_time(now_us)) return;
  next_attempt_us_ = now_us + (is_forced_ ? 0 : kAttemptIntervalUs);
  for (int i = 0; i < ks.databases(); i++) {
    last_db_ = (last_db_ + 1) % ks.databases();
    Database& db = ks.db(last_db_);
    if (db.dictionary.bytes_until_attempt > 0 || now_us < db.dictionary.rests_until_us) continue;
    if (!attempt_dictionary(db)) db.dictionary.rests_until_us = now_us + kDictionaryRestUs;
    return;
  }
  is_attempt_due_ = false;
}

void ValueCompression::run_in_load(Database& db) {
  if (db.dictionary.bytes_until_attempt == 0) attempt_dictionary(db);
}

bool ValueCompression::attempt_dictionary(Database& db) const {
  db.dictionary.bytes_until_attempt = kBytesBetweenAttempts;
  DictionarySamples samples;
  if (is_forced_) {
    draw_samples(db, kForcedSampleKeys, &samples);
    if (MemoryAccount::current().compression.dictionary_bytes < kForcedDictionaryBytes)
      db.dictionary.encoder = samples.make_any();
    return true;
  }
  if (are_old_dictionaries_large()) return false;
  const size_t draws = db.all_keys() <= kKeysPerDictionaryDraw ? 1 : kMaxDictionaryDraws;
  for (size_t i = 0; i < draws && !samples.is_full(); i++) draw_samples(db, kKeysPerDictionaryDraw, &samples);
  std::unique_ptr<DictionaryEncoder> better = samples.make_better_than(db.dictionary.encoder.get());
  if (better == nullptr) return false;
  db.dictionary.encoder = std::move(better);
  return true;
}

}  // namespace kvasir
