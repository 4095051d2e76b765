#include "keyspace/tier/tier_sweep.h"

#include <functional>
#include <map>

#include "dict/scan_ahead.h"
#include "keyspace/adaptive/adaptive_policy.h"
#include "keyspace/release_plain_value.h"
#include "keyspace/slot_memory.h"
#include "keyspace/tier/cold_values.h"
#include "keyspace/value.h"

namespace kvasir {

namespace {

constexpr size_t kMovedPercent = 25;
constexpr unsigned kChainsPerSweepStep = 64;
constexpr size_t kBytesPerSweepStep = 32 * 1024;
constexpr size_t kMinSampledStrings = 16;

using BytesByRank = std::map<uint64_t, size_t, std::greater<>>;

struct Threshold {
  uint64_t rank = 0;
  size_t tie_percent = kMovedPercent;
};

Threshold threshold_of(const BytesByRank& bytes_by_rank, size_t total) {
  Threshold threshold;
  size_t left = total * kMovedPercent / 100;
  for (const auto& [rank, bytes] : bytes_by_rank) {
    threshold = {rank, 100 * left / bytes};
    if (bytes >= left) break;
    left -= bytes;
  }
  return threshold;
}

// The order of volatile-ttl.
uint64_t nearness_of_deadline(const Entry& e) {
  return e.expire_ms() == kNoExpiry ? 0 : ~static_cast<uint64_t>(e.expire_ms());
}

}  // namespace

bool may_be_tag(const Entry& e) {
  // Larger ones can fill the memory without appearing in a sample.
  constexpr size_t kMaxTagBytes = 64 * 1024;
  constexpr size_t kMinMemberBytes = 8, kMeasuredMembers = 4;
  return (e.type() == Type::kSet || e.type() == Type::kZset) &&
         value_free_effort(e) <= kMaxTagBytes / kMinMemberBytes &&
         value_bytes(e, kMeasuredMembers) <= kMaxTagBytes;
}

uint64_t TierSweep::age(const Entry& e) const {
  if (ks_.adaptive != nullptr) return ks_.adaptive->age_of(e);
  return ks_.access_data == AccessData::kFrequency ? 255 - ks_.lfu_frequency(e) : ks_.idle_seconds(e);
}

uint64_t TierSweep::idleness(const Entry& e) const {
  return ks_.adaptive != nullptr ? ks_.adaptive->score(e) : age(e);
}

bool TierSweep::can_move(const Entry& e) const {
  if (e.is_cold() || ks_.hold().covers(&e)) return false;
  if (!is_forced) return tierable_bytes(e) != 0;
  return e.type() == Type::kString && e.encoding() == Encoding::kRaw && e.string_size() <= ColdRef::kMaxSize;
}

bool TierSweep::is_idle(const Entry& e) {
  const uint64_t idle = idleness(e);
  return is_forced || idle > threshold_ || (idle == threshold_ && rng_.below(100) < tie_percent_);
}

// A lost key costs more than a disk read, and cold keys take memory that it would have without a tier.
bool TierSweep::is_idler_than_strings(const Entry& e) const {
  const uint64_t factor = ks_.access_data == AccessData::kFrequency ? 1 : 2;
  return age(e) > factor * age_threshold_ + 1 && nearness_of_deadline(e) >= deadline_threshold_ &&
         (ks_.adaptive == nullptr || idleness(e) > AdaptivePolicy::at_half_worth(threshold_));
}

MemoryShares TierSweep::sample(const EvictionRule& rule) {
  const KeySample sample = sample_keys(ks_, SlotMask().set());
  BytesByRank bytes_by_idleness, bytes_by_age, bytes_by_deadline;
  MemoryShares shares;
  size_t strings = 0;
  for (const Entry* e : sample.entries) {
    if (const size_t bytes = e->is_cold() ? 0 : tierable_bytes(*e); bytes != 0) {
      bytes_by_idleness[idleness(*e)] += bytes;
      bytes_by_age[age(*e)] += bytes;
      bytes_by_deadline[nearness_of_deadline(*e)] += bytes;
      shares.movable += bytes;
      strings++;
    } else if (ks_.may_evict(*e, rule.candidates)) {
      size_t& resident = may_be_tag(*e) ? shares.tags : shares.immovable;
      (e->is_cold() ? shares.cold_entries : resident) +=
          value_rough_bytes(*e) + sample.table_bytes / sample.keys;
    }
  }
  size_t total = shares.movable;
  for (const MetString& met : met_) {
    if (met.bytes == 0 || strings >= kMinSampledStrings) continue;
    bytes_by_idleness[met.idleness] += met.bytes;
    bytes_by_age[met.age] += met.bytes;
    bytes_by_deadline[met.nearness] += met.bytes;
    total += met.bytes;
  }
  const Threshold threshold = threshold_of(bytes_by_idleness, total);
  threshold_ = threshold.rank;
  tie_percent_ = threshold.tie_percent;
  age_threshold_ = threshold_of(bytes_by_age, total).rank;
  deadline_threshold_ = rule.order == EvictionOrder::kTtl ? threshold_of(bytes_by_deadline, total).rank : 0;
  for (size_t* bytes : {&shares.movable, &shares.immovable, &shares.cold_entries, &shares.tags})
    *bytes = *bytes * sample.keys / std::max<size_t>(sample.entries.size(), 1);
  return shares;
}

SlotDict* TierSweep::find_dicts() {
  for (; db_ < ks_.databases(); db_++, slot_ = 0, cursor_ = 0) {
    Database& db = ks_.db(db_);
    for (; slot_ < Database::kSlots; slot_ = db.next_with_dict(slot_ + 1), cursor_ = 0) {
      SlotDict* const dict = db.mutable_slot(slot_);
      if (dict != nullptr && !dict->keys.empty()) return dict;
    }
  }
  db_ = 0;
  return nullptr;
}

TierSweep::Step TierSweep::step(size_t wanted, bool takes_any) {
  if (!std::exchange(is_in_lap_, true)) {
    lap_ = {};
    file_.mark_for_cleaning();
  }
  SlotDict* const dict = find_dicts();
  if (dict == nullptr) {
    is_in_lap_ = false;
    return {.ends_lap = true};
  }
  Step step;
  const size_t write_limit = lap_.written_bytes + std::clamp<size_t>(wanted, 1, kBytesPerSweepStep);
  ScanAhead<EntryDict> ahead(&dict->keys, cursor_);
  for (unsigned n = 0; n < kChainsPerSweepStep && lap_.written_bytes < write_limit; n++) {
    cursor_ = ahead.step([&](Entry* e) {
      step.visited_keys++;
      if (!e->is_cold() || file_.is_marked(e->cold_ref())) chain_.push_back(e);
    });
    for (Entry* e : chain_) {
      if (e->is_cold()) {
        clean(e);
      } else if (can_move(*e)) {
        lap_.met_bytes += e->string_size();
        met_[met_count_++ % met_.size()] = {idleness(*e), age(*e), nearness_of_deadline(*e),
                                            e->string_size()};
        if (wanted != 0 && (takes_any || is_idle(*e))) step.moved_bytes += move(*dict, e);
      }
    }
    chain_.clear();
    if (cursor_ != 0) continue;
    slot_ = ks_.db(db_).next_with_dict(slot_ + 1);
    break;
  }
  lap_.moved_bytes += step.moved_bytes;
  return step;
}

size_t TierSweep::move_key(Database& db, const KeyRef& k) {
  const EntrySlot slot = db.find_slot(k);
  return slot && can_move(*slot.get()) ? move(*db.mutable_slot(k.slot), slot.get()) : 0;
}

size_t TierSweep::move(SlotDict& dict, Entry* e) {
  DCHECK(!ks_.has_open_writer());
  ColdRef ref{};
  if (file_.is_full() || !file_.append(e->string_value(nullptr), TierFile::Purpose::kMove, &ref)) return 0;
  release_plain_value(dict, e)->set_cold_ref(ref);
  lap_.written_bytes += ref.size();
  return ref.size();
}

void TierSweep::clean(Entry* e) {
  const ColdRef old = e->cold_ref();
  file_.read_ahead(old);
  ColdRef ref{};
  if (!file_.append(file_.read(old)->slice(), TierFile::Purpose::kClean, &ref)) return;
  e->set_cold_ref(ref);
  file_.release(old);
  lap_.written_bytes += ref.size();
}

}  // namespace kvasir
