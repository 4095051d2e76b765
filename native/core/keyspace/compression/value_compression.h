// value-compression: decides which strings are stored compressed, and when a database gets a new dictionary.
// See docs/internals/compression.md.
#pragma once

#include <cstdint>

#include "keyspace/keyspace.h"

namespace kvasir {

// Whether the value is worth a try, by its size and a look at its middle.
bool may_compress(Slice value);
// The memory of a key that holds such a value as it is.
size_t plain_entry_bytes(size_t key_size, size_t value_size);
// The memory that a key saves if it holds the frame instead of its value; 0 if that is too little.
size_t bytes_saved_by(Slice frame, size_t key_size, size_t value_size);

class ValueCompression {
 public:
  // check_compression() must have passed. `is_forced` is for tests: every raw string is compressed, whatever
  // that saves, and dictionaries keep changing.
  ValueCompression(bool uses_dictionaries, bool is_forced, const int64_t* maxmemory)
      : uses_dictionaries_(uses_dictionaries), is_forced_(is_forced), maxmemory_(*maxmemory) {}

  // Returns nullptr if the value stays plain.
  Entry* make_entry(Database& db, Slice key, Slice value, int64_t expire_ms);
  // Takes a new entry of any type that is in no database yet, and returns it or its compressed replacement.
  Entry* compress(Database& db, Entry* e);

  // Between turns: makes one attempt at a dictionary, or recompresses for one slice, if that is due.
  void run(Keyspace& ks, uint64_t now_us);
  [[nodiscard]] bool wants_time(uint64_t now_us) const { return now_us >= due_us_; }
  // The same between the keys or commands of a load, which does not wait for the clock.
  void run_in_load(Database& db);
  // Drops the dictionaries of databases that have lost all their keys.
  void cron(Keyspace& ks) const;

 private:
  [[nodiscard]] bool is_eligible(Slice key, Slice value) const;
  [[nodiscard]] uint64_t attempt_due_us(const DatabaseDictionary& dictionary) const;
  [[nodiscard]] bool has_room_for_dictionary() const;
  // Returns whether the database has a new dictionary.
  bool attempt_dictionary(Database& db) const;
  static void recompress_strings(Database& db, uint64_t until_us);

  const bool uses_dictionaries_, is_forced_;
  const int64_t& maxmemory_;
  uint64_t due_us_ = UINT64_MAX;  // no database has work before then
  uint64_t next_attempt_us_ = 0;
  int last_db_ = 0;
};

}  // namespace kvasir
