#include "keyspace/slot_memory.h"

#include <algorithm>
#include <numeric>
#include <vector>

#include "base/math/rng.h"
#include "keyspace/tier/cold_values.h"
#include "keyspace/value.h"

namespace kvasir {

namespace {

constexpr size_t kSampledKeys = 1024, kSampledElements = 32;
// A few elements can be far from typical, so the keys that seem large share this many for a second look.
constexpr size_t kFurtherElements = 65536;
// The largest keys of a sample count only for themselves, so that one huge key is not taken for thousands.
constexpr size_t kOutliers = 8;

// Returns `count` of the slots' `keys` entries in `index`, or all if there are no more.
std::vector<const Entry*> sample_entries(const std::vector<const SlotDict*>& slots, KeyIndex index,
                                         size_t keys, size_t count) {
  std::vector<const Entry*> sample;
  Rng rng;
  size_t passed = 0;
  for (const SlotDict* slot : slots) {
    passed += slot->size(index);
    if (keys > count) {
      while (sample.size() < passed * count / keys) sample.push_back(slot->random(index, rng));
    } else if (index == KeyIndex::kExpiring) {
      const size_t first = sample.size();
      sample.resize(passed);
      slot->keys.sample_marked(rng, sample.data() + first, passed - first);
    } else {
      EntryDict::ConstIterator it(slot->keys);
      while (const Entry* e = it.next()) sample.push_back(e);
    }
  }
  return sample;
}

}  // namespace

std::vector<const Entry*> sample_database(const Database& db, size_t count) {
  std::vector<const SlotDict*> dicts;
  for (int s = db.next_with_dict(0); s < Database::kSlots; s = db.next_with_dict(s + 1))
    dicts.push_back(db.slot(s));
  return sample_entries(dicts, KeyIndex::kAll, db.all_keys(), count);
}

KeySample sample_keys(Keyspace& ks, const SlotMask& slots, KeyIndex index, const DatabaseFilter& databases) {
  std::vector<const SlotDict*> dicts;
  size_t keys = 0, tables = 0;
  for (int id = 0; id < ks.databases(); id++) {
    const Database& db = ks.db(id);
    if (databases && !databases(db)) continue;
    for (int s = db.next_with_dict(0); s < Database::kSlots; s = db.next_with_dict(s + 1)) {
      const SlotDict* const slot = slots[static_cast<size_t>(s)] ? db.slot(s) : nullptr;
      if (slot == nullptr || slot->size(index) == 0) continue;
      keys += dicts.emplace_back(slot)->size(index);
      // Keys with a deadline have their share of the table, which shrinks without them.
      tables += (sizeof(SlotDict) + slot->keys.mem_bytes()) * slot->size(index) / slot->keys.size();
    }
  }
  std::vector<const Entry*> sample = sample_entries(dicts, index, keys, kSampledKeys);
  std::ranges::sort(sample);
  sample.erase(std::unique(sample.begin(), sample.end()), sample.end());
  // The value that a long command is writing must not be read.
  std::erase(sample, ks.hold().target);
  return {std::move(sample), keys, tables};
}

size_t directory_bytes_for(Keyspace& ks, const SlotMask& slots, const DatabaseFilter& databases) {
  size_t bytes = 0;
  for (int id = 0; ks.clustered() && id < ks.databases(); id++) {
    const Database& db = ks.db(id);
    if (databases && !databases(db)) continue;
    size_t occupied = 0;
    for (int s = db.next_with_dict(0); s < Database::kSlots; s = db.next_with_dict(s + 1)) {
      if (slots[static_cast<size_t>(s)] && !db.slot(s)->keys.empty()) occupied++;
    }
    bytes += SlotDirectory::bytes_for(occupied);
  }
  return bytes;
}

TierableBytes estimate_tierable_bytes(const KeySample& sample) {
  if (sample.entries.empty()) return {};
  TierableBytes sum;
  for (const Entry* e : sample.entries) (e->is_cold() ? sum.cold : sum.resident) += tierable_bytes(*e);
  return {sum.resident * sample.keys / sample.entries.size(), sum.cold * sample.keys / sample.entries.size()};
}

size_t estimate_slot_memory(Keyspace& ks, const SlotMask& slots, KeyIndex index,
                            const DatabaseFilter& databases) {
  const auto [sample, keys, tables] = sample_keys(ks, slots, index, databases);
  std::vector<size_t> sizes(sample.size());
  std::ranges::transform(sample, sizes.begin(),
                         [](const Entry* e) { return value_bytes(*e, kSampledElements) + e->cold_bytes(); });
  const size_t bytes_per_element = std::reduce(sizes.begin(), sizes.end()) / kFurtherElements + 1;
  for (size_t i = 0; i < sizes.size(); i++) {
    if (const size_t elements = sizes[i] / bytes_per_element; elements > kSampledElements)
      sizes[i] = value_bytes(*sample[i], elements) + sample[i]->cold_bytes();
  }
  std::ranges::sort(sizes);
  const size_t measured = tables + std::reduce(sizes.begin(), sizes.end());
  if (sizes.size() <= kOutliers) return measured;
  const size_t typical = std::reduce(sizes.begin(), sizes.end() - kOutliers) / (sizes.size() - kOutliers);
  return measured + (keys - sizes.size()) * typical;
}

}  // namespace kvasir
