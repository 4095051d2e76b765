// Arguments, lookups and replies that the vector set commands share.
#pragma once

#include <optional>
#include <vector>

#include "commands/found_value.h"
#include "commands/integer_args.h"
#include "datatypes/vector_set/descriptor.h"

namespace kvasir::vec {

inline constexpr int64_t kMaxEffort = 1000000;
inline constexpr const char* kInvalidVector = "ERR invalid vector specification";

// Replies with an error and returns false, as the parsers do when they fail.
inline bool refuse(const Call& call, const char* error) {
  call.reply().error(error);
  return false;
}

// FP32 blob or VALUES n ..., from argument *at on. Moves *at past it.
bool parse_vector(const Call& call, int* at, std::vector<float>* values);
bool refuse_dimensions(const Call& call, size_t got, const SetShape& shape);
bool refuse_input_dimensions(const Call& call, size_t got, const SetShape& shape);

struct FoundVectorSet : FoundValue {
  [[nodiscard]] const VectorSet& set() const { return VectorSet::of(collection()); }
  // Null if the key or the element is missing.
  [[nodiscard]] const Element* find(Slice name) const {
    return entry == nullptr ? nullptr : set().find(name);
  }
};

inline FoundVectorSet read_vector_set(const Call& call) {
  return {expect_type(call, call.ks().lookup_read(call.db(), call.key(1)), kVectorSet)};
}

// From 1 for the same direction to 0 for the opposite one.
inline double score_of(float distance) { return 1 - distance / 2.0; }

inline void reply_attributes(Reply& reply, const Element* element) {
  element == nullptr || element->attributes().empty() ? reply.null() : reply.bulk(element->attributes());
}

}  // namespace kvasir::vec
