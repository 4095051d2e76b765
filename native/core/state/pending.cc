#include "state/pending.h"

#include "base/crc16.h"
#include "base/hash.h"

namespace kvasir {

void Pending::look_up(const CommandTable& table, const Command* hint) {
  const Slice& name = request.argv[0];
  const bool repeated = hint != nullptr && hint->parent == nullptr &&
                        (request.alike || equals_nocase({hint->name.data(), hint->name.size()}, name));
  command = repeated ? const_cast<Command*>(hint) : table.find(name);
  if (command == nullptr || !command->is_container || request.argc < 2) return;
  // The container stays, to tell an unknown subcommand from an unknown command.
  if (Command* sub = CommandTable::find_sub(command, request.argv[1])) command = sub;
}

void Pending::hash_first_key(bool clustered) {
  hash = 0;
  if (command == nullptr) return;
  int first = command->first_key;
  // A script's first key, if it has any: EVALSHA digest numkeys key ...
  if (command->program != Program::kNone && request.argc > 3 && !(request.argv[2] == Slice("0", 1)))
      [[unlikely]]
    first = 3;
  if (first <= 0 || static_cast<uint32_t>(first) >= request.argc) return;
  const Slice& key = request.argv[first];
  hash = hash_bytes(key);
  if (clustered) slot = static_cast<int>(key_slot(key));
}

}  // namespace kvasir
