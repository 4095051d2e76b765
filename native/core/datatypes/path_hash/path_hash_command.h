// Arguments, lookups and replies that the path hash commands share.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <vector>

#include "commands/found_value.h"
#include "commands/integer_args.h"
#include "datatypes/path_hash/descriptor.h"

namespace kvasir::path_hash {

// A run of arguments: `count` fields from `first` on, each followed by its value in a write.
struct FieldGroup {
  Slice path;
  int first = 0, count = 0;
};

// In the parsers, false means that an error was replied.
inline bool refuse_syntax(const Call& call) {
  call.syntax_error();
  return false;
}

inline bool parse_at_least(const Call& call, int at, int64_t least, int64_t* value) {
  return parse_in_range(call, at, least, std::numeric_limits<int64_t>::max(), value);
}

// FIELDS numfields ..., at argument `at`, with `words` arguments for each field. More may follow.
inline bool parse_fields(const Call& call, int at, int words, FieldGroup* group) {
  if (at + 1 >= call.argc() || !equals_nocase(call.arg(at), "fields")) return refuse_syntax(call);
  int64_t count = 0;
  if (!parse_at_least(call, at + 1, 1, &count)) return false;
  group->first = at + 2;
  if (count > (call.argc() - group->first) / words) return refuse_syntax(call);
  group->count = static_cast<int>(count);
  return true;
}

// path FIELDS numfields ... [path FIELDS numfields ...], after the key.
inline bool parse_groups(const Call& call, int words, std::vector<FieldGroup>* groups) {
  for (int at = 2; at < call.argc();) {
    FieldGroup group{call.arg(at)};
    if (!parse_fields(call, at + 1, words, &group)) return false;
    groups->push_back(group);
    at = group.first + group.count * words;
  }
  return true;
}

struct FilterAndCount {
  std::optional<Slice> filter;
  int64_t count = 10;
};

// The options of a scan, each at most once: [<filter_token> text] [COUNT count].
inline bool parse_filter_and_count(const Call& call, int from, const char* filter_token,
                                   FilterAndCount* out) {
  bool counted = false;
  for (int i = from; i < call.argc(); i += 2) {
    if (i + 1 == call.argc()) return refuse_syntax(call);
    if (!counted && equals_nocase(call.arg(i), "count")) {
      counted = true;
      if (!parse_at_least(call, i + 1, 1, &out->count)) return false;
    } else if (!out->filter && equals_nocase(call.arg(i), filter_token)) {
      out->filter = call.arg(i + 1);
    } else {
      return refuse_syntax(call);
    }
  }
  return true;
}

inline FoundValue read_key(const Call& call) {
  return expect_type(call, call.ks().lookup_read(call.db(), call.key(1)), kPathHash);
}

// Empty if the key or the path is missing.
inline PathHash::Place find_path(const FoundValue& found, Slice path) {
  return found ? PathHash::of(found.collection()).find(path) : PathHash::Place();
}

// Replies with the value of each field of the group, or null, without an array header. `place` may be empty.
void reply_selected(const Call& call, const PathHash::Place& place, const FieldGroup& group);
// Replies with a map of all fields.
void reply_all_fields(Reply& reply, CollectionView hash);

}  // namespace kvasir::path_hash
