// Helpers shared by the HyperLogLog commands.
#pragma once

#include "datatypes/string/string_value.h"
#include "state/core.h"
#include "types/hyperloglog/hyperloglog.h"

namespace kvasir {

// Whether e is a HyperLogLog; if not, an error was replied.
bool check_hll(const Call& call, const Entry* e);
void corrupt_hll(const Call& call);
size_t sparse_limit(const Call& call);

// A key's HyperLogLog, prepared for writing.
class HllValue : public hll::String {
 public:
  // Adds an empty HyperLogLog if the key is missing.
  explicit HllValue(KeyWriter& key);
  void resize(size_t n) override;

 private:
  KeyWriter& key_;
};

}  // namespace kvasir
