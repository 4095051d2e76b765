// Estimates, without a server, the memory that each value of value-compression would save in one database.
#pragma once

#include "base/math/rng.h"
#include "keyspace/compression/database_dictionary.h"

namespace kvasir {

class SavingsEstimate {
 public:
  struct Bytes {
    double alone = 0, with_dictionary = 0;
  };

  // The savings on a further key. They are negative for the one that pays for the dictionary.
  Bytes add(size_t key_size, Slice value);

 private:
  DatabaseDictionary dictionary_;
  DictionarySamples samples_;
  // The values that the dictionary compresses again, and the savings on them that add() has returned.
  double early_bytes_ = 0, early_saved_ = 0;
  // These begin again when the dictionary is due.
  size_t values_ = 0;
  double measured_bytes_ = 0;
  Bytes saved_;
  Rng rng_{1};
};

}  // namespace kvasir
