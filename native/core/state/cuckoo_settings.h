// The cf-* parameters.
#pragma once

#include <cstdint>

namespace kvasir {

struct CuckooSettings {
  int64_t capacity = 1024;
  int64_t bucket_size = 2;
  int64_t max_iterations = 20;
  int64_t expansion = 1;
  int64_t max_tables = 32;
};

}  // namespace kvasir
