#include "keyspace/deferred_keys.h"

#include <new>

#include "base/tier/tier_file.h"
#include "keyspace/value.h"

namespace kvasir {

KeyHistory::Ptr KeyHistory::begin(const Entry& e) {
  const Slice key = e.key();
  auto* const bytes = static_cast<char*>(mem_alloc(sizeof(KeyHistory) + key.size));
  memcpy(bytes + sizeof(KeyHistory), key.data, key.size);
  return Ptr(new (bytes) KeyHistory(e));
}

void KeyHistory::Delete::operator()(KeyHistory* history) const {
  history->~KeyHistory();
  mem_free(history);
}

void KeyHistory::add(const Undo& undo, SnapshotMemory* memory) {
  if (edits_ == nullptr) {
    edits_ = std::make_unique<Edits>();
    edits_->charge = SnapshotCharge(memory, SnapshotCharge::Account::kBuffers, sizeof(Edits));
  }
  edits_->undos.push_back(undo);
  edits_->charge.add(sizeof undo + undo.bytes);
}

KeyHistory::OldEntry KeyHistory::restore(Entry* e) const {
  if (edits_ == nullptr) return {e->rebuild(key(), expire_ms_), Entry::free_shell};
  OldEntry old(value_duplicate(*e, key(), expire_ms_), value_destroy);
  Collection c = old->collection();
  for (size_t i = edits_->undos.size(); i > 0; i--) edits_->undos[i - 1].apply(c);
  old->set_collection(c);
  old->set_lru(e->lru());
  return old;
}

KeyHistory& DeferredKeys::history_of(const DictScan& scan, const Entry& e) {
  Dict<HistoryTraits>& dict = changed_[&scan];
  const uint64_t hash = hash_bytes(e.key());
  const size_t others = histories_.bytes() - dict.mem_bytes();
  KeyHistory* history = dict.find(e.key(), hash);
  size_t added = 0;
  if (history == nullptr) {
    history = KeyHistory::begin(e).release();
    dict.insert_new(history, hash);
    added = mem_usable(history);
  }
  histories_.set(others + added + dict.mem_bytes());
  return *history;
}

KeyHistory::Ptr DeferredKeys::take_history(const DictScan* scan, Slice key) {
  const auto found = changed_.find(scan);
  if (found == changed_.end()) return nullptr;
  Dict<HistoryTraits>& dict = found->second;
  const size_t others = histories_.bytes() - dict.mem_bytes();
  KeyHistory::Ptr history(dict.erase(key, hash_bytes(key)));
  histories_.set(others - (history == nullptr ? 0 : mem_usable(history.get())) +
                 (dict.empty() ? 0 : dict.mem_bytes()));
  if (dict.empty()) changed_.erase(found);
  return history;
}

DeferredKeys::Changed DeferredKeys::any_changed() {
  const auto& [scan, dict] = *changed_.begin();
  return {scan, dict.random(rng_)->key()};
}

void DeferredKeys::push_removed(Removed removed) {
  if (removed.history != nullptr) histories_.add(mem_usable(removed.history.get()));
  queue_.add(sizeof removed);
  removed_.push_back(std::move(removed));
}

DeferredKeys::Removed DeferredKeys::pop_removed() {
  Removed removed = std::move(removed_.front());
  removed_.pop_front();
  queue_.subtract(sizeof removed);
  if (removed.history != nullptr) histories_.subtract(mem_usable(removed.history.get()));
  return removed;
}

void DeferredKeys::read_ahead() const {
  constexpr size_t kKeysAhead = 16;
  if (removed_.size() > kKeysAhead && removed_[kKeysAhead].entry->is_cold())
    TierFile::current()->prefetch(removed_[kKeysAhead].entry->cold_ref());
}

}  // namespace kvasir
