// A read lookup gives no write access, so a handler cannot change a value without snapshots noticing.
#include <type_traits>

#include "keyspace/key_writer.h"
#include "types/list/list.h"
#include "types/set/set.h"
#include "types/stream/stream.h"
#include "types/zset/zset.h"

using namespace kvasir;

template <class T>
constexpr bool kPointsToConst = std::is_const_v<std::remove_pointer_t<std::remove_cvref_t<T>>>;
#define ASSERT_READ_ONLY(pointer) static_assert(kPointsToConst<decltype(pointer)>)

template <class D>
concept GivesWritableEntries =
    requires(D& db, KeyRef k) { db.find_slot(k); } ||
    requires(D& db, EntrySlot at) { db.mark_expiring(0, at, true); } ||
    requires(D& db) { db.mutable_slot(0); } || requires(D& db) { db.slot_for_insert(0); } ||
    requires(D& db, KeyRef k) { db.find_or_prepare(k, nullptr); } ||
    requires(D& db, KeyRef k) { db.slot(0)->keys.find_slot(k.key, k.hash); };
static_assert(!GivesWritableEntries<Database>);

// Only KeyWriter and KeyspaceLoader can change a key, count a change or announce one.
template <class K>
constexpr bool has_public_mutator() {
  return requires(K& ks, Database& db, KeyRef k) { ks.find_or_prepare(db, k, nullptr); } ||
         requires(K& ks, Database& db, KeyRef k) { ks.add(db, k, EntryInsertPoint(), nullptr); } ||
         requires(K& ks, Database& db, KeyRef k) { ks.load(db, k, nullptr); } ||
         requires(K& ks, Database& db, KeyRef k) { ks.replace(db, k, EntrySlot(), nullptr); } ||
         requires(K& ks, Database& db, KeyRef k) { ks.remove(db, k, false); } ||
         requires(K& ks, Database& db, KeyRef k) { ks.take(db, k, EntrySlot()); } ||
         requires(K& ks, Database& db, KeyRef k) { ks.set_expire(db, k, EntrySlot(), 0); } ||
         requires(K& ks, Database& db, KeyRef k) { ks.delete_expired(db, k); } ||
         requires(K& ks, Database& db, KeyRef k) { ks.notify(0, "", k.key, db); } ||
         requires(K& ks) { ks.empty_databases(0, false); } || requires(K& ks) { ks.exchange(ks); } ||
         requires(K& ks) { ks.count_changes(1); };
}
static_assert(!has_public_mutator<Keyspace>());

// The plain accessors of a KeyWriter are read-only. Mutable access needs a function such as edit(), after
// which the caller must declare the change.
void check_writer(KeyWriter& key) {
  ASSERT_READ_ONLY(key.entry());
  ASSERT_READ_ONLY(key.view().data);
}
static_assert(!std::is_move_constructible_v<KeyWriter>);

static_assert(!std::is_constructible_v<Collection, CollectionView>);
static_assert(!std::is_constructible_v<Listpack, ListpackView> &&
              !std::is_constructible_v<Listpack, const void*>);
static_assert(!std::is_constructible_v<Intset, IntsetView> && !std::is_constructible_v<Intset, const void*>);

void check_lookups(Keyspace& ks, Database& db, const KeyRef& k, Rng& rng) {
  ASSERT_READ_ONLY(ks.lookup_read(db, k));
  ASSERT_READ_ONLY(ks.random_entry(db, rng));
  ASSERT_READ_ONLY(db.find(k));
  ASSERT_READ_ONLY(db.slot(0)->keys.find(k.key, k.hash));
  ASSERT_READ_ONLY(db.slot(0)->keys.random(rng));
  ASSERT_READ_ONLY(EntryDict::ConstIterator(db.slot(0)->keys).next());
  db.scan(0, 0, 0, [](auto* e) { ASSERT_READ_ONLY(e); });
  db.scan_expiring(0, [](auto* e) { ASSERT_READ_ONLY(e); });
}

void check_values(const Entry& e, Rng& rng) {
  ASSERT_READ_ONLY(e.buffer()->data());
  ASSERT_READ_ONLY(e.buffer()->retain());
  ASSERT_READ_ONLY(e.pointer<BigZset>());
  ASSERT_READ_ONLY(e.collection().data);
  ASSERT_READ_ONLY(set_dict(e.collection()).random(rng));
  ASSERT_READ_ONLY(HashValue().buffer);
  ASSERT_READ_ONLY(ListItem().buffer);
  ASSERT_READ_ONLY(&Stream::of(e.collection()));
}

void check_streams(const Stream& s, const StreamGroup& g) {
  static_assert(std::is_same_v<decltype(s.nodes().first().listpack()), ListpackView>);
  ASSERT_READ_ONLY(s.group("g"));
  ASSERT_READ_ONLY(s.first_group().key());
  ASSERT_READ_ONLY(g.consumer("c"));
  ASSERT_READ_ONLY(g.consumers().first().key());
  ASSERT_READ_ONLY(&g.pending().first().value());
  ASSERT_READ_ONLY(g.pending().first().value().consumer);
}

// Every check is made at compile time.
int main() {}
