// Slots of a cluster: which are served, hidden ones, their deletion, exports and their gates.
#include <string>
#include <vector>

#include "check.h"
#include "engine/engine.h"
#include "keyspace/key_helpers.h"
#include "keyspace/slot_deletion.h"
#include "no_hooks.h"
#include "state/cluster/cluster_map.h"
#include "state/events.h"
#include "types/hash/hash.h"

using namespace kvasir;

namespace {

constexpr const char* kTag = "{t}";

std::string key_of(int i) { return kTag + std::to_string(i); }
int slot_of_tag() { return static_cast<int>(hash_slot(std::string(kTag))); }

struct Told : NoHooks {
  void emit(const Event& event) override { events.push_back(event); }
  [[nodiscard]] bool drained(uint64_t client) const {
    const auto* last = std::get_if<ExportDrainedEvent>(&events.back());
    return last != nullptr && last->client == client && last->remaining == 0;
  }
  std::vector<Event> events;  // their slices are no longer valid
};

// A clustered engine with some keys of one slot, and some of others.
struct Node {
  Told hooks;
  Engine engine{2, true, &hooks};
  Keyspace& ks = engine.core.keyspace;
  int slot = slot_of_tag();

  void fill(int n) {
    for (int i = 0; i < n; i++) {
      const std::string key = key_of(i);
      put_key(ks, ks.db(i % 2), ks.ref(i % 2, key), Entry::make_string(key, "v"));
      const std::string other = "other" + std::to_string(i);
      put_key(ks, ks.db(0), ks.ref(0, other), Entry::make_string(other, "v"));
    }
  }
  size_t seen(Database& db) {
    size_t n = 0;
    uint64_t cursor = 0;
    do {
      cursor = db.scan(cursor, 0, Database::kSlots - 1, [&](const Entry*) { n++; });
    } while (cursor != 0);
    return n;
  }
};

struct Target : Client {
  explicit Target(ReplyArena* arena) : Client(7, arena) {}
  std::string taken() {
    std::string all;
    iovec parts[64];
    while (!out.empty()) {
      const int n = out.peek(parts, 64);
      size_t bytes = 0;
      for (int i = 0; i < n; i++) {
        all.append(static_cast<const char*>(parts[i].iov_base), parts[i].iov_len);
        bytes += parts[i].iov_len;
      }
      out.consume(bytes);
    }
    return all;
  }
};

// Keys of one slot that go to a target; `snapshot`: all of them have been given to it.
struct Exported {
  Node node;
  ReplyArena arena;
  Target target{&arena};
  SlotExports& exports = node.engine.exports;

  Exported(int keys, const char* mark, bool snapshot = true) {
    node.fill(keys);
    CHECK_EQ(exports.begin(&target, {node.slot}, mark), 0);
    while (snapshot && exports.run()) {
    }
  }
  void change(Slice value) {
    const std::string key = key_of(0);
    const Slice set[] = {"SET", key, value};
    exports.changed(0, node.slot, set);
  }
  [[nodiscard]] bool gated() const { return exports.gated(node.slot); }
};

}  // namespace

TEST(a_slot_is_served_without_question) {
  ClusterMap map;
  CHECK(!map.served(1));
  ClusterMap::State state;
  state.nodes.resize(2);
  state.myself = state.primary = 0;
  state.owners[1] = state.owners[2] = state.owners[3] = 0;
  state.owners[4] = 1;
  state.migrating[2] = 1;
  state.importing[3] = 1;
  map.set(state);
  CHECK(!map.served(1));  // the cluster is down
  state.up = true;
  map.set(state);
  CHECK(map.served(1));
  CHECK(!map.served(2) && !map.served(3) && !map.served(4) && !map.served(5));
  CHECK(map.in_shard(2) && !map.in_shard(4) && !map.in_shard(5));
  state.primary = 1;
  map.set(state);
  CHECK(!map.served(1));  // a replica's clients are asked whether they only read
  CHECK(map.in_shard(4));
}

