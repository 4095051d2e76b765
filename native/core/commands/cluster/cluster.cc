// The key-related cluster commands: ASKING, CLUSTER KEYSLOT, COUNTKEYSINSLOT, GETKEYSINSLOT, FLUSHSLOT. The
// control plane handles the others (src/handlers/cluster.ts).
#include "commands/handlers.h"
#include "keyspace/slot_deletion.h"
#include "state/core.h"
#include "state/events.h"

namespace kvasir {

namespace {

// Returns false after replying with an error if cluster mode is off.
bool clustered(const Call& call) {
  if (call.ks().clustered()) return true;
  call.reply().error("ERR This instance has cluster support disabled");
  return false;
}

bool number(const Call& call, int arg, int64_t* n) {
  if (parse_i64(call.arg(arg), n)) return true;
  call.not_an_integer();
  return false;
}

bool is_slot(int64_t n) { return n >= 0 && n < Database::kSlots; }

void asking_command(Call& call) {
  if (!clustered(call)) return;
  call.client.flags.asking = true;
  call.reply().ok();
}

void keyslot_command(Call& call) {
  if (clustered(call)) call.reply().integer(call.ks().slot_of(call.client.db, call.arg(2)));
}

size_t keys_of(const Call& call, int64_t slot) {
  const SlotDict* const dict = call.db().slot(static_cast<int>(slot));
  return dict == nullptr || call.core.moved_slots.test(static_cast<size_t>(slot)) ? 0 : dict->keys.size();
}

void countkeysinslot_command(Call& call) {
  int64_t slot;
  if (!clustered(call) || !number(call, 2, &slot)) return;
  if (!is_slot(slot)) return call.reply().error("ERR Invalid slot");
  call.reply().integer(static_cast<int64_t>(keys_of(call, slot)));
}

void getkeysinslot_command(Call& call) {
  int64_t slot, most;
  if (!clustered(call) || !number(call, 2, &slot) || !number(call, 3, &most)) return;
  if (!is_slot(slot) || most < 0) return call.reply().error("ERR Invalid slot or number of keys");
  const size_t n = std::min(static_cast<size_t>(most), keys_of(call, slot));
  call.reply().array(static_cast<int64_t>(n));
  if (n == 0) return;
  EntryDict::ConstIterator it(call.db().slot(static_cast<int>(slot))->keys);
  for (size_t i = 0; i < n; i++) call.reply().bulk(it.next()->key());
}

void flushslot_command(Call& call) {
  if (!clustered(call)) return;
  int64_t slot;
  if (!parse_i64(call.arg(2), &slot) || !is_slot(slot)) {
    return call.reply().error("ERR Invalid or out of range slot");
  }
  bool lazy = call.core.settings.lazyfree_lazy_user_flush;
  if (call.argc() > 4) return call.syntax_error();
  if (call.argc() == 4) {
    lazy = equals_nocase(call.arg(3), "async");
    if (!lazy && !equals_nocase(call.arg(3), "sync")) return call.syntax_error();
  }
  if (call.core.accepted_slots.test(static_cast<size_t>(slot)) && !call.is_replay()) {
    return call.reply().error("TRYAGAIN The slot is being handed over to this node");
  }
  // Tells the control plane, because a running migration of the slot would bring the keys back, or finish
  // without them.
  if (!call.is_replay()) call.core.hooks->emit(FlushedEvent{std::vector{static_cast<int>(slot)}});
  Keyspace& ks = call.ks();
  // Propagate the command itself, even if the slot was empty.
  call.propagation().force();
  SlotDeletion(static_cast<int>(slot)).step(ks, lazy, SIZE_MAX, [](KeyWriter& key) {
    key.changed(kNotifyGeneric, "del");
  });
  call.reply().ok();
}

}  // namespace

void register_cluster_commands(HandlerMap& map) {
  map["asking"] = asking_command;
  map["cluster|keyslot"] = keyslot_command;
  map["cluster|countkeysinslot"] = countkeysinslot_command;
  map["cluster|getkeysinslot"] = getkeysinslot_command;
  map["cluster|flushslot"] = flushslot_command;
}

}  // namespace kvasir
