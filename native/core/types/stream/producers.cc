#include "types/stream/producers.h"

#include <bit>

#include "base/hashing/xxh3.h"
#include "base/threads/time_slice.h"

namespace kvasir {

std::string idempotency_id_of(std::span<const Slice> pairs) {
  xxh3::Hash128 sum, parity;
  std::string text;
  for (size_t i = 0; i < pairs.size(); i += 2) {
    const uint64_t field_size = pairs[i].size;
    text.assign(pairs[i].view());
    text.append(reinterpret_cast<const char*>(&field_size), sizeof field_size).append(pairs[i + 1].view());
    const xxh3::Hash128 hash = xxh3::hash128(text);
    sum = {sum.low + hash.low, sum.high + hash.high};
    parity = {parity.low ^ hash.low, parity.high ^ hash.high};
  }
  const uint64_t words[] = {sum.low ^ std::rotl(parity.high, 1), sum.high ^ std::rotl(parity.low, 1)};
  return {reinterpret_cast<const char*>(words), sizeof words};
}

void StreamProducers::copy_to(StreamProducers* empty) const {
  empty->limits_ = limits_;
  empty->added = added;
  empty->duplicates = duplicates;
  YieldPoints points;
  for (const auto& [name, producer] : producers_) {
    for (const Record& r : producer.records) {
      points.pass();
      empty->record(std::string_view(name), r.idempotency_id, r.entry);
    }
  }
}

void StreamProducers::set_limits(const IdempotencyLimits& limits) {
  limits_ = limits;
  by_age_.clear();
  producers_.clear();
  size_ = text_bytes_ = 0;
}

bool StreamProducers::is_expired(uint64_t entry_ms, int64_t now_ms) const {
  const auto now = static_cast<uint64_t>(now_ms);
  return now > entry_ms && now - entry_ms >= limits_.seconds * 1000;
}

std::optional<StreamId> StreamProducers::find(Slice producer, Slice idempotency_id, int64_t now_ms) const {
  const auto named = producers_.find(producer.view());
  if (named == producers_.end()) return std::nullopt;
  const auto found = named->second.index.find(idempotency_id.view());
  if (found == named->second.index.end() || is_expired(found->second->entry.ms, now_ms)) return std::nullopt;
  return found->second->entry;
}

void StreamProducers::forget(Producer& producer, Records::iterator record) {
  size_--;
  text_bytes_ -= record->idempotency_id.size();
  producer.index.erase(producer.index.find(record->idempotency_id));
  producer.records.erase(record);
}

void StreamProducers::record(Slice producer, Slice idempotency_id, const StreamId& entry) {
  auto named = producers_.find(producer.view());
  if (named == producers_.end()) {
    named = producers_.try_emplace(Text(producer.view())).first;
    text_bytes_ += producer.size;
  } else {
    by_age_.erase(Age(named->second.records.front().entry.ms, named->first));
  }
  Producer& p = named->second;
  if (const auto old = p.index.find(idempotency_id.view()); old != p.index.end()) forget(p, old->second);
  if (p.records.size() == limits_.ids) forget(p, p.records.begin());
  const auto indexed = p.index.try_emplace(Text(idempotency_id.view())).first;
  indexed->second = p.records.insert(p.records.end(), Record{indexed->first, entry});
  by_age_.emplace(p.records.front().entry.ms, named->first);
  size_++;
  text_bytes_ += idempotency_id.size;
}

void StreamProducers::expire_some(int64_t now_ms) {
  constexpr int kMaxIdsPerCall = 128;
  for (int n = 0; n < kMaxIdsPerCall && size_ > 0 && is_expired(by_age_.begin()->first, now_ms); n++) {
    const auto named = producers_.find(by_age_.begin()->second);
    Producer& p = named->second;
    by_age_.erase(by_age_.begin());
    forget(p, p.records.begin());
    if (p.records.empty()) {
      text_bytes_ -= named->first.size();
      producers_.erase(named);
    } else {
      by_age_.emplace(p.records.front().entry.ms, named->first);
    }
  }
}

StreamProducers::Counts StreamProducers::count_unexpired(int64_t now_ms) const {
  Counts counts{producers_.size(), size_};
  for (const auto& [oldest_ms, name] : by_age_) {
    if (!is_expired(oldest_ms, now_ms)) break;
    const Records& records = producers_.find(name)->second.records;
    auto r = records.begin();
    for (; r != records.end() && is_expired(r->entry.ms, now_ms); ++r) counts.ids--;
    if (r == records.end()) counts.producers--;
  }
  return counts;
}

size_t StreamProducers::estimate_bytes() const {
  constexpr size_t kTreeNode = 4 * sizeof(void*), kListNode = 2 * sizeof(void*);
  constexpr size_t kPerId = kTreeNode + sizeof(Text) + sizeof(Records::iterator) + kListNode + sizeof(Record);
  constexpr size_t kPerProducer = 2 * kTreeNode + sizeof(Text) + sizeof(Producer) + sizeof(Age);
  return sizeof *this + producers_.size() * kPerProducer + size_ * kPerId + text_bytes_;
}

}  // namespace kvasir
