// A parsed request with what was found out about it while the data was still far away.
#pragma once

#include <cstdint>
#include <span>

#include "resp/parser.h"
#include "state/command.h"

namespace kvasir {

struct Pending {
  Request request;
  Command* command = nullptr;  // nullptr: unknown
  uint64_t hash = 0;           // of the first key; 0: none
  int slot = 0;                // of the first key, in cluster mode
  uint64_t element_hash = 0;   // of argument Command::element; 0: not known

  [[nodiscard]] std::span<const Slice> args() const { return {request.argv, request.argc}; }
  // Both may run on any thread. `hint` is the client's last command: most clients repeat themselves.
  void look_up(const CommandTable& table, const Command* hint);
  void hash_first_key(bool clustered);
};

}  // namespace kvasir
