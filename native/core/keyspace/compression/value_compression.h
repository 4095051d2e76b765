// value-compression: decides which strings are stored compressed, when a database gets a new dictionary, and
// when stored strings are compressed again. See docs/internals/compression.md.
//
// Invariants:
//   - A compressed string is `raw`, has at most kMaxCompressedSize bytes, and has no dictionary above
//     kMaxSizeWithDictionary.
//   - A database has at most one pass (recompression.h) at a time.
//   - A read makes a string plain only below a level of memory, and above a higher one that is undone.
//   - Likewise, compression is deferred only well below maxmemory. While catching up frees memory, no key is
//     evicted and no write refused.
#pragma once

#include <cstdint>

#include "keyspace/keyspace.h"

namespace kvasir {

// Compressing a longer value would keep other clients waiting for over a millisecond.
inline constexpr size_t kMaxCompressedSize = 192 * 1024;
// A longer value gains nothing from a dictionary, which is half as fast.
inline constexpr size_t kMaxSizeWithDictionary = 64 * 1024;
inline const DictionaryEncoder* encoder_for(size_t value_size, const DictionaryEncoder* current) {
  return value_size <= kMaxSizeWithDictionary ? current : nullptr;
}

// Whether the value is worth a try, by its size and a look at its middle.
bool may_compress(Slice value);
// The memory of a key that holds such a value as it is.
size_t plain_entry_bytes(size_t key_size, size_t value_size);
// The memory that a key saves if it holds the frame instead of its value; 0 if that is too little.
size_t bytes_saved_by(Slice frame, size_t key_size, size_t value_size);

class ValueCompression {
 public:
  // The server's settings, which may change.
  struct Limits {
    const int64_t &maxmemory, &system_memory;
  };

  // check_compression() must have passed. `is_forced` is for tests: every raw string is compressed, whatever
  // that saves, and dictionaries keep changing. Only the strings of `served` are deferred, not those of a
  // load beside it.
  ValueCompression(Keyspace* served, bool uses_dictionaries, bool is_forced, const Limits& limits)
      : served_(*served), uses_dictionaries_(uses_dictionaries), is_forced_(is_forced), limits_(limits) {}

  // Returns nullptr if the value stays plain.
  Entry* make_entry(Database& db, Slice key, Slice value, int64_t expire_ms);
  // Takes a new entry of any type that is in no database yet, and returns it or its compressed replacement.
  Entry* compress(Database& db, Entry* e);
  // For a read of a small part of a compressed string: makes it plain, for as long as memory is plentiful.
  [[gnu::noinline]] void expand_if_room(const Entry& e);

  // The strings that were stored plain because memory was plentiful, including those since deleted.
  [[nodiscard]] size_t deferred_bytes() const { return deferred_bytes_; }
  // Whether such strings may remain.
  [[nodiscard]] bool is_behind() const { return deferred_bytes_ > 0; }
  // Whether writes should wait for them, instead of evicting or failing. False while the pass frees too
  // little, unless samples of them promise more.
  [[nodiscard]] bool promises_room() const;
  // Like compress(), for an entry that moves to another key or database, where a running pass may miss it.
  Entry* compress_moved(Database& db, Entry* e);
  // Compresses deferred strings for one slice. No command may be running.
  void catch_up(uint64_t slice_us);

  // Between turns, in the last of which clients took `clients_us`: makes one attempt at a dictionary, or
  // recompresses for one slice, if that is due. Returns true if there is more to do.
  bool run(Keyspace& ks, uint64_t now_us, uint64_t clients_us);
  [[nodiscard]] bool wants_time(uint64_t now_us) const {
    return now_us >= due_us_ || is_memory_short() || must_catch_up();
  }
  // The same between the keys or commands of a load, which does not wait for the clock. `db` is being filled.
  // Returns true if it has taken a slice.
  bool run_in_load(Keyspace& ks, Database& db);
  // At the end of a file: takes one slice of the work after which its strings are as small as on the server
  // that wrote it. Returns false if none was left.
  bool finish_load(Keyspace& ks);
  // Drops the dictionaries of databases that have lost all their keys.
  void drop_unused_dictionaries(Keyspace& ks) const;
  // Does that, and follows the server's role and limits.
  void cron(Keyspace& ks);

 private:
  [[nodiscard]] bool is_eligible(Slice key, Slice value) const;
  // Whether the string stays plain for now. If so, it is counted.
  bool defer(Database& db, Slice key, Slice value);
  [[nodiscard]] bool must_catch_up() const;
  // Counts bytes towards the database's next dictionary.
  void count_written(DatabaseDictionary& dictionary, size_t bytes);
  [[nodiscard]] uint64_t attempt_due_us(const DatabaseDictionary& dictionary) const;
  [[nodiscard]] bool has_room_for_another_dictionary() const;
  [[nodiscard]] bool may_keep_old_dictionaries() const;
  // Returns whether the database has a new dictionary. If it is the first, a pass of `first_scope` follows.
  bool attempt_dictionary(Database& db, Recompression::Scope first_scope) const;
  // Begins to move all strings to a new dictionary, if that saves `min_percent` of their memory.
  void review(Database& db, size_t min_percent) const;
  void request_reviews(Keyspace& ks) const;
  // Does one review, or one slice of a pass. Returns false if no database has such work.
  bool continue_work(Keyspace& ks, size_t min_percent, uint64_t slice_us) const;
  bool continue_load_work(Keyspace& ks, size_t min_percent);
  [[nodiscard]] size_t limit() const { return data_limit(limits_.maxmemory, limits_.system_memory); }
  [[nodiscard]] bool is_memory_short() const {
    return used_memory() > std::min(reads_level_, replica_level_);
  }
  void begin_relief(Keyspace& ks);

  Keyspace& served_;
  const bool uses_dictionaries_, is_forced_;
  const Limits limits_;
  uint64_t due_us_ = UINT64_MAX;  // no database has work before then
  uint64_t next_attempt_us_ = 0;
  int last_db_ = 0;
  // Levels of used_memory, or SIZE_MAX. Above the first, the strings that reads have expanded are compressed
  // again. Above the second, a replica compresses all that it can.
  size_t reads_level_ = SIZE_MAX, replica_level_ = SIZE_MAX;
  bool is_relieving_ = false;    // from begin_relief() until run() finds no work
  size_t deferred_bytes_ = 0;    // until the pass for them has ended
  size_t expected_savings_ = 0;  // of that pass, less what it has freed or should have by now
  bool is_catching_up_ = false;
  uint64_t fruitless_us_ = 0;  // of that pass, less what its savings make up for
  // The lowest used_memory since a replica's last passes, and since a load's last reviews.
  size_t left_by_passes_ = 0, reviewed_at_ = 0;
  bool has_load_work_ = false;
};

}  // namespace kvasir