TEST(hidden_slots_are_there_for_who_names_them) {
  Node node;
  node.fill(100);
  for (int i = 0; i < 2; i++) node.ks.db(i).hide(node.slot, true);
  CHECK_EQ(node.ks.db(1).size(), 0U);
  CHECK_EQ(node.ks.db(1).all_keys(), 50U);
  CHECK_EQ(node.seen(node.ks.db(1)), 0U);
  CHECK_EQ(node.seen(node.ks.db(0)), 100U);
  CHECK_EQ(node.ks.keys_in_slot(node.slot), 100U);
  CHECK(node.ks.lookup_read(node.ks.db(1), node.ks.ref(1, key_of(1))) != nullptr);
  Rng rng;
  CHECK(node.ks.random_entry(node.ks.db(1), rng) == nullptr);
  // What comes and goes meanwhile is hidden as well.
  CHECK(remove_key(node.ks, node.ks.db(1), node.ks.ref(1, key_of(1))));
  const std::string more = key_of(1001);
  put_key(node.ks, node.ks.db(1), node.ks.ref(1, more), Entry::make_string(more, "v"));
  set_key_expire(node.ks, node.ks.db(1), node.ks.ref(1, more), 1LL << 50);
  CHECK_EQ(node.ks.db(1).size(), 0U);
  CHECK_EQ(node.ks.db(1).expires_size(), 0U);
  for (int i = 0; i < 2; i++) node.ks.db(i).hide(node.slot, false);
  CHECK_EQ(node.ks.db(1).size(), 50U);
  CHECK_EQ(node.ks.db(1).expires_size(), 1U);
  CHECK_EQ(node.seen(node.ks.db(1)), 50U);
  CHECK_EQ(node.seen(node.ks.db(0)), 150U);
}

TEST(fields_of_hidden_slots_wait_for_their_owner) {
  Node node;
  Keyspace& ks = node.ks;
  Database& db = ks.db(0);
  ks.now_ms = 1000;
  Collection c = hash_make_big(1);
  hash_set(&c, node.engine.core.settings.encodings, "f", {Slice("v")}, 1500, false, {});
  const std::string key = key_of(0);
  put_key(ks, db, ks.ref(db, key), Entry::make_collection(key, Type::kHash, c));
  db.hide(node.slot, true);
  const auto expire = [&] {
    size_t n = 0;
    int looks = 0;
    for (bool looked = true; looked; looks++) n += ks.expire_fields(db, 80, &looked);
    CHECK(looks <= 2);  // one hash, and no more
    return n;
  };
  for (ks.now_ms = 1400; ks.now_ms < 4000; ks.now_ms += 100) CHECK_EQ(expire(), size_t{0});
  CHECK_EQ(db.dated_hashes(), size_t{1});
  CHECK_EQ(ks.keys_in_slot(node.slot), 1U);
  db.hide(node.slot, false);
  ks.now_ms += 500;
  CHECK_EQ(expire(), size_t{1});
  CHECK_EQ(ks.keys_in_slot(node.slot), 0U);
  CHECK(db.hash_deadlines().empty());
}

TEST(keys_of_a_slot_are_deleted_step_by_step) {
  Node node;
  node.fill(2000);
  SlotDeletion deletion(node.slot);
  size_t told = 0, steps = 1;
  while (deletion.step(node.ks, false, 8, [&](KeyWriter& key) {
    key.changed_without_event();
    told++;
  }))
    steps++;
  CHECK_EQ(told, 2000U);
  CHECK(steps > 10);
  CHECK_EQ(node.ks.keys_in_slot(node.slot), 0U);
  CHECK_EQ(node.ks.db(0).size(), 2000U);
}

TEST(a_sweep_ends_when_the_keys_are_anothers) {
  Node node;
  node.fill(2000);
  SlotSweeper& sweeper = node.engine.sweeper;
  sweeper.forget();
  CHECK(node.hooks.events.empty());
  sweeper.sweep(node.slot);
  sweeper.forget();
  CHECK(!sweeper.run());
  CHECK_EQ(node.ks.keys_in_slot(node.slot), 2000U);
  // Who waits for the end of it hears of it.
  CHECK_EQ(node.hooks.events.size(), 1U);
  CHECK(std::holds_alternative<SlotsSweptEvent>(node.hooks.events[0]));
}

