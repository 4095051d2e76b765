#include "state/waiting/blocking.h"

#include <algorithm>

#include "state/clients/client.h"

namespace kvasir {

void BlockedClients::block(Client* c, int db, std::vector<std::string> keys,
                           std::unique_ptr<BlockedOnKeys> what) {
  if (what->order == 0) what->order = ++last_order_;
  for (std::string& name : keys) {
    const auto it = waiting_.try_emplace(DbKey{db, std::move(name)}).first;
    const auto [at, added] = it->second.emplace(what->order, c);
    if (added) what->places.push_back({&it->first, at});
    if (added && what->unblock_on_gone) on_gone_[&it->first]++;
  }
  by_type_[static_cast<size_t>(what->type)]++;
  clients_++;
  set_observing(true);
  if (what->deadline_ms != kNoDeadline) deadlines_.emplace(what->deadline_ms, c);
  c->waits = std::move(what);
}

std::unique_ptr<BlockedOnKeys> BlockedClients::unblock(Client* c) {
  std::unique_ptr<BlockedOnKeys> what = std::move(c->waits);
  if (what == nullptr) return what;
  for (const BlockedOnKeys::Place& p : what->places) {
    const auto it = waiting_.find(*p.key);
    it->second.erase(p.at);
    if (what->unblock_on_gone && --on_gone_[p.key] == 0) on_gone_.erase(p.key);
    if (it->second.empty()) waiting_.erase(it);
  }
  by_type_[static_cast<size_t>(what->type)]--;
  set_observing(--clients_ > 0);
  if (what->deadline_ms != kNoDeadline) deadlines_.erase({what->deadline_ms, c});
  if (what->retry_ms != kNoDeadline) retries_.erase({what->retry_ms, c});
  what->places.clear();
  return what;
}

void BlockedClients::mark_ready(int db, Slice key) {
  const DbKey k{db, key.str()};
  if (waiting_.count(k) == 0) return;
  if (is_ready_.insert(k).second) ready_.push_back(k);
}

std::vector<DbKey> BlockedClients::take_ready() {
  for (const DbKey& key : ready_) is_ready_.erase(key);
  return std::exchange(ready_, {});
}

void BlockedClients::on_ready(const Database& db, Slice key, Type type) {
  // A change of type also wakes the clients that wait for the key's deletion.
  if (waiting(type) > 0 || !on_gone_.empty()) mark_ready(db.id(), key);
}

void BlockedClients::on_gone(const Database& db, Slice key) {
  if (!on_gone_.empty()) mark_ready(db.id(), key);
}

void BlockedClients::before_flush(int db) {
  if (on_gone_.empty()) return;
  for (int i = 0; i < ks_.databases(); i++) {
    if (db >= 0 && i != db) continue;
    for (const std::string& name : keys_in(i)) {
      if (ks_.db(i).find(ks_.ref(i, name)) != nullptr) mark_ready(i, name);
    }
  }
}

void BlockedClients::after_swap(int a, int b) {
  for (const int i : {a, b}) {
    const Database& db = ks_.db(i);
    for (const std::string& name : keys_in(i)) {
      const Entry* e = db.find(ks_.ref(i, name));
      e != nullptr ? on_ready(db, name, e->type()) : on_gone(db, name);
    }
  }
}

Client* BlockedClients::next_in_queue(const DbKey& key, uint64_t order) const {
  const auto it = waiting_.find(key);
  if (it == waiting_.end()) return nullptr;
  const auto next = it->second.upper_bound(order);
  return next == it->second.end() ? nullptr : next->second;
}

std::vector<std::string> BlockedClients::keys_in(int db) const {
  std::vector<std::string> names;
  for (const auto& [key, clients] : waiting_) {
    if (key.db == db) names.push_back(key.name);
  }
  return names;
}

void BlockedClients::retry_at(Client* c, int64_t time_ms) {
  c->waits->retry_ms = time_ms;
  retries_.emplace(time_ms, c);
}

void BlockedClients::mark_due_retries(int64_t now_ms) {
  for (auto it = retries_.begin(); it != retries_.end() && it->first <= now_ms; it = retries_.erase(it)) {
    const DbKey& key = *it->second->waits->places.front().key;
    mark_ready(key.db, key.name);
  }
}

int64_t BlockedClients::next_deadline_ms() const {
  if (retries_.empty()) return deadlines_.empty() ? kNoDeadline : deadlines_.begin()->first;
  const int64_t retry = retries_.begin()->first;
  return deadlines_.empty() ? retry : std::min(retry, deadlines_.begin()->first);
}

Client* BlockedClients::overdue(int64_t now_ms) const {
  if (deadlines_.empty() || deadlines_.begin()->first > now_ms) return nullptr;
  return deadlines_.begin()->second;
}

}  // namespace kvasir
