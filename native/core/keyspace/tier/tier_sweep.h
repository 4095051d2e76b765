// Moves idle strings to the tier's file, and the records of marked regions to its end.
//
// One cursor goes round the keyspace in the order of a snapshot, so each lap writes a run that snapshots read
// sequentially. It keeps no pointer between steps. No command may be running, except for a script or
// transaction between two of its commands.
#pragma once

#include <cstdint>
#include <vector>

#include "keyspace/keyspace.h"

namespace kvasir {

class TierSweep {
 public:
  struct Lap {
    size_t met_bytes = 0;  // of resident strings that could move
    size_t written_bytes = 0;
  };
  struct Step {
    size_t moved_bytes = 0;
    bool ends_lap = false;
  };

  TierSweep(Keyspace* ks, TierFile* file) : ks_(*ks), file_(*file) {}

  // Finds the idleness from which strings move, such that a quarter of their bytes do. Returns an estimate of
  // the bytes of all resident strings that could move.
  size_t sample();
  // Visits some hundred keys at most, and stops soon after it has written `wanted` bytes. With 0 it moves
  // nothing.
  Step step(size_t wanted);
  // The current lap, or the one that the last step has ended.
  [[nodiscard]] const Lap& lap() const { return lap_; }
  // Moves the key's value, however recently it was used.
  void move_key(Database& db, const KeyRef& k);

  // For tests: every raw string up to the largest size moves, whatever its idleness.
  bool is_forced = false;

 private:
  [[nodiscard]] uint32_t idleness(const Entry& e) const;
  [[nodiscard]] bool can_move(const Entry& e) const;
  bool is_idle(const Entry& e);
  // Returns the bytes moved.
  size_t move(SlotDicts& dicts, Entry* e);
  void clean(Entry* e);
  // Returns nullptr at the end of the lap.
  SlotDicts* find_dicts();

  Keyspace& ks_;
  TierFile& file_;
  Rng rng_;
  int db_ = 0, slot_ = 0;
  uint64_t cursor_ = 0;
  bool is_in_lap_ = false;
  Lap lap_;
  // A string moves above this idleness, and at it with the given chance.
  uint32_t threshold_ = 0;
  size_t tie_percent_ = 0;
  std::vector<Entry*> chain_;
};

}  // namespace kvasir