TEST(an_export_is_what_there_is_and_then_what_changes) {
  Exported exported(10, "*1\r\n$4\r\nMARK\r\n", false);
  Node& node = exported.node;
  // A change before the first slice: the old value goes first, the change does not wait for the others.
  const std::string key = key_of(0);
  Entry* e = raw_entry(node.ks, node.ks.db(0), node.ks.ref(0, key));
  CHECK(e != nullptr);
  exported.change("new");
  const Slice elsewhere[] = {"SET", "other0", "new"};
  exported.exports.changed(0, static_cast<int>(hash_slot(Slice("other0"))), elsewhere);
  while (exported.exports.run()) {
  }
  const std::string all = exported.target.taken();
  const size_t mark = all.find("MARK");
  CHECK(mark != std::string::npos);
  for (int i = 0; i < 10; i++) CHECK(all.find(key_of(i)) < mark);
  CHECK(all.find("other") == std::string::npos);
  CHECK(all.find("new") > all.find(key_of(0)));
  CHECK(all.find("new") < all.find(key_of(8)));
  CHECK_EQ(node.hooks.events.size(), 1U);
  CHECK(std::get<ExportSnapshotDoneEvent>(node.hooks.events[0]).client == 7);
}

TEST(a_gate_outlives_its_client) {
  Exported exported(2, "m");
  SlotExports& exports = exported.exports;
  Target& target = exported.target;
  CHECK(!exported.gated());
  exports.await_low(&target, 0);
  target.taken();
  exports.run();
  CHECK(exported.node.hooks.drained(7));
  exports.close_gate(&target);
  CHECK(exported.gated() && !exports.gated(exported.node.slot == 0 ? 1 : 0));
  // What is said while writers wait does not wait for a turn.
  exports.send(&target, Slice("PAUSED"));
  CHECK(target.taken() == "PAUSED");
  exports.forget(&target);
  CHECK(exported.gated());
  CHECK(!exports.opened());
  exports.end(7);
  CHECK(!exported.gated());
  CHECK(exports.opened());
  CHECK(!exports.any());
}

// The places of which the target is asked in what it was given.
std::vector<uint64_t> places(const std::string& bytes) {
  std::vector<uint64_t> found;
  const std::string word = "kvasir-at\r\n";
  for (size_t at = bytes.find(word); at != std::string::npos; at = bytes.find(word, at + 1)) {
    found.push_back(std::stoull(bytes.substr(bytes.find("\r\n", at + word.size()) + 2)));
  }
  return found;
}

TEST(the_end_waits_for_a_target_that_tells_how_far_it_is) {
  Exported exported(2, "MARK");
  SlotExports& exports = exported.exports;
  Target& target = exported.target;
  const std::string snapshot = target.taken();
  std::vector<uint64_t> asked = places(snapshot);
  CHECK_EQ(asked.size(), 1U);
  CHECK(snapshot.find("kvasir-at") < snapshot.find("MARK"));
  const uint64_t begun = asked[0];
  exports.applied(&target, begun + 1);  // of which it was not asked
  exports.applied(&target, begun);
  // More than may be left: the socket takes it at once, the target does not.
  const std::string value(SlotExports::kCloseEnough / 8, 'x');
  std::string sent;
  for (int i = 0; i < 16; i++) {
    exported.change(value);
    exports.run();
    sent += target.taken();
  }
  CHECK_EQ(exports.remaining(target), 0U);
  asked = places(sent);
  CHECK(asked.size() >= 4);
  const size_t events = exported.node.hooks.events.size();
  exports.await_low(&target, 0);
  exports.run();
  CHECK_EQ(exported.node.hooks.events.size(), events);
  // Its writers may go on with half of what it gets done.
  CHECK(!exported.gated());
  for (int i = 0; i < 4; i++) exported.change(value);
  CHECK(exported.gated());
  exports.run();
  CHECK(exported.gated());
  exports.applied(&target, asked[1]);
  exports.run();
  CHECK(!exported.gated());
  CHECK_EQ(exported.node.hooks.events.size(), events);
  asked = places(target.taken());
  exports.applied(&target, asked.back());
  exports.run();
  CHECK(exported.node.hooks.drained(7));
}

