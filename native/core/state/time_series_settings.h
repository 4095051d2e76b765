// The ts-* parameters. The control plane has validated the texts.
#pragma once

#include <cstdint>
#include <string>

namespace kvasir {

struct TimeSeriesSettings {
  int64_t retention = 0;
  int64_t chunk_bytes = 4096;
  int64_t ignore_time = 0;
  std::string ignore_value = "0";
  std::string duplicate_policy = "block";
  std::string encoding = "compressed";
  std::string compaction_policy;
};

}  // namespace kvasir
