// Checks that any input, as a CF.LOADCHUNK header and as a payload without footer, is either refused or gives
// a sketch that takes writes, answers within its range, and can be saved and loaded again.
#include <cmath>

#include "datatypes/sketch/descriptor.h"
#include "keyspace/value.h"
#include "persist/rdb/dump_payload.h"

using namespace kvasir;
using namespace kvasir::sketch;

namespace {

constexpr uint64_t kLimit = 1 << 16;

void exercise(CuckooFilter& filter, int n) {
  const auto probe = CuckooFilter::Probe::of(std::to_string(n));
  if (!filter.add(probe)) {
    if (!filter.grown().is_valid() || filter.grown().bytes() > kLimit) return;
    CHECK(filter.grow() && filter.add(probe));
  }
  CHECK(filter.contains(probe) && filter.count(probe) > 0);
  if (n % 4 == 0) CHECK(filter.remove(probe));
}

void exercise(CountMin& sketch, int n) {
  const uint32_t count = sketch.add(std::to_string(n), 3);
  CHECK(count >= 3 && count == sketch.estimate(std::to_string(n)));
  const CountMin::Term terms[] = {{&sketch, n}, {&sketch, -1}};
  sketch.assign_sum(terms);
}

void exercise(TopK& top, int n) {
  if (!top.add(std::to_string(n), 9).is_vacant()) CHECK(top.contains(std::to_string(n)));
  CHECK(top.ranking().size() <= top.shape().k);
}

void exercise(TDigest& digest, int n) {
  if (const Distribution d = digest.distribution(); d.weight > 0) {
    const double value = d.value_at(d.weight * n / 20), rank = d.rank_of(value);
    CHECK(value >= d.min && value <= d.max && rank >= 0 && rank <= d.weight);
    CHECK(std::isfinite(d.trimmed_mean(0.1, 0.9)));
  }
  if (digest.weight() < TDigest::kMaxWeight) digest.add({n * 0.5, 1});
}

Entry* load(Slice payload, size_t room) {
  RdbInput in(payload);
  in.memory_room = room;
  Entry* entry = nullptr;
  return load_payload(in, "key", kNoExpiry, {}, &entry) == RdbLoaded::kOk ? entry : nullptr;
}

template <class S>
void exercise_as(Entry& entry) {
  if (entry.type() != S::kType) return;
  for (int n = 0; n < 20; n++) exercise(as<S>(entry.collection()), n);
  const std::string payload = portable_payload(entry);
  Entry* const again = load(payload, SIZE_MAX);
  CHECK(again != nullptr && portable_payload(*again) == payload);
  value_destroy(again);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const Slice input(reinterpret_cast<const char*>(data), size);
  if (const auto header = CuckooFilter::Header::decode(input); header && header->bytes() <= kLimit) {
    const auto filter = CuckooFilter::make(*header);
    CHECK(filter->header().encoded() == input);
    for (int n = 0; n < 20; n++) exercise(*filter, n);
  }
  if (size == 0 || data[0] != static_cast<uint8_t>(RdbType::kModule)) return 0;
  if (Entry* const entry = load(input, kLimit)) {
    exercise_as<CuckooFilter>(*entry);
    exercise_as<CountMin>(*entry);
    exercise_as<TopK>(*entry);
    exercise_as<TDigest>(*entry);
    value_destroy(entry);
  }
  return 0;
}
