// A stream's idempotent producers in RDB and AOF files. The RDB layout is Redis's:
//
//   seconds, IDs per producer, producers: number, (name, number, (idempotency ID, entry id) ...) ...,
//   IDs added, duplicates
#pragma once

#include "persist/type_codec.h"
#include "types/stream/stream.h"

namespace kvasir {

void rdb_save_producers(RdbWriter& out, const Stream& s);
bool rdb_load_producers(RdbInput& in, Stream* s);
void aof_write_producers(AofCommands& out, Slice key, const Stream& s);

}  // namespace kvasir
