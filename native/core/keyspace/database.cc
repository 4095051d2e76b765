#include "keyspace/database.h"

#include <algorithm>
#include <utility>

namespace kvasir {

const Entry* SlotDict::random(KeyIndex i, Rng& rng) const {
  if (size(i) == keys.size()) return keys.random(rng);
  const Entry* e = nullptr;
  keys.sample_marked(rng, &e, 1);
  return e;
}

size_t SlotDict::sample(KeyIndex i, Rng& rng, std::span<const Entry*> out) const {
  if (size(i) == keys.size()) return keys.sample(rng, out.data(), out.size());
  return keys.sample_marked(rng, out.data(), out.size());
}

void SlotDict::substitute(const Entry& old, Entry* fresh) {
  DCHECK(fresh->key() == old.key() && fresh->expire_ms() == old.expire_ms());
  fresh->set_lru(old.lru());
  fresh->set_walk_bits(old.walk_bits());
  keys.find_slot(old.key(), hash_bytes(old.key())).set(fresh);
}

Database::Database(int id, bool clustered) : id_(id), clustered_(clustered) {
  if (!clustered_) single_ = std::make_unique<SlotDict>(usage_.get());
}

void Database::free_slot_if_empty(int s) {
  const SlotDict* const dict = slots_.find(s);
  if (dict == nullptr || !dict->keys.empty()) return;
  if (std::ranges::any_of(dict->scans, [](const DictScan* scan) { return scan != nullptr; })) return;
  DCHECK(dict->dated_hashes == 0 && dict->charge == 0);
  slots_.erase(s);
}

void Database::free_empty_slots() {
  for (int s = slots_.next_unlisted_with_dict(0); s < kSlots; s = slots_.next_unlisted_with_dict(s + 1))
    free_slot_if_empty(s);
}

int Database::next_slot(KeyIndex i, int s) const {
  if (!clustered_) return s == 0 && size(i) != 0 ? 0 : -1;
  const int next = slots_.next_listed(i, s);
  return next < kSlots ? next : -1;
}

void Database::hide(int s, bool hidden) {
  if (hidden == this->hidden(s)) return;
  hidden_.resize(kSlots / 64);
  hidden_[static_cast<size_t>(s) / 64] ^= 1ULL << (s % 64);
  const SlotDict* const d = slot(s);
  if (d == nullptr) return;
  hidden ? hidden_charge_ += d->charge : hidden_charge_ -= d->charge;
  for (const KeyIndex i : {KeyIndex::kAll, KeyIndex::kExpiring}) {
    const size_t n = d->size(i);
    if (hidden) {
      hidden_count(i) += n;
      slots_.unlist(i, s);
    } else {
      hidden_count(i) -= n;
      if (n > 0) slots_.list(i, s);
    }
  }
}

void Database::mark_expiring(int s, const EntrySlot& at, bool has_deadline) {
  if (at.is_marked() == has_deadline) return;
  SlotDict& d = *mutable_slot(s);
  d.keys.set_mark(at, has_deadline);
  has_deadline ? expires_++ : expires_--;
  if (clustered_) has_deadline ? inserted(KeyIndex::kExpiring, s) : erased(KeyIndex::kExpiring, s, d);
}

void Database::update_value_index(const Entry& e, bool added) {
  if (value_index_ == nullptr) value_index_ = descriptor_of(e.type()).make_index();
  added ? value_index_->add(e) : value_index_->remove(e);
  if (collections(e.type()) == 0) value_index_.reset();
}

Database::Contents Database::detach() {
  Contents c;
  c.usage = std::exchange(usage_, std::make_unique<dict::Usage>());
  c.keys = std::exchange(keys_, 0);
  c.expires = std::exchange(expires_, 0);
  c.hash_deadlines = std::move(hash_deadlines_);
  dated_hashes_ = hidden_keys_ = hidden_expires_ = 0;
  key_charge_ = hidden_charge_ = index_bytes = 0;
  collections_ = {};
  c.value_index = std::move(value_index_);
  if (clustered_) {
    c.slots = std::exchange(slots_, {});
  } else {
    c.single = std::exchange(single_, std::make_unique<SlotDict>(usage_.get()));
  }
  avg_ttl_ms = 0;
  expire_cursor = 0;
  dictionary = {};
  return c;
}

void Database::swap(Database& other) noexcept {
  std::swap(keys_, other.keys_);
  std::swap(expires_, other.expires_);
  std::swap(hash_deadlines_, other.hash_deadlines_);
  std::swap(dated_hashes_, other.dated_hashes_);
  std::swap(collections_, other.collections_);
  std::swap(value_index_, other.value_index_);
  std::swap(hidden_, other.hidden_);
  std::swap(hidden_keys_, other.hidden_keys_);
  std::swap(hidden_expires_, other.hidden_expires_);
  std::swap(usage_, other.usage_);
  std::swap(single_, other.single_);
  std::swap(slots_, other.slots_);
  std::swap(key_charge_, other.key_charge_);
  std::swap(hidden_charge_, other.hidden_charge_);
  std::swap(avg_ttl_ms, other.avg_ttl_ms);
  std::swap(expire_cursor, other.expire_cursor);
  std::swap(dictionary, other.dictionary);
}

}  // namespace kvasir
