// Moves idle strings to the tier's file, and the records of marked regions to its end.
//
// One cursor goes round the keyspace in the order of a snapshot, so each lap writes a run that snapshots read
// sequentially. It keeps no pointer between steps. No command may be running, except for a script or
// transaction between two of its commands.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "keyspace/eviction.h"
#include "keyspace/keyspace.h"
#include "keyspace/tier/sweep_results.h"

namespace kvasir {

// Whether the key may list cold keys for their purge. They would outlive it, although it is no idler than
// they.
bool may_be_tag(const Entry& e);

class TierSweep {
 public:
  struct Step {
    size_t moved_bytes = 0, visited_keys = 0;
    bool ends_lap = false;
  };

  TierSweep(Keyspace* ks, TierFile* file) : ks_(*ks), file_(*file) {}

  // Finds the idleness from which strings move, such that a quarter of their bytes do.
  MemoryShares sample(const EvictionRule& rule = {});
  // Visits some hundred keys at most, and stops soon after it has written `wanted` bytes. With 0 it moves
  // nothing. `takes_any`: strings move however recently they were used.
  Step step(size_t wanted, bool takes_any = false);
  [[nodiscard]] bool is_in_lap() const { return is_in_lap_; }
  // The current lap, or the one that the last step has ended.
  [[nodiscard]] const SweepLap& lap() const { return lap_; }
  // Moves the key's value, however recently it was used. Returns its bytes, or 0 if it cannot move.
  size_t move_key(Database& db, const KeyRef& k);
  // Whether the key is used clearly less than the strings that move. Under volatile-ttl it must also expire
  // no later than they do.
  [[nodiscard]] bool is_idler_than_strings(const Entry& e) const;

  // For tests: every raw string up to the largest size moves, whatever its idleness.
  bool is_forced = false;

 private:
  struct MetString {
    uint64_t idleness = 0, age = 0, nearness = 0;
    size_t bytes = 0;
  };

  // The time since the last access, or under LFU the rarity of accesses.
  [[nodiscard]] uint64_t age(const Entry& e) const;
  // Under an adaptive policy this is its score, so that memory holds the keys that it would without a tier.
  [[nodiscard]] uint64_t idleness(const Entry& e) const;
  [[nodiscard]] bool can_move(const Entry& e) const;
  bool is_idle(const Entry& e);
  // Returns the bytes moved.
  size_t move(SlotDict& dict, Entry* e);
  void clean(Entry* e);
  // Returns nullptr at the end of the lap.
  SlotDict* find_dicts();

  Keyspace& ks_;
  TierFile& file_;
  Rng rng_;
  int db_ = 0, slot_ = 0;
  uint64_t cursor_ = 0;
  bool is_in_lap_ = false;
  SweepLap lap_;
  // The strings that were met last. They stand in for those that are too rare for a sample.
  std::array<MetString, 128> met_{};
  size_t met_count_ = 0;
  // A string moves above this idleness, and at it with the given chance.
  uint64_t threshold_ = 0;
  size_t tie_percent_ = 0;
  // What threshold_ would be if strings moved by age.
  uint64_t age_threshold_ = 0;
  // The same if they moved by the nearness of their deadlines, under volatile-ttl; otherwise 0.
  uint64_t deadline_threshold_ = 0;
  std::vector<Entry*> chain_;
};

}  // namespace kvasir
