// The payloads of DUMP and RESTORE: a type byte, the value as in an RDB file, and a footer with the RDB
// version (u16 LE) and the CRC-64 of all earlier bytes (u64 LE).
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "persist/rdb/rdb_object.h"

namespace kvasir {

inline constexpr size_t kPayloadFooterBytes = 10;

// Completes the payload that begins at `start`.
void append_payload_footer(std::string* payload, size_t start, uint16_t version);
void append_payload(std::string* payload, const Entry& e, bool compress, uint16_t version,
                    BackLength back_length = BackLength::kLong);
// Produces the same bytes piece by piece, through the callback.
void stream_payload(const Entry& e, bool compress, uint16_t version, const std::function<void(Slice)>& emit);
// Returns a payload marked with kRdbOldVersion if that version has the value's type, and otherwise with
// kRdbVersion.
std::string portable_payload(const Entry& e, bool compress = false);

// Returns nothing if the footer is invalid.
std::optional<uint16_t> payload_version(Slice payload, bool verify_checksum);
// `in` holds a payload without its footer.
RdbLoaded load_payload(RdbInput& in, Slice key, int64_t expire_ms, const EncodingLimits& limits, Entry** out);

}  // namespace kvasir
