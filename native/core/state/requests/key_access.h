// The keys of a request and the kind of access to each. They follow from the key specs, or from a
// command-specific rule where the specs are incomplete (SORT ... STORE) or the kind of access depends on
// options (SET ... GET). Positions and flags are those of COMMAND GETKEYSANDFLAGS.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/strings/slice.h"
#include "state/requests/command.h"

namespace kvasir {

// As KEY_FLAG of src/commands/spec.ts.
enum KeyFlag : uint32_t {
  kKeyReads = 1U << 0,
  kKeyReadsAndWrites = 1U << 1,
  kKeyOverwrites = 1U << 2,
  kKeyRemoves = 1U << 3,
  kKeyAccess = 1U << 4,
  kKeyUpdate = 1U << 5,
  kKeyInsert = 1U << 6,
  kKeyDelete = 1U << 7,
  kKeyNone = 1U << 8,  // not a key: the argument only routes the request to a slot
  kKeyIncomplete = 1U << 9,
  kKeyVariable = 1U << 10,
};

struct KeyAccess {
  int at;          // index of the argument
  uint32_t flags;  // 0: not known
};

// Whether a request of this command can have keys.
[[nodiscard]] bool has_keys(const Command& command);

// Fills *out, which stays empty if there are no keys or the arguments are malformed. Precondition: the number
// of arguments matches the command's arity.
void find_keys(const Command& command, std::span<const Slice> argv, std::vector<KeyAccess>* out);

// For assertions: whether both the ACL check and cluster routing treat argument `at` as a key. Commands
// without key specs always pass.
[[nodiscard]] bool is_checked_and_routed(const Command& command, std::span<const Slice> argv, int at);

}  // namespace kvasir
