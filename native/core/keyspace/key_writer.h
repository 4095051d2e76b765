// KeyWriter is the only way to change a key, and the only source of a mutable value.
//
//   KeyWriter key(ks, db, k);                                   // looks up
//   const size_t removed = set_remove_all(&key.edit(), members);  // snapshots get the old value
//   key.changed(kNotifySet, "srem", removed);                   // declares and counts the change
//
// The destructor stores the collection, deletes the key if the collection is empty, informs the observers
// and sends the keyspace events.
//
// Every edit must be followed by a declaration (changed(), unchanged() or a variant), even if it changed
// nothing. A checked build aborts otherwise. Several writers may be open at once, each on a different key.
#pragma once

#include <cstdint>
#include <span>

#include "base/check.h"
#include "keyspace/keyspace.h"

namespace kvasir {

// How a KeyWriter finds its key.
enum class Lookup : uint8_t {
  kWrite,   // deletes an expired key first, and updates the access time
  kUpsert,  // kWrite that also reserves a place in the table, for commands that usually create a missing key
  // kWrite and kUpsert for replacing the whole value, which is no hit for an adaptive policy.
  kOverwrite,
  kReplace,
  kRead,    // like Keyspace::lookup_read(), with hit and miss statistics: XACK, HGETEX
  kDelete,  // deletes an expired key where expiry is allowed, and finds it otherwise
  kRaw,     // no expiry, statistics or access time
};

class KeyWriter {
 public:
  // The bytes of k.key must outlive the writer, so they must not belong to the entry.
  [[gnu::always_inline]] KeyWriter(Keyspace& ks, Database& db, const KeyRef& k,
                                   Lookup lookup = Lookup::kWrite)
      : ks_(ks), db_(db), key_(k) {
    if constexpr (kCheckedBuild) register_open();
    if (lookup == Lookup::kUpsert || lookup == Lookup::kReplace) {
      slot_ = ks.find_or_prepare(db, key_, &room_);
      version_ = ks.table_version_;
      if (!slot_) return;
      entry_ = slot_.get();
      if (!ks.no_touch) lookup == Lookup::kReplace ? ks.touch_for_replace(entry_) : ks.touch(db, entry_);
    } else {
      find(lookup);
    }
  }
  [[gnu::always_inline]] ~KeyWriter() {
    finish();
    if constexpr (kCheckedBuild) std::erase(ks_.open_writers_, this);
  }
  KeyWriter(const KeyWriter&) = delete;
  KeyWriter& operator=(const KeyWriter&) = delete;

  // --- reading ---
  [[nodiscard]] bool exists() const { return entry_ != nullptr; }
  // nullptr if the key does not exist. Use view() for a collection, which may have moved since edit().
  [[nodiscard]] const Entry* entry() const { return entry_; }
  [[nodiscard, gnu::always_inline]] CollectionView view() const {
    return (pending_ & kStore) != 0 ? CollectionView(collection_) : entry()->collection();
  }
  [[nodiscard]] int64_t expire_ms() const { return exists() ? entry_->expire_ms() : kNoExpiry; }
  [[nodiscard]] Slice name() const { return key_.key; }
  [[nodiscard]] uint64_t key_hash() const { return key_.hash; }
  [[nodiscard]] const Database& db() const { return db_; }
  // Whether a snapshot still needs the existing key's value.
  [[nodiscard, gnu::always_inline]] bool is_due_for_snapshot() const {
    return ks_.is_due_for_snapshot(db_, key_, *entry_);
  }

  // --- editing ---
  // The collection of an existing key. It may be moved or converted through this reference.
  [[gnu::always_inline]] Collection& edit() {
    hand_over();
    return open_collection();
  }
  // As edit(), for a command that edits later, in slices, while it holds the key (key_hold.h). The destructor
  // does not store the collection. Until Keyspace::store_held_target(), the value counts with `charge`.
  Collection defer_edit(size_t charge) {
    DCHECK(exists() && entry_->type() != Type::kString && (pending_ & kStore) == 0);
    hand_over();
    db_.rebook(key_.slot, value_charge(*entry_), charge);
    expect_declaration();
    return entry_->collection();
  }
  // Adds the missing key with a collection that may still be empty, and edits it.
  Collection& create(Type type, const Collection& c) {
    DCHECK(!exists());
    set(Entry::make_collection(key_.key, type, c));
    return edit();
  }
  // The entry of an existing string, to change its value in place. Its length may change only in
  // resize_string().
  [[gnu::always_inline]] Entry* edit_string() {
    DCHECK(exists() && entry_->type() == Type::kString);
    hand_over();
    expect_declaration();
    return entry_;
  }
  // Returns resize(edit_string()). That function must not use the writer.
  template <class F>
  [[gnu::always_inline]] auto resize_string(const F& resize) {
    Entry* const e = edit_string();
    const size_t booked = string_charge(*e);
    const auto result = resize(e);
    db_.rebook(key_.slot, booked, string_charge(*e));
    return result;
  }
  // Takes ownership of e and adds it, or replaces the current entry with it. The key gets the expiry time of
  // e.
  void set(Entry* e) {
    expect_declaration();
    if (entry_ == nullptr && version_ == ks_.table_version_) {
      ks_.add(db_, key_, room_, e);
      entry_ = e;
    } else {
      add_or_replace(e);
    }
  }
  // kNoExpiry makes the key persistent. May move the entry.
  void set_expire(int64_t expire_ms);
  // Deletes the existing key. `lazy`: a large value is freed in the background.
  void remove(bool lazy);
  // Deletes the existing key and gives its entry to the caller.
  Entry* take();
  // Has the effect of removing all elements, but lets them be freed in the background.
  void remove_all_elements() {
    edit();
    pending_ |= kEmptied;
  }
  // Deletes the key if it exists, and declares that as one change with the event "del".
  bool del(bool lazy) {
    if (!exists()) return false;
    remove(lazy);
    changed(kNotifyGeneric, "del");
    return true;
  }

