// Estimates the memory that keys would take on a Kvasir server: those of this server's slots, or those that
// a tool reads from a source. room.h measures what a server has for them. See docs/internals/room.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <unordered_set>

#include "base/hashing/whole_databases.h"
#include "keyspace/compression/savings_estimate.h"
#include "keyspace/slot_memory.h"
#include "search/index/index.h"
#include "types/hash/name_census.h"

namespace kvasir {

class Core;

// The true figure is between these multiples of an estimate.
inline constexpr double kNeedLow = 0.9, kNeedHigh = 1.25;

// In bytes, with the keys' tables and search indexes.
struct Need {
  // The whole need, by the target's value-compression: no, yes and dictionary.
  double plain = 0, compressed = 0, with_dictionary = 0;
  double tierable = 0;  // the part of `plain` that a tier can hold
  double expiring = 0;  // the part of `plain` in keys with a TTL
  // The error is larger than kNeedLow and kNeedHigh say, by up to this much in either direction.
  double extrapolated = 0;
};

// The memory that the sampled keys will free, without a dictionary, when deferred compression catches up.
size_t deferred_savings(const Core& core, const KeySample& sample);

// From a sample. Keys that stay plain here count as plain under every setting.
Need need_of_slots(Core& core, const SlotMask& slots, const DatabaseFilter& databases = {});

// What MEMORY USAGE would report on a server, for an entry that this process has decoded. It assumes no
// compression and no shared field names.
size_t decoded_entry_bytes(const Entry& e);

// Adds up the keys that one server will be sent. It needs no server itself.
class NeedEstimate {
 public:
  struct Target {
    bool is_clustered = false;
    WholeDatabases whole;
    bool shares_names = true;
    bool has_tier = false;
    bool may_compress = false;  // only if check_compression() has passed
  };

  explicit NeedEstimate(const Target& target) : target_(target) {}

  // Takes the words of an FT.CREATE or FT.ALTER, before the keys that the index covers. It ignores any other
  // command, an invalid one, and a second index of the same name.
  void define_index(int db, std::span<const Slice> words);
  // The target has keys in this database, and so has its tables already.
  void mark_occupied(int db) { databases_[db].is_occupied = true; }
  // `replaced` is the MEMORY USAGE of the key that this one overwrites, or 0.
  void add(int db, Entry& e, bool expires, size_t replaced);
  [[nodiscard]] Need result() const;

 private:
  // Indexes the first keys, and takes the rest to cost as much for each byte of their values.
  struct TrialIndex {
    std::unique_ptr<search::Index> index;
    size_t indexed_bytes = 0, covered_bytes = 0;
  };
  struct DatabaseTotals {
    bool is_occupied = false;
    SlotMask slots;  // whose tables are counted
    SavingsEstimate savings;
    std::map<std::string, TrialIndex> indexes;
  };

  size_t stored_bytes(Entry& e);
  size_t new_table_bytes(DatabaseTotals& database, int db, Slice key) const;
  void add_to_indexes(DatabaseTotals& database, const Entry& e, size_t bytes);

  const Target target_;
  std::map<int, DatabaseTotals> databases_;
  NameCensus name_census_;
  std::unordered_set<uint32_t> shared_names_;  // fingerprints
  size_t indexed_bytes_ = 0;                   // of all trial indexes
  Need keys_;                                  // without the indexes
};

}  // namespace kvasir
