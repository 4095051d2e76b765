// Implements src/native/room.ts.
#include "engine/room/room.h"

#include "room.h"
#include "search/index/catalog.h"

namespace kvasir::js {

namespace {

Room room_of(const BindingContext& context) {
  const MemoryStats stats = MemoryBinding{context}.stats(0, 0);
  auto bytes = static_cast<size_t>(stats.dataset.value);
  for (const DatabaseOverhead& db : MemoryBinding{context}.databases())
    bytes += static_cast<size_t>(db.key_table.value + db.expire_table.value);
  return measure_room(context.engine, bytes);
}

MemorySpace to_memory_space(const Space& space) { return {.memory = space.memory, .tier = space.tier}; }

// An empty list stands for all.
bool is_among(const std::vector<int>& databases, const Database& db) {
  return databases.empty() || std::ranges::contains(databases, db.id());
}

}  // namespace

KeysNeed to_keys_need(const Need& need) {
  return {.bytes = {.no = need.plain, .yes = need.compressed, .dictionary = need.with_dictionary},
          .tierable = need.tierable,
          .expiring = need.expiring,
          .low = kNeedLow,
          .high = kNeedHigh,
          .extrapolated = need.extrapolated};
}

SlotMask slot_mask_of(const std::vector<int>& slots) {
  SlotMask mask;
  for (const int slot : slots) mask.set(static_cast<size_t>(slot));
  return mask;
}

KeysNeed RoomBinding::need_of_slots(const std::vector<int>& slots, const std::vector<int>& databases) {
  const auto is_named = [&](const Database& db) { return is_among(databases, db); };
  return to_keys_need(kvasir::need_of_slots(core, slot_mask_of(slots), is_named));
}

Number RoomBinding::charge_of_slots(const std::vector<int>& slots, const std::vector<int>& databases) {
  engine.search->book_index_bytes();
  const SlotMask mask = slot_mask_of(slots);
  double total = 0;
  for (int id = 0; id < core.keyspace.databases(); id++) {
    const Database& db = core.keyspace.db(id);
    if (db.key_charge() == 0 || !is_among(databases, db)) continue;
    size_t keys = 0;
    for (int slot = db.next_with_dict(0); slot < Database::kSlots; slot = db.next_with_dict(slot + 1)) {
      if (mask[static_cast<size_t>(slot)] && !db.hidden(slot)) keys += db.slot(slot)->charge;
    }
    total +=
        static_cast<double>(keys) / static_cast<double>(db.key_charge()) * static_cast<double>(db.charge());
  }
  return total;
}

std::variant<ServerRoom, std::monostate> RoomBinding::measure() {
  if (core.settings.maxmemory == 0) return std::monostate{};
  const Room room = room_of(*this);
  return ServerRoom{.free = to_memory_space(room.free),
                    .evicting = to_memory_space(room.evicting),
                    .flushed = to_memory_space(room.flushed),
                    .unfilled_backlog = room.unfilled_backlog};
}

std::variant<Number, std::monostate> RoomBinding::for_slots(int64_t tierable) {
  if (core.settings.maxmemory == 0) return std::monostate{};
  return room_for_slots(room_of(*this), static_cast<size_t>(tierable));
}

}  // namespace kvasir::js
