// The effects of compaction rules on other keys. A rule is linked while both keys name each other
// (docs/internals/time-series.md#rules).
#pragma once

#include "datatypes/time_series/command.h"

namespace kvasir::ts {

// These change nothing. Each takes the entry of a series.
bool is_linked(const Call& call, const Entry& source, const Rule& rule);
// The linked rule that writes to the series, or nullptr.
const Rule* rule_into(const Keyspace& ks, Database& db, const Entry& destination);
inline const Rule* rule_into(const Call& call, const Entry& destination) {
  return rule_into(call.ks(), call.db(), destination);
}
// For LATEST: the aggregate of the source's open bucket, if it is newer than all samples.
std::optional<Sample> open_bucket_of(const Keyspace& ks, Database& db, const Entry& destination);
// Whether the user may read the source. If not, an error was replied.
bool check_source(const Call& call, const Entry& destination);
// Whether the user may write all destinations. If not, an error was replied.
bool check_destinations(const Call& call, const Entry& source);

// A write must call this before its effect depends on the functions above, with no writer open on another
// key. It expires the keys that the series names, and hands them to snapshots.
void settle_links(const Call& call, const Entry& e);
void discard_unlinked_rules(const Call& call, KeyWriter& source);

// Call these when the source has a new newest sample, has another sample at `time`, or has lost those in
// `span`.
void compact_appended(const Call& call, KeyWriter& source);
void compact_changed(const Call& call, KeyWriter& source, Time time);
void compact_erased(const Call& call, KeyWriter& source, Span span);

}  // namespace kvasir::ts
