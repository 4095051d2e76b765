// The bf.bloom-* parameters. The configuration has already checked their values.
#include "base/math/numbers.h"
#include "generated.h"

namespace kvasir::js {

void ParametersBinding::bf_bloom_capacity(uint64_t items) { core.settings.bloom.capacity = items; }

void ParametersBinding::bf_bloom_expansion(int64_t factor) {
  core.settings.bloom.expansion = static_cast<uint32_t>(factor);
}

void ParametersBinding::bf_bloom_fp_rate(const std::string& rate) {
  parse_double(rate, &core.settings.bloom.error);
}

void ParametersBinding::bf_bloom_tightening_ratio(const std::string& ratio) {
  parse_double(ratio, &core.settings.bloom.ratio);
}

void ParametersBinding::bf_bloom_use_random_seed(bool enabled) { core.settings.bloom.random_seed = enabled; }

void ParametersBinding::bf_bloom_memory_usage_limit(uint64_t bytes) { core.settings.bloom.max_bytes = bytes; }

}  // namespace kvasir::js
