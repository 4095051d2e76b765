#include "keyspace/slot_directory.h"

#include <map>
#include <string>
#include <vector>

#include "check.h"
#include "keyspace/eviction.h"
#include "keyspace/key_helpers.h"

using namespace kvasir;

namespace {

void check_against(const SlotDirectory& directory, const std::map<int, const SlotDict*>& model) {
  for (int slot = 0; slot < SlotDirectory::kSlots; slot++) {
    const auto next = model.lower_bound(slot);
    const bool has_dicts = next != model.end() && next->first == slot;
    CHECK(directory.find(slot) == (has_dicts ? next->second : nullptr));
    CHECK_EQ(directory.next_with_dict(slot), next == model.end() ? SlotDirectory::kSlots : next->first);
  }
}

TEST(dicts_keep_their_slots_while_the_directory_is_packed_and_unpacked) {
  dict::Usage usage;
  SlotDirectory directory;
  std::map<int, const SlotDict*> model;
  Rng rng(1);
  for (const size_t slots : {1, 1024, 1025, 513, 512, 3000, 40, 0}) {
    while (model.size() != slots) {
      const auto slot = static_cast<int>(rng.below(SlotDirectory::kSlots));
      const auto next = model.lower_bound(slot);
      if (model.size() < slots) {
        if (!model.contains(slot)) model[slot] = &directory.create(slot, &usage);
      } else if (next != model.end()) {
        directory.erase(next->first);
        model.erase(next);
      }
    }
    check_against(directory, model);
    CHECK_EQ(directory.bytes() > 100'000, slots > SlotDirectory::kMaxPacked || slots == 513);
  }
  CHECK(directory.empty());
}

TEST(slots_and_databases_are_drawn_by_their_numbers_of_keys) {
  Signals signals;
  Keyspace ks(200, true, &signals);
  const auto add = [&](int db, const std::string& key) {
    put_key(ks, ks.db(db), ks.ref(db, key), Entry::make_string(key, "v"));
  };
  // Half of the keys are in one database, and half of those in one slot.
  for (int i = 0; i < 1000; i++) {
    add(0, "{b}" + std::to_string(i));
    add(0, std::to_string(i));
    for (const int db : {1 + i % 100, 101 + i % 99}) add(db, std::to_string(i));
  }
  EvictionSampler sampler(&ks);
  EvictionSampler::Pick pick;
  int in_database = 0, in_slot = 0;
  for (int i = 0; i < 4000; i++) {
    CHECK(sampler.pick(EvictionRule::parse("allkeys-random"), 5, &pick));
    in_database += pick.db->id() == 0 ? 1 : 0;
    in_slot += pick.key.starts_with("{b}") ? 1 : 0;
  }
  CHECK(in_database > 1750 && in_database < 2250);
  CHECK(in_slot > 800 && in_slot < 1200);
}

TEST(the_oldest_keys_of_many_databases_go_first_and_all_go_in_the_end) {
  Signals signals;
  Keyspace ks(200, true, &signals);
  constexpr int kKeys = 6000;
  ks.lru_clock = 100'000;
  for (int i = 0; i < kKeys; i++) {
    const std::string key = std::to_string(i);
    Entry* const e = Entry::make_string(key, "v");
    put_key(ks, ks.db(i * ks.databases() / kKeys), ks.ref(i * ks.databases() / kKeys, key), e);
    e->set_lru(static_cast<uint32_t>(i));
  }
  EvictionSampler sampler(&ks);
  EvictionSampler::Pick pick;
  int evicted = 0, old_in_first_half = 0;
  for (; sampler.pick(EvictionRule::parse("allkeys-lru"), 5, &pick); evicted++) {
    CHECK(remove_key(ks, *pick.db, pick.ref()));
    pick.db->free_slot_if_empty(pick.slot);
    if (evicted < kKeys / 2 && std::stoi(pick.key) < kKeys / 2) old_in_first_half++;
  }
  CHECK_EQ(evicted, kKeys);
  CHECK(old_in_first_half > kKeys / 2 * 80 / 100);
}

}  // namespace

TEST_MAIN()
