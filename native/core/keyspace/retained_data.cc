#include "keyspace/retained_data.h"

#include <memory>
#include <utility>

#include "base/threads/background.h"
#include "dict/scan_ahead.h"
#include "keyspace/lazyfree.h"
#include "keyspace/value.h"

namespace kvasir {

namespace {

constexpr size_t kSamples = 8192;
constexpr unsigned kChainsPerStep = 32;

}  // namespace

RetainedSize::~RetainedSize() {
  run_in_background([held = std::make_shared<SnapshotCharge>(std::move(charge_))] { held->set(0); });
}

void RetainedSize::add(const Entry& e) {
  const size_t bytes = value_bytes(e, kSamples);
  charge_.add(bytes);
  if (value_free_effort(e) > kSamples) estimates_.push_back({&e, bytes});
}

bool RetainedSize::refine() {
  if (estimates_.empty()) return false;
  const Estimate estimate = estimates_.back();
  estimates_.pop_back();
  charge_.set(charge_.bytes() - estimate.bytes + value_bytes(*estimate.entry, SIZE_MAX));
  return true;
}

FlushedDatabase::FlushedDatabase(Database::Contents&& taken, SnapshotMemory* memory)
    : contents(std::move(taken)), size(memory, SnapshotCharge::Account::kFlushed) {
  size.add(contents.hash_deadlines.bytes());
  contents.for_each_slot([this](SlotDict& dict) { unmeasured_.push_back(&dict); });
  if (!contents.slots.empty())
    size.add(contents.slots.bytes() + unmeasured_.size() * mem_good_size(sizeof(SlotDict)));
}

FlushedDatabase::~FlushedDatabase() { lazyfree_contents(std::move(contents)); }

bool FlushedDatabase::measure() {
  if (unmeasured_.empty()) return false;
  const SlotDict& dict = *unmeasured_.back();
  ScanAhead<const EntryDict> ahead(&dict.keys, cursor_);
  for (unsigned n = 0; n < kChainsPerStep; n++) {
    cursor_ = ahead.step([&](const Entry* e) {
      size.add(*e);
      cold_bytes += e->cold_bytes();
    });
    if (cursor_ != 0) continue;
    size.add(dict.keys.mem_bytes());
    unmeasured_.pop_back();
    break;
  }
  return true;
}

}  // namespace kvasir
