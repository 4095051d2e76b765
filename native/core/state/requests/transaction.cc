#include "state/requests/transaction.h"

#include <algorithm>

#include "state/clients/client.h"

namespace kvasir {

void Transaction::drop_queue() {
  queue.clear();
  queue.shrink_to_fit();
  command_flags = 0;
  common_flags = ~uint64_t{0};
  bytes = 0;
}

bool WatchedKeys::due(const Watching::Key& k) const {
  const Entry* e = ks_->db(k.db).find(ks_->ref(k.db, k.name));
  return e != nullptr && ks_->expired(*e);
}

void WatchedKeys::watch(Client* c, int db, Slice key) {
  if (c->watching == nullptr) c->watching = std::make_unique<Watching>();
  Watching& w = *c->watching;
  std::vector<Client*>& watchers = index_[{db, key.str()}];
  // Searches the shorter list: a client may watch very many keys, and a key may have very many watchers.
  const auto is_key = [&](const Watching::Key& k) { return k.db == db && Slice(k.name) == key; };
  if (watchers.size() < w.keys.size() ? std::ranges::find(watchers, c) != watchers.end()
                                      : std::ranges::any_of(w.keys, is_key))
    return;
  if (w.keys.empty()) clients_++;
  w.keys.push_back({db, key.str(), false});
  w.bytes += sizeof(Watching::Key) + w.keys.back().name.capacity();
  w.keys.back().was_due = due(w.keys.back());
  watchers.push_back(c);
  set_observing(true);
}

void WatchedKeys::drop(Client* c) {
  Watching& w = *c->watching;
  if (w.keys.empty()) return;
  for (const Watching::Key& k : w.keys) {
    const auto it = index_.find({k.db, k.name});
    std::erase(it->second, c);
    if (it->second.empty()) index_.erase(it);
  }
  w.keys.clear();
  w.bytes = 0;
  if (--clients_ == 0) set_observing(false);
}

void WatchedKeys::unwatch(Client* c) {
  if (c->watching == nullptr) return;
  drop(c);
  c->watching.reset();
}

void WatchedKeys::mark_changed(Client* c) {
  c->watching->changed = true;
  if (c->transaction != nullptr) c->transaction->drop_queue();
}

bool WatchedKeys::broken(const Client& c) const {
  if (c.watching == nullptr) return false;
  if (c.watching->changed) return true;
  return std::any_of(c.watching->keys.begin(), c.watching->keys.end(),
                     [&](const Watching::Key& k) { return !k.was_due && due(k); });
}

void WatchedKeys::on_changed(const Database& db, Slice key, uint64_t /*hash*/, bool /*by_client*/) {
  const auto it = index_.find({db.id(), key.str()});
  if (it == index_.end()) return;
  const std::vector<Client*> clients = it->second;
  const bool exists = static_cast<bool>(db.find(ks_->ref(db, key)));
  for (Client* c : clients) {
    for (Watching::Key& k : c->watching->keys) {
      if (k.db != db.id() || !(Slice(k.name) == key)) continue;
      if (k.was_due && !exists) {
        // The key had already expired at WATCH, so its removal is not a change.
        k.was_due = false;
      } else {
        mark_changed(c);
        // EXEC will now fail, so the client's keys need no further watching.
        drop(c);
      }
      break;
    }
  }
}

void WatchedKeys::flushed(int db, int with) {
  for (const auto& item : index_) {
    const DbKey& id = item.first;
    if (db >= 0 && id.db != db) continue;
    const KeyRef ref = ks_->ref(id.db, id.name);
    const Entry* here = ks_->db(id.db).find(ref);
    const Entry* there = with >= 0 ? ks_->db(with).find(ref) : nullptr;
    if (!here && !there) continue;
    const bool there_due = there && ks_->expired(*there);
    for (Client* c : item.second) {
      const auto k = std::find_if(c->watching->keys.begin(), c->watching->keys.end(),
                                  [&](const Watching::Key& w) { return w.db == id.db && w.name == id.name; });
      if (k->was_due && !there) {
        // Removing a key that had already expired at WATCH is not a change.
        k->was_due = false;
      } else if (k->was_due && there_due) {
        // An expired key replaces an expired key, which is not a change.
      } else if (!k->was_due && !here && there_due) {
        // An expired key replaces a missing key, which is not a change.
        k->was_due = true;
      } else {
        // The keys stay watched, as in Valkey; CLIENT LIST shows this.
        mark_changed(c);
      }
    }
  }
}

}  // namespace kvasir
