#include "keyspace/compression/value_compression.h"

#include <bitset>
#include <utility>

#include "base/compression/compressed_string.h"
#include "base/system/clock.h"
#include "keyspace/compression/database_samples.h"

namespace kvasir {

namespace {

constexpr size_t kMinCompressedSize = 128;
// Of so many random bytes, about 101 differ.
constexpr size_t kProbedBytes = 128, kMaxDistinctBytes = 88;
constexpr size_t kBytesBetweenAttempts = size_t{64} << 20, kForcedBytesBetweenAttempts = 32 * 1024;
constexpr uint64_t kAttemptIntervalUs = 1'000'000, kDictionaryRestUs = 60'000'000;
constexpr int64_t kOldDictionariesPercent = 10, kForcedDictionaryBytes = 1 << 20;
// Dictionaries cannot be evicted. In the other half of maxmemory, the keys still fit as well as plain ones.
constexpr int64_t kAllDictionariesPercent = 50, kNewDictionaryBytes = 2 << 20;
// Beside more keys, the strings that precede the first dictionary are too few to be worth a scan.
constexpr size_t kMaxRecompressedKeys = 200'000;
constexpr uint64_t kMinRecompressionSliceUs = 250, kMaxRecompressionSliceUs = 10'000;
// A load takes one key for each such slice, so that its sender sees progress.
constexpr uint64_t kLoadSliceUs = 1000;
// Of the limit. The gap keeps a value from being expanded and compressed in turn.
constexpr size_t kMaxExpandedPercent = 3, kExpandsUpToPercent = 90, kUndoesExpansionsFromPercent = 95;
static_assert(kExpandsUpToPercent + kMaxExpandedPercent < kUndoesExpansionsFromPercent);
// Of the limit. Without the gap, a few writes could cause a scan of all keys, again and again.
constexpr size_t kBeginsDeferringBelowPercent = 70, kDefersUpToPercent = 80;
// Writers do not wait for a pass that frees less than this, for longer than that.
constexpr uint64_t kLeastFreedBytesPerUs = 4, kMaxFruitlessUs = 50'000;
// A pass may scan many other keys before it finds the deferred strings, so some of those are compressed on
// trial when they are stored.
constexpr size_t kSamplesPerLimit = 256;
// Expansions are undone, to make way for others, when reads that found no room have decompressed so many
// times the used memory. The pass then costs a fraction of what those reads did.
constexpr size_t kRefusedBytesPerUsedByte = 16;
// A replica of a full primary is a little above the limit anyway.
constexpr size_t kReplicaExcessPercent = 6;
// A load above the limit reviews its dictionaries again when it has grown by so much.
constexpr size_t kGrowthPerReviewPercent = 12;
// The savings that are worth a pass while more data will come, and at the end of a load.
constexpr size_t kInterimGainPercent = 10, kFinalGainPercent = 4;
constexpr size_t kMinUnreviewedBytes = size_t{1} << 20;

bool has_compressible_size(size_t size) { return size >= kMinCompressedSize && size <= kMaxCompressedSize; }

size_t buffer_entry_bytes(size_t key_size) { return mem_good_size(sizeof(Entry) + sizeof(void*) + key_size); }

// How far a load or reads may let the data grow by choice. A small container needs more than a third of its
// memory for Node, and maxmemory may be too high for the system.
size_t growth_limit(const ValueCompression::Limits& limits) {
  constexpr size_t kRuntimeBytes = size_t{96} << 20;
  const size_t limit = data_limit(limits.maxmemory, limits.system_memory);
  const auto system = static_cast<size_t>(limits.system_memory);
  return system == 0 ? limit
                     : std::min(limit, std::max(system - std::min(system, kRuntimeBytes), system / 4));
}

// A pass that is under way begins again, and takes these strings too.
void begin_pass(Database& db, Recompression::Scope scope) {
  std::optional<Recompression>& pass = db.dictionary.recompression;
  pass.emplace(scope | (pass ? pass->scope() : 0));
}

void continue_pass(const Keyspace& ks, Database& db, uint64_t slice_us) {
  std::optional<Recompression>& pass = db.dictionary.recompression;
  if (pass && !pass->step(ks, db, mono_us() + slice_us)) pass.reset();
}

}  // namespace

bool may_compress(Slice value) {
  // A HyperLogLog would be expanded by its next use.
  if (!has_compressible_size(value.size) || value.view().starts_with("HYLL")) return false;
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

bool ValueCompression::defer(Database& db, Slice key, Slice value) {
  const size_t size = value.size;
  if (limits_.maxmemory == 0 || is_forced_ || is_catching_up_ || &db != &served_.db(db.id())) return false;
  const size_t percent = deferred_bytes_ > 0 ? kDefersUpToPercent : kBeginsDeferringBelowPercent;
  if (used_memory() + size > growth_limit(limits_) / 100 * percent) return false;
  const size_t step = std::max(limit() / kSamplesPerLimit, kMaxCompressedSize);
  if (deferred_bytes_ % step + size >= step && expected_savings_ < limit() && may_compress(value)) {
    const Slice frame = compress_to_frame(value, encoder_for(size, db.dictionary.encoder.get()));
    expected_savings_ += step / size * bytes_saved_by(frame, key.size, size);
  }
  deferred_bytes_ += size;
  if (size <= kMaxSizeWithDictionary) db.dictionary.deferred_bytes += size;
  return true;
}

bool ValueCompression::must_catch_up() const {
  return is_catching_up_ ||
         (deferred_bytes_ > 0 &&
          (limits_.maxmemory == 0 || used_memory() > growth_limit(limits_) / 100 * kDefersUpToPercent));
}

void ValueCompression::catch_up(uint64_t slice_us) {
  // A key may have been moved or copied to a database that has deferred nothing.
  for (int i = 0; !is_catching_up_ && i < served_.databases(); i++) {
    Database& db = served_.db(i);
    if (db.all_keys() == 0) continue;
    DatabaseDictionary& dictionary = db.dictionary;
    count_written(dictionary, std::exchange(dictionary.deferred_bytes, 0));
    if (dictionary.encoder == nullptr && dictionary.bytes_until_attempt == 0) dictionary.is_review_due = true;
    begin_pass(db, Recompression::kPlain);
  }
  const size_t used_before = used_memory();
  const uint64_t began_us = mono_us();
  slice_us = std::clamp(slice_us, kMinRecompressionSliceUs, kMaxRecompressionSliceUs);
  is_catching_up_ = continue_work(served_, kInterimGainPercent, slice_us);
  const size_t freed = used_before - std::min(used_before, used_memory());
  // A review frees nothing itself, and may take long.
  const uint64_t spent_us = std::min(mono_us() - began_us, kMaxRecompressionSliceUs);
  fruitless_us_ = std::min(fruitless_us_ + spent_us, kMaxFruitlessUs);
  fruitless_us_ -= std::min(fruitless_us_, freed / kLeastFreedBytesPerUs);
  // The planned time counts, so that a busy machine does not cause evictions.
  expected_savings_ -= std::min(expected_savings_, std::max(freed, slice_us * kLeastFreedBytesPerUs));
  if (!is_catching_up_) deferred_bytes_ = expected_savings_ = fruitless_us_ = 0;
}

bool ValueCompression::promises_room() const {
  // The margin keeps a few freed bytes from stopping the writers again.
  return is_behind() && (expected_savings_ > 0 || fruitless_us_ < kMaxFruitlessUs - kMaxRecompressionSliceUs);
}

Entry* ValueCompression::compress_moved(Database& db, Entry* e) {
  return is_catching_up_ && e->type() == Type::kString && !e->is_compressed() ? compress(db, e) : e;
}

void ValueCompression::count_written(DatabaseDictionary& dictionary, size_t bytes) {
  if (!uses_dictionaries_) return;
  dictionary.unreviewed_bytes += bytes;
  size_t& left = dictionary.bytes_until_attempt;
  if (is_forced_) left = std::min(left, kForcedBytesBetweenAttempts);
  if (left > 0 && left <= bytes) due_us_ = 0;
  left -= std::min(left, bytes);
}

Entry* ValueCompression::make_entry(Database& db, Slice key, Slice value, int64_t expire_ms) {
  if (has_compressible_size(value.size) && defer(db, key, value)) return nullptr;
  if (!is_eligible(key, value)) return nullptr;
  DCHECK(value.size <= kMaxCompressedSize);
  const DictionaryEncoder* const encoder = encoder_for(value.size, db.dictionary.encoder.get());
  if (value.size <= kMaxSizeWithDictionary) count_written(db.dictionary, value.size);
  const Slice frame = compress_to_frame(value, encoder);
  if (!is_forced_ && bytes_saved_by(frame, key.size, value.size) == 0) return nullptr;
  DCHECK(encoder == nullptr || (uses_dictionaries_ && value.size <= kMaxSizeWithDictionary));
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

void ValueCompression::expand_if_room(const Entry& e) {
  DCHECK(e.is_compressed());
  const size_t percent = growth_limit(limits_) / 100, size = e.string_size();
  if (used_memory() + size > percent * kExpandsUpToPercent) return;
  // Each expansion lowers the level by its size, so the distance from the top is the sum since the last pass.
  const size_t top = percent * kUndoesExpansionsFromPercent, level = std::min(reads_level_, top);
  if (top - level + size <= percent * kMaxExpandedPercent) {
    const_cast<StrBuf*>(e.buffer())->set_role(StrBuf::Role::kExpandedByRead);
    reads_level_ = level - size;
    return;
  }
  if (level == top || is_relieving_) return;
  // It only paces the passes, so servers on one thread may share it.
  thread_local size_t refused_bytes = 0;
  refused_bytes += size;
  if (refused_bytes / kRefusedBytesPerUsedByte > used_memory()) refused_bytes = reads_level_ = 0;
}

// A first attempt does not wait, because the values that arrive meanwhile would take three times the memory.
uint64_t ValueCompression::attempt_due_us(const DatabaseDictionary& dictionary) const {
  if (dictionary.bytes_until_attempt > 0) return UINT64_MAX;
  return std::max(dictionary.rests_until_us,
                  dictionary.encoder == nullptr && dictionary.rests_until_us == 0 ? 0 : next_attempt_us_);
}

// A replica cannot refuse writes or evict. Its primary may hold the same data in less memory, because a load
// has compressed the strings that commands had built, or has made a better dictionary.
void ValueCompression::begin_relief(Keyspace& ks) {
  const bool takes_all = used_memory() > replica_level_;
  reads_level_ = replica_level_ = SIZE_MAX;
  if (takes_all) left_by_passes_ = SIZE_MAX;
  for (int i = 0; i < ks.databases(); i++) {
    if (ks.db(i).all_keys() > 0)
      begin_pass(ks.db(i), takes_all ? Recompression::kPlain : Recompression::kExpandedByReads);
  }
  if (takes_all) request_reviews(ks);
  is_relieving_ = true;
  due_us_ = 0;
}

bool ValueCompression::run(Keyspace& ks, uint64_t now_us, uint64_t clients_us) {
  if (!wants_time(now_us)) return false;
  if (must_catch_up()) {
    catch_up(clients_us);
    return true;
  }
  if (is_memory_short()) begin_relief(ks);
  uint64_t earliest_us = UINT64_MAX;
  for (int i = 0; i < ks.databases(); i++) {
    last_db_ = (last_db_ + 1) % ks.databases();
    Database& db = ks.db(last_db_);
    if (db.dictionary.is_review_due) {
      review(db, kInterimGainPercent);
      return true;
    }
    if (db.dictionary.recompression) {
      // To free memory, it must keep up with the writers.
      const uint64_t share_us = is_relieving_ ? clients_us : 0;
      continue_pass(ks, db, std::clamp(share_us, kMinRecompressionSliceUs, kMaxRecompressionSliceUs));
      return true;
    }
    earliest_us = std::min(earliest_us, attempt_due_us(db.dictionary));
    if (now_us < earliest_us) continue;
    next_attempt_us_ = now_us + (is_forced_ ? 0 : kAttemptIntervalUs);
    if (!attempt_dictionary(db, Recompression::kWithoutDictionary))
      db.dictionary.rests_until_us = now_us + kDictionaryRestUs;
    return true;
  }
  due_us_ = earliest_us;
  is_relieving_ = false;
  return false;
}

// A file lists the slots in turn, and each may hold another kind of values. So a dictionary that is made
// early can be useless for the rest.
bool ValueCompression::run_in_load(Keyspace& ks, Database& db) {
  if (must_catch_up()) {
    catch_up(kLoadSliceUs);
    return true;
  }
  if (!uses_dictionaries_) return false;
  if (db.dictionary.bytes_until_attempt == 0 && attempt_dictionary(db, Recompression::kAll))
    has_load_work_ = true;
  if (has_load_work_) return continue_load_work(ks, kInterimGainPercent);
  const size_t used = used_memory();
  reviewed_at_ = std::min(reviewed_at_, used);
  if (used <= std::max(growth_limit(limits_), reviewed_at_ + reviewed_at_ / 100 * kGrowthPerReviewPercent))
    return false;
  request_reviews(ks);
  return continue_load_work(ks, kInterimGainPercent);
}

bool ValueCompression::finish_load(Keyspace& ks) {
  if (!uses_dictionaries_) return false;
  request_reviews(ks);
  if (continue_load_work(ks, kFinalGainPercent)) return true;
  reviewed_at_ = 0;
  return false;
}

bool ValueCompression::continue_work(Keyspace& ks, size_t min_percent, uint64_t slice_us) const {
  for (int i = 0; i < ks.databases(); i++) {
    Database& db = ks.db(i);
    if (!db.dictionary.recompression && !db.dictionary.is_review_due) continue;
    // Without a dictionary, the pass would have to be repeated after the review.
    const bool reviews =
        db.dictionary.is_review_due && (!db.dictionary.recompression || db.dictionary.encoder == nullptr);
    reviews ? review(db, min_percent) : continue_pass(ks, db, slice_us);
    return true;
  }
  return false;
}

bool ValueCompression::continue_load_work(Keyspace& ks, size_t min_percent) {
  has_load_work_ = continue_work(ks, min_percent, kLoadSliceUs);
  if (!has_load_work_) reviewed_at_ = used_memory();
  return has_load_work_;
}

void ValueCompression::request_reviews(Keyspace& ks) const {
  for (int i = 0; uses_dictionaries_ && i < ks.databases(); i++) {
    DatabaseDictionary& dictionary = ks.db(i).dictionary;
    const size_t least =
        dictionary.encoder == nullptr ? DatabaseDictionary::kBytesBeforeFirstAttempt : kMinUnreviewedBytes;
    if (dictionary.unreviewed_bytes >= least) dictionary.is_review_due = true;
  }
}

void ValueCompression::review(Database& db, size_t min_percent) const {
  DatabaseDictionary& dictionary = db.dictionary;
  dictionary.is_review_due = false;
  dictionary.unreviewed_bytes = 0;
  if (dictionary.encoder == nullptr && !has_room_for_another_dictionary()) return;
  std::unique_ptr<DictionaryEncoder> made = make_replacing_dictionary(db, min_percent);
  if (made == nullptr) return;
  dictionary.encoder = std::move(made);
  begin_pass(db, Recompression::kAll);
}

void ValueCompression::drop_unused_dictionaries(Keyspace& ks) const {
  for (int i = 0; uses_dictionaries_ && i < ks.databases(); i++) {
    Database& db = ks.db(i);
    if (db.all_keys() == 0 && db.dictionary.encoder != nullptr) db.dictionary = {};
  }
}

void ValueCompression::cron(Keyspace& ks) {
  drop_unused_dictionaries(ks);
  // The limit has been lowered.
  if (reads_level_ != SIZE_MAX && reads_level_ > growth_limit(limits_) / 100 * kUndoesExpansionsFromPercent)
    reads_level_ = 0;
  if (!ks.mode.replica || is_relieving_) {
    replica_level_ = SIZE_MAX;
    return;
  }
  // What the last passes have left above the limit is no reason for more. The step grows with that excess, or
  // a replica whose limit is far too low would run passes without a pause.
  left_by_passes_ = std::min(left_by_passes_, used_memory());
  const size_t base = std::max(limit(), left_by_passes_);
  replica_level_ = base + std::max(limit() / 100 * kReplicaExcessPercent, (base - limit()) / 2);
}

bool ValueCompression::has_room_for_another_dictionary() const {
  const int64_t bytes = MemoryAccount::current().compression.dictionary_bytes;
  if (is_forced_) return bytes < kForcedDictionaryBytes;
  return limits_.maxmemory == 0 ||
         bytes + kNewDictionaryBytes <= limits_.maxmemory / 100 * kAllDictionariesPercent;
}

bool ValueCompression::may_keep_old_dictionaries() const {
  const MemoryAccount::Compression& counts = MemoryAccount::current().compression;
  const int64_t old_bytes = counts.dictionary_bytes - counts.current_dictionary_bytes;
  return is_forced_ || 100 * old_bytes <= kOldDictionariesPercent * counts.stored_bytes;
}

bool ValueCompression::attempt_dictionary(Database& db, Recompression::Scope first_scope) const {
  DatabaseDictionary& dictionary = db.dictionary;
  dictionary.bytes_until_attempt = kBytesBetweenAttempts;
  // The tests' dictionaries do not rest.
  if (!has_room_for_another_dictionary() || !may_keep_old_dictionaries()) return is_forced_;
  std::unique_ptr<DictionaryEncoder> made = is_forced_ ? make_any_dictionary(db) : make_better_dictionary(db);
  if (made == nullptr) return false;
  // Otherwise each database would need over a megabyte more after a load than before it.
  if (dictionary.encoder == nullptr && db.all_keys() <= kMaxRecompressedKeys) begin_pass(db, first_scope);
  dictionary.encoder = std::move(made);
  return true;
}

}  // namespace kvasir
