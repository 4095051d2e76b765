// Reads and validates the values that a key has for the fields of a schema.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "keyspace/entry.h"
#include "search/index/schema.h"
#include "types/geo/geohash.h"
#include "types/hash/hash_field.h"
#include "types/json/value.h"

namespace kvasir::search {

struct FieldValues {
  // Changes whenever the values do. 0: the key lacks the field.
  uint64_t fingerprint = 0;
  std::vector<Slice> texts;        // TEXT and TAG; valid until the key changes or this object is reused
  std::vector<double> numbers;     // NUMERIC; GEO has a longitude and a latitude for each point
  std::vector<uint8_t> vector;     // one after the other, each in the stored form of vec::Space
  const StrBuf* buffer = nullptr;  // of a long value in a hash; valid like `texts`
  char digits[kInt64Chars + 1] = {};
};

// Returns an error message, or "" on success. `e` has the schema's type.
std::string read_field(const Entry& e, const Field& field, const FieldClock& clock, FieldValues* out);

// The document's weight in scores.
double read_score(const Entry& e, const Schema& schema, const FieldClock& clock);

// Whether the key has anything that has not expired. If so, *deadline is the next time at which that changes
// for the key or one of its fields, or kNoExpiry.
bool is_visible(const Entry& e, const FieldClock& clock, int64_t* deadline);

// The values at a path. Returns false if the path takes too long on this document.
bool select_json(const Entry& e, const json::Path& path, std::vector<json::Value>* out);

// "longitude,latitude", or the same with a space.
bool parse_point(Slice text, geo::Point* out);

}  // namespace kvasir::search
