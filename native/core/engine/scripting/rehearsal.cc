#include "engine/scripting/rehearsal.h"

#include "keyspace/key_writer.h"
#include "keyspace/value.h"

namespace kvasir {

std::unique_ptr<Rehearsal> Rehearsal::begin(Keyspace* ks) {
  std::unique_ptr<Rehearsal> r(new Rehearsal(ks));
  return r->walk_ != nullptr ? std::move(r) : nullptr;
}

Rehearsal::Rehearsal(Keyspace* ks) : ks_(*ks), walk_(ks->start_walk(this)) {
  if (walk_ == nullptr) return;
  signals_ = ks_.exchange_signals(this);
  ks_.observers.set_muted(true);
  interest_notify_ = std::exchange(ks_.interest_notify, kNotifyNew);
  dirty_ = ks_.dirty();
}

Rehearsal::~Rehearsal() {
  if (walk_ == nullptr) return;
  walk_.reset();
  for (const auto& [db, key] : std::exchange(added_, {}))
    KeyWriter(ks_, ks_.db(db), ks_.ref(db, key), Lookup::kRaw).del(false);
  for (const Kept& kept : kept_) {
    const std::string name = kept.copy->key().str();
    KeyWriter key(ks_, ks_.db(kept.db), ks_.ref(kept.db, name), Lookup::kRaw);
    // Replacing a value by one of the same type would bypass its index.
    if (key.exists() && descriptor_of(key.entry()->type()).make_index != nullptr) key.remove(false);
    key.set(kept.copy);
    key.changed_uncounted();
    kept.copy->set_lru(kept.access);
  }
  ks_.exchange_signals(signals_);
  ks_.observers.set_muted(false);
  ks_.interest_notify = interest_notify_;
  if (ks_.dirty() > dirty_) ks_.forget_changes(ks_.dirty() - dirty_);
}

bool Rehearsal::entry(int db, int /*slot*/, const Entry& e) {
  kept_.push_back({db, value_duplicate(e, e.key(), e.expire_ms()), e.lru()});
  return true;
}

void Rehearsal::notify(uint32_t klass, const char* /*event*/, Slice key, int db) {
  if (klass == kNotifyNew) added_.emplace_back(db, key.str());
}

}  // namespace kvasir