// Whether the pause begins with 1 MB unconfirmed, if the handshake and a probe took these times.
bool pauses_with_bytes_in_flight(uint64_t handshake_us, uint64_t probe_us, uint64_t age_us = 0) {
  Exported exported(2, "MARK");
  SlotExports& exports = exported.exports;
  Target& target = exported.target;
  exports.applied(&target, places(target.taken()).at(0), mono_us() + probe_us);
  for (int i = 0; i < 4; i++) {
    exported.change(std::string(SlotExports::kCloseEnough, 'x'));
    exports.run();
    target.taken();
  }
  for (const uint64_t until_us = mono_us() + age_us; mono_us() <= until_us;) exports.run();
  exports.await_low(&target, 0, handshake_us);
  exports.run();
  return exported.node.hooks.drained(7);
}

TEST(bytes_in_flight_on_a_long_path_do_not_delay_the_pause) {
  constexpr uint64_t kHourUs = 3'600'000'000;
  CHECK(pauses_with_bytes_in_flight(kHourUs, kHourUs));
  // A near target that is slow, and a distant one that is behind.
  CHECK(!pauses_with_bytes_in_flight(5000, kHourUs));
  CHECK(!pauses_with_bytes_in_flight(20000, kHourUs, 20000));
}

TEST(the_last_changes_before_the_pause_ask_for_one_more_turn) {
  Exported exported(0, "m");
  exported.target.taken();
  exported.change("value");
  exported.exports.await_low(&exported.target, 0);
  CHECK(exported.exports.run());
  CHECK(exported.gated());
  CHECK(!exported.exports.run());
}

TEST(a_gate_that_closes_opens_again_where_the_target_stands_still) {
  Exported exported(0, "m");
  SlotExports& exports = exported.exports;
  Target& target = exported.target;
  target.taken();
  exported.change("value");
  exports.run();
  // What it was given is not taken.
  CHECK(exports.remaining(target) > 0);
  exports.await_low(&target, 0);
  exports.run();
  CHECK(exported.gated());
  CHECK(exports.due_us() <= mono_us() + SlotExports::kLongestHoldUs);
  while (exported.gated()) exports.run();
  CHECK(exports.opened());
  // After a while its writers are not held back any more.
  uint64_t free_since = mono_us();
  while (mono_us() - free_since < 3 * SlotExports::kLongestHoldUs) {
    exports.run();
    if (exported.gated()) free_since = mono_us();
  }
  target.taken();
  exports.run();
  CHECK(exported.node.hooks.drained(7));
}

TEST(writers_share_the_room_that_is_left_while_the_walk_lasts) {
  Exported exported(40000, "m", false);
  SlotExports& exports = exported.exports;
  Target& target = exported.target;
  // The target takes a little, and then nothing: the walk does not come to its end.
  exports.run();
  target.taken();
  const std::string value(256 << 10, 'x');
  const auto write = [&] {
    for (int i = 0; i < 8 && !exported.gated(); i++) exported.change(value);
    exports.run();
  };
  while (exports.remaining(target) <= SlotExports::kMostQueued) write();
  for (const uint64_t began = mono_us(); mono_us() - began < 300000;) write();
  CHECK(exports.remaining(target) > SlotExports::kMostQueued);
  CHECK(exports.remaining(target) < SlotExports::kCeiling);
  CHECK(exported.node.hooks.events.empty());
}

TEST(writers_wait_where_the_connection_could_not_hold_more) {
  Exported exported(0, "m");
  SlotExports& exports = exported.exports;
  Target& target = exported.target;
  const std::string value(1 << 20, 'x');
  CHECK_EQ(exports.memory(), 0U);
  exports.run();
  while (!exported.gated()) exported.change(value);
  CHECK(exports.memory() > SlotExports::kCeiling - (2 << 20));
  CHECK(exports.memory() < SlotExports::kCeiling + (2 << 20));
  CHECK(exports.due_us() != 0);
  // For a moment only.
  while (exported.gated()) exports.run();
  CHECK(exports.opened());
}

TEST_MAIN()