  // --- declaring: `count` is added to rdb_changes_since_last_save; 0 declares that nothing changed ---
  [[gnu::always_inline]] void changed(uint32_t event_class, const char* event, uint64_t count = 1) {
    changed_without_event(count);
    if (count > 0) add_event(event_class, event);
  }
  [[gnu::always_inline]] void changed_without_event(uint64_t count = 1) {
    changed_metadata(count);
    if (count > 0) inform_observers();
  }
  // A change that is saved and propagated, but that WATCH and tracking ignore.
  [[gnu::always_inline]] void changed_metadata(uint64_t count = 1) {
    declare(count > 0);
    if (count > 0) ks_.count_changes(count);
  }
  // Declares a change without counting it: the change is already counted for another key of the command
  // (RENAME), or no command made it (eviction).
  void changed_uncounted() {
    declare(true);
    inform_observers();
  }
  // Declares that the value is unchanged, although its encoding may have changed.
  void unchanged() { declare(false); }

  // Queues a further keyspace event. Events are sent in order, before the "del" of an emptied collection.
  [[gnu::always_inline]] void add_event(uint32_t event_class, const char* event) {
    if ((event_class & ks_.interest_notify) != 0) [[unlikely]]
      queue_event(event_class, event);
  }
  // As add_event(), for an event of a hash that names every `step`th of `fields`. Their bytes must outlive
  // the writer. Only one open writer may name fields.
  [[gnu::always_inline]] void add_field_event(const char* event, std::span<const Slice> fields,
                                              size_t step = 1) {
    if ((kNotifyHash & ks_.interest_notify) != 0) [[unlikely]]
      queue_field_event(event, fields, step);
  }
  // Names a field in the next event, which must be queued by add_field_event().
  void name_field(Slice field);
  // Lets the clients that block on this existing key try again. Adding a key does not need this call.
  void wake_blocked() { pending_ |= kWake; }
  // Marks the change as made by the server, not by the running command's client. That client then gets an
  // invalidation even with CLIENT TRACKING NOLOOP.
  void attribute_to_server() { pending_ |= kByServer; }

  // Does the destructor's work now. Commands with two keys use it to order their events.
  [[gnu::always_inline]] void finish() {
    if constexpr (kCheckedBuild) verify_declaration();
    if (pending_ != 0) finish_pending();
  }

 private:
  friend class UndoableEdit;
  enum Pending : uint8_t {
    kStore = 1,
    kEmptied = 2,
    kNotifyObservers = 4,
    kWake = 8,
    kEvents = 16,
    kByServer = 32
  };
  struct QueuedEvent {
    uint32_t event_class;
    uint32_t fields_end;  // in Keyspace::event_fields_, where its fields follow those of the previous event
    const char* name;
  };
  static constexpr size_t kMaxEvents = 5;

  [[gnu::always_inline]] void hand_over() { ks_.hand_over(db_, key_, entry_); }
  [[gnu::always_inline]] Collection& open_collection() {
    DCHECK(exists() && entry_->type() != Type::kString);
    if ((pending_ & kStore) == 0) {
      collection_ = entry_->collection();
      booked_ = descriptor_of(entry_->type()).ops->charge(collection_);
      pending_ |= kStore;
      if constexpr (kCheckedBuild) size_before_ = collection_size();
    }
    expect_declaration();
    return collection_;
  }
  void find(Lookup lookup);
  void add_or_replace(Entry* e);
  [[nodiscard]] EntrySlot slot() const;
  void store_collection();
  void queue_event(uint32_t event_class, const char* event);
  void queue_field_event(const char* event, std::span<const Slice> fields, size_t step);
  void send_events();
  void finish_pending();
  void finish_all();
  void inform_observers() {
    if (ks_.observers.any(kObserveChanges)) pending_ |= kNotifyObservers;
  }

  // Checked builds only.
  void expect_declaration() {
    if constexpr (kCheckedBuild) undeclared_ = true;
  }
  void declare(bool change) {
    if constexpr (kCheckedBuild) {
      undeclared_ = false;
      declared_change_ |= change;
    }
  }
  void register_open();
  void verify_declaration() const;
  [[nodiscard]] size_t collection_size() const;

  Keyspace& ks_;
  Database& db_;
  const KeyRef key_;
  Entry* entry_ = nullptr;
  // While this equals the keyspace's table version, slot_ (key exists) or room_ (key is missing) is valid.
  uint64_t version_ = 0;
  uint8_t pending_ = 0;
  EntrySlot slot_;
  EntryInsertPoint room_;
  // The members below are initialized on first use, to keep SET cheap.
  Collection collection_;  // valid with kStore
  size_t booked_;          // valid with kStore: the charge of the collection before the edit
  uint8_t event_count_;    // valid with kEvents
  QueuedEvent events_[kMaxEvents];
  bool undeclared_, declared_change_;
  size_t size_before_;
};

// KeyWriter::edit() for a type that tells snapshots how to revert each edit.
class UndoableEdit final : private UndoLog {
 public:
  explicit UndoableEdit(KeyWriter* key) : key_(key) {}

  Collection& collection() { return key_->open_collection(); }
  // nullptr if no snapshot needs the value.
  UndoLog* log() { return key_->is_due_for_snapshot() ? this : nullptr; }

 private:
  void record(const Undo& undo, size_t max_bytes) override;
  void keep_whole_value() override;

  KeyWriter* const key_;
};

}  // namespace kvasir
