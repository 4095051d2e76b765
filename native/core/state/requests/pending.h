// A parsed request with its command lookup and hashes, computed early so that its data can be prefetched.
#pragma once

#include <cstdint>
#include <span>

#include "base/hashing/crc16.h"
#include "base/hashing/hash.h"
#include "resp/parser.h"
#include "state/requests/command.h"

namespace kvasir {

struct Pending {
  Request request;
  Command* command = nullptr;  // nullptr: unknown
  uint64_t hash = 0;           // of the first key; 0: none
  // Of the first key, in cluster mode. A pipelined SELECT may still change the database, so beside whole
  // databases this is only a guess until Dispatcher::locate() has run.
  int slot = 0;
  uint64_t element_hash = 0;  // of argument Command::element; 0: not known

  [[nodiscard]] std::span<const Slice> args() const { return {request.argv, request.argc}; }
  // These two may run on any thread. `hint` is the command of the previous request, for Request::alike.
  [[gnu::always_inline]] inline void look_up(const CommandTable& table, const Command* hint);
  [[gnu::always_inline]] inline void hash_first_key(bool clustered);
  // Precondition: hash != 0.
  [[nodiscard]] const Slice& first_key() const {
    return request.argv[command->first_key > 0 ? command->first_key : kFirstScriptKey];
  }

  static constexpr int kFirstScriptKey = 3;  // EVALSHA digest numkeys key ...
};

inline void Pending::look_up(const CommandTable& table, const Command* hint) {
  const bool repeated = request.alike && hint != nullptr && hint->parent == nullptr;
  command = repeated ? const_cast<Command*>(hint) : table.find(request.argv[0]);
  if (command == nullptr || !command->is_container || request.argc < 2) return;
  // Keeps the container if the subcommand is unknown, to distinguish that from an unknown command.
  if (Command* sub = CommandTable::find_sub(command, request.argv[1])) command = sub;
}

inline void Pending::hash_first_key(bool clustered) {
  hash = 0;
  if (command == nullptr) return;
  int first = command->first_key;
  if (first <= 0) [[unlikely]] {
    // A script's first key, if it has any.
    if (command->program == Program::kNone || request.argc <= 3 || request.argv[2] == Slice("0", 1)) return;
    first = kFirstScriptKey;
  }
  if (static_cast<uint32_t>(first) >= request.argc) return;
  const Slice& key = request.argv[first];
  hash = hash_bytes(key);
  if (clustered) slot = static_cast<int>(hash_slot(key));
}

}  // namespace kvasir
