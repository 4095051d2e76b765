// The options IDMP and IDMPAUTO of XADD, and the commands XCFGSET and XIDMPRECORD.
#pragma once

#include "datatypes/stream/stream_args.h"

namespace kvasir {

struct Idempotency {
  Slice producer;  // empty without either option
  Slice id;        // IDMPAUTO leaves it empty
  explicit operator bool() const { return !producer.empty(); }
};

// Parses either option at *arg, and sets *taken if it is one. Returns false after replying with an error.
bool parse_idempotency(const Call& call, int* arg, Idempotency* option, bool* taken);
// For an XADD with the ID "*". If it is a duplicate, counts it, replies and returns true.
bool answer_duplicate(const Call& call, KeyWriter& key, const Idempotency& option);
void remember_entry(const Call& call, Stream* s, const Idempotency& option, const StreamId& entry);

}  // namespace kvasir
