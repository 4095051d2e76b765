// Tells whether a client still wants the answer of its query. Queries have no default timeout, so a
// query must not outlive its client.
#pragma once

#include <cstdint>

namespace kvasir {
class Core;
}

namespace kvasir::search {

// Also in src/search/links.ts.
inline constexpr const char* kAbandonedError = "The query was cancelled because its connection was closed";

// After the end of its input a client may have gone or may still read (net/turn/read_ahead.h), so its query
// may run until it is a second old. Asks the socket, and therefore works while no turn is running.
[[nodiscard]] bool is_abandoned(const Core& core, uint64_t client_id, uint64_t age_us);

}  // namespace kvasir::search
