// What JSON.SET, JSON.MSET and JSON.MERGE share between the dialects: putting a value at the matches.
#pragma once

#include "datatypes/json/json_query.h"

namespace kvasir::json {

// Replaces or creates the whole document, and declares that. Only Redis's dialect keeps the expiry time.
void set_document(const Call& call, KeyWriter& key, Owned root, const char* event,
                  Portability portability = {}, std::span<const Slice> argv = {});
// Checks the size limit for a document that was parsed from `text`.
bool check_new_document(const Call& call, const Parsed& parsed, Slice text);

// What the earlier paths of a command add.
struct Growth {
  int64_t text_bytes = 0;          // to the same document
  size_t* memory_bytes = nullptr;  // to all documents; nullptr if the command has one path
};

enum class Placing : uint8_t {
  kReplacement,       // the matched values go away
  kOverEarlierEdits,  // they may have gone already
  kPatch,
};

// Checks the limits for putting a value at every match, and adds to *growth.
bool check_placement(const Call& call, const Query& query, const Parsed& parsed, Placing placing,
                     Growth* growth);
// The name with which the path ends.
Owned last_name(const Query& query);
size_t place_value(const EditedDocument& document, const Query& query, Owned value);

// valkey-json's error if the path gives no location to store a value at, or nullptr.
const char* placement_error(const Query& query);
// Selects where Redis would store a value. `only`: NX or XX.
enum class Existence : uint8_t { kAny, kMissing, kExisting };
bool select_redis_places(const Call& call, Query& query, Existence only);
// For a key that does not exist.
bool fail_below_missing_root(const Call& call);

void redis_set_command(const Call& call);
void redis_mset_command(const Call& call);

}  // namespace kvasir::json
