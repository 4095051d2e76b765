// The dialect of one JSON command. commands/json_marks.h tells how a logged write keeps it.
#pragma once

#include "commands/module_dialect.h"
#include "keyspace/key_writer.h"
#include "types/json/path.h"

namespace kvasir::json {

// A command of a file that this server writes. src/cli/import/rewrite.ts has these marks too.
inline constexpr const char* kMarkedSet = "JSoN.SET";

Syntax replayed_syntax(const Call& call);
// Never kPlainRedis.
inline Syntax syntax_of(const Call& call) {
  if (is_replayed(call)) return replayed_syntax(call);
  return chooses_redis(call) ? Syntax::kRedis : Syntax::kValkey;
}
inline bool follows_redis(const Call& call) { return syntax_of(call) == Syntax::kRedis; }

// How other servers would apply a write.
struct Portability {
  bool differs_in_other_dialect = false;
  bool extends_valkey = false;  // valkey-json would refuse or misread it
};

// Whether the write is checked against the other dialect. If not, that dialect's replicas count as lacking
// it.
bool compares_dialects(const Call& call);

// Declares the edits to the key, and prepares the write's propagation. `argv` replaces its arguments.
void declare(const Call& call, KeyWriter& key, const char* event, size_t edits, Portability portability = {},
             std::span<const Slice> argv = {});

}  // namespace kvasir::json
