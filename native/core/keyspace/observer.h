// Observers of changes in the keyspace: WATCH, client tracking, blocked clients and search indexes.
//
// An observer is called only while it is active. With none active, a write pays for one test of a mask.
// Callbacks for single keys must not change the keyspace. They may activate or deactivate observers.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "base/strings/slice.h"
#include "types/type.h"

namespace kvasir {

class Database;
class KeyObservers;

// Groups of callbacks that an observer can ask for.
enum ObserverTopic : uint8_t { kObserveChanges = 1, kObservePresence = 2, kObserveDatabases = 4 };

class KeyObserver {
 public:
  KeyObserver(const KeyObserver&) = delete;
  KeyObserver& operator=(const KeyObserver&) = delete;

  // --- kObserveChanges ---
  // After a key was added, changed or deleted. `hash` is hash_bytes(key). `by_client`: by the running
  // command, not by expiry.
  virtual void on_changed(const Database& db, Slice key, uint64_t hash, bool by_client) {}

  // --- kObservePresence ---
  // A collection was added, or an existing one may now serve a blocked client. The running command may not
  // have added all its elements yet.
  virtual void on_ready(const Database& db, Slice key, Type type) {}
  // The key was deleted, or replaced by a value of another type.
  virtual void on_gone(const Database& db, Slice key) {}

  // --- kObserveDatabases, which every observer gets ---
  // Before a database is emptied or replaced by a loaded one; -1: all of them.
  virtual void before_flush(int db) {}
  virtual void before_swap(int a, int b) {}
  // Also called, with a == b, for a database that was replaced by a loaded one.
  virtual void after_swap(int a, int b) {}
  virtual void before_snapshot() {}

 protected:
  // The observer starts inactive. `list` must outlive it.
  inline KeyObserver(KeyObservers* list, uint8_t topics);
  inline ~KeyObserver();
  inline void set_observing(bool active);

 private:
  friend class KeyObservers;
  KeyObservers& list_;
  const uint8_t topics_;
  uint8_t active_topics_ = 0;  // all of topics_, or none
};

class KeyObservers {
 public:
  [[nodiscard]] bool any(ObserverTopic topic) const { return (active_topics_ & topic) != 0; }

  // Calls call(KeyObserver&) for each active observer of the topic.
  template <class F>
  void each(ObserverTopic topic, F&& call) const {
    if (!any(topic)) return;
    for (KeyObserver* observer : observers_) {
      if ((observer->active_topics_ & topic) != 0) call(*observer);
    }
  }

  [[nodiscard]] bool muted() const { return muted_; }
  // While muted, no observer is called. For changes that will be undone.
  void set_muted(bool muted) {
    muted_ = muted;
    update();
  }

 private:
  friend class KeyObserver;
  void update() {
    active_topics_ = 0;
    for (const KeyObserver* observer : observers_) {
      if (!muted_) active_topics_ |= observer->active_topics_;
    }
  }

  std::vector<KeyObserver*> observers_;
  uint8_t active_topics_ = 0;
  bool muted_ = false;
};

KeyObserver::KeyObserver(KeyObservers* list, uint8_t topics)
    : list_(*list), topics_(topics | kObserveDatabases) {
  list_.observers_.push_back(this);
}

KeyObserver::~KeyObserver() {
  std::erase(list_.observers_, this);
  list_.update();
}

void KeyObserver::set_observing(bool active) {
  const uint8_t topics = active ? topics_ : 0;
  if (std::exchange(active_topics_, topics) != topics) list_.update();
}

}  // namespace kvasir
