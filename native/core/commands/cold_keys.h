// Prepares requests for values that are in the tier's file. A command that skips this only reads them one
// after the other.
#pragma once

#include <span>

#include "base/tier/tier_file.h"
#include "state/core.h"
#include "state/requests/command_keys.h"

namespace kvasir {

// Calls visit(ColdRef) for each cold value that the command reads.
template <class Visit>
void each_cold_value(Keyspace& ks, int db, const Command& command, std::span<const Slice> argv,
                     const Visit& visit) {
  if (!command.has(Trait::kLoadsStrings) || !command.accepts(argv.size())) return;
  each_key(command, argv, [&](int i) {
    const Entry* const e = ks.db(db).find(ks.ref(db, argv[static_cast<size_t>(i)]));
    if (e != nullptr && e->is_cold()) visit(e->cold_ref());
  });
}

// More prefetched bytes might leave the page cache before they are used.
inline constexpr size_t kMaxPrefetchedColdBytes = size_t{32} << 20;

// Starts the reads of a request, so that they overlap. Precondition: the server has a tier.
void prefetch_cold_values(Core& core, int db, const Command& command, std::span<const Slice> argv);

// Whether the process can bear it if the running command loads so many bytes.
bool can_load(const Call& call, size_t bytes);

// Replies with bytes of a value that was cold or compressed, and charges the client for the copy. `loaded` is
// the buffer that a cold value's key now holds, or nullptr. It is referenced only under an explicit
// maxmemory-clients. Bytes in the arena are sent as soon as it is crowded, and do not pile up in a turn.
void reply_copy(const Call& call, const StrBuf* loaded, Slice bytes);

bool check_cold_keys_fit(const Call& call);
// For a command that loads any number of keys. Returns false after replying with an error.
inline bool admit_cold_keys(const Call& call) {
  return call.core.tier == nullptr || check_cold_keys_fit(call);
}

}  // namespace kvasir
