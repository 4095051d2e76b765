#include "keyspace/database.h"

#include <utility>

namespace kvasir {

Database::Database(int id, bool clustered) : id_(id), clustered_(clustered) {
  if (!clustered_) single_ = std::make_unique<SlotDicts>(usage_.get());
}

void Database::create_directory() {
  slots_.resize(kSlots);
  for (auto& bits : taken_) bits.resize(kSlots / 64);
}

int Database::next_slot(KeyIndex i, int s) const {
  if (!clustered_) {
    const size_t n = i == KeyIndex::kAll ? keys_ : expires_;
    return s == 0 && n != 0 ? 0 : -1;
  }
  if (s >= kSlots || slots_.empty()) return -1;
  const std::vector<uint64_t>& bits = taken_[static_cast<size_t>(i)];
  auto word = static_cast<size_t>(s) / 64;
  uint64_t rest = bits[word] & (~0ULL << (s % 64));
  while (rest == 0) {
    if (++word == bits.size()) return -1;
    rest = bits[word];
  }
  return static_cast<int>(word * 64) + __builtin_ctzll(rest);
}

void Database::hide(int s, bool hidden) {
  if (hidden == this->hidden(s)) return;
  hidden_.resize(kSlots / 64);
  hidden_[static_cast<size_t>(s) / 64] ^= 1ULL << (s % 64);
  const SlotDicts* const d = slot(s);
  if (d == nullptr) return;
  for (const KeyIndex i : {KeyIndex::kAll, KeyIndex::kExpiring}) {
    const size_t n = d->dict(i).size();
    if (hidden) {
      hidden_count(i) += n;
      unmark(i, s);
    } else {
      hidden_count(i) -= n;
      if (n > 0) mark(i, s);
    }
  }
}

Database::Contents Database::detach() {
  Contents c;
  c.usage = std::exchange(usage_, std::make_unique<TableUsage>());
  c.keys = std::exchange(keys_, 0);
  c.expires = std::exchange(expires_, 0);
  c.hash_deadlines = std::move(hash_deadlines_);
  dated_hashes_ = hidden_keys_ = hidden_expires_ = 0;
  collections_ = {};
  if (clustered_) {
    c.slots.swap(slots_);
    for (auto& bits : taken_) bits = std::vector<uint64_t>();
  } else {
    c.single = std::exchange(single_, std::make_unique<SlotDicts>(usage_.get()));
  }
  avg_ttl_ms = 0;
  expire_cursor = 0;
  return c;
}

void Database::swap(Database& other) noexcept {
  std::swap(keys_, other.keys_);
  std::swap(expires_, other.expires_);
  std::swap(hash_deadlines_, other.hash_deadlines_);
  std::swap(dated_hashes_, other.dated_hashes_);
  std::swap(collections_, other.collections_);
  std::swap(hidden_, other.hidden_);
  std::swap(hidden_keys_, other.hidden_keys_);
  std::swap(hidden_expires_, other.hidden_expires_);
  std::swap(usage_, other.usage_);
  std::swap(single_, other.single_);
  std::swap(slots_, other.slots_);
  std::swap(taken_, other.taken_);
  std::swap(avg_ttl_ms, other.avg_ttl_ms);
  std::swap(expire_cursor, other.expire_cursor);
}

}  // namespace kvasir
