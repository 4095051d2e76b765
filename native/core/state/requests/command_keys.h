// The positions of a request's keys, for routing and tracking. Most follow from the key specs of the command
// table (src/commands/registry.ts, encodeKeySpec). Keys that follow an option are found by parsing the
// options, because a search for the option's name would also match a value that is spelt like it.
#pragma once

#include <algorithm>
#include <span>

#include "base/math/numbers.h"
#include "base/strings/slice.h"
#include "state/requests/command.h"

namespace kvasir {

struct KeySpecView {
  static constexpr size_t kInts = 8;
  enum Begin : int32_t { kBeginUnknown = 0, kIndex = 1, kKeyword = 2 };
  enum Find : int32_t { kFindUnknown = 0, kRange = 1, kKeynum = 2 };
  const int32_t* at;
  [[nodiscard]] int32_t begin() const { return at[1]; }
  // The argument at which the spec begins; 0 unless it is fixed.
  [[nodiscard]] int32_t index() const { return begin() == kIndex ? at[2] : 0; }
  [[nodiscard]] int32_t find() const { return at[4]; }
};

// Case-insensitive equality as with C strings: an argument ends at its first zero byte.
inline bool is_word(Slice arg, Slice word) {
  if (arg.size > word.size && arg.data[word.size] != '\0') return false;
  return arg.size >= word.size && equals_nocase({arg.data, word.size}, word);
}

// The keys of a command for which has_option_keys() holds.
struct OptionKeys {
  int source = 0;          // a key that precedes the options; 0: none
  int first = 0, end = 0;  // the keys that the options select
};

inline bool has_option_keys(const Command& command) {
  const KeyRule rule = command.key_rule;
  return rule == KeyRule::kSort || rule == KeyRule::kGeoradius || rule == KeyRule::kXread ||
         rule == KeyRule::kMigrate;
}

// Finds the keys by parsing the options. Agrees with the command's handler on every request that the handler
// accepts.
OptionKeys find_option_keys(const Command& command, std::span<const Slice> argv);

// The number of arguments of the EXEC condition that begins at argv[at], whose key is the next argument.
// 0: it is malformed.
size_t exec_condition_size(std::span<const Slice> argv, size_t at);
bool has_valid_exec_conditions(std::span<const Slice> argv);

// Calls f(index of an argument) for every key, and for the channels of commands that are routed by channel.
template <class F>
void each_key(const Command& command, std::span<const Slice> argv, F f) {
  if (has_option_keys(command)) {
    const OptionKeys keys = find_option_keys(command, argv);
    if (keys.source != 0) f(keys.source);
    for (int i = keys.first; i < keys.end; i++) f(i);
    return;
  }
  if (command.key_rule == KeyRule::kExec) {
    if (!has_valid_exec_conditions(argv)) return;
    for (size_t i = 1; i < argv.size(); i += exec_condition_size(argv, i)) f(static_cast<int>(i) + 1);
    return;
  }
  const int argc = static_cast<int>(argv.size());
  for (size_t s = 0; s + KeySpecView::kInts <= command.key_specs.size(); s += KeySpecView::kInts) {
    const KeySpecView spec{command.key_specs.data() + s};
    int first = spec.index();
    if (first <= 0 || first >= argc) continue;
    int last = -1;
    int step = 1;
    if (spec.find() == KeySpecView::kRange) {
      const int32_t relative = spec.at[5];
      const int32_t limit = spec.at[7];
      step = spec.at[6];
      if (relative >= 0) {
        last = first + relative;
      } else {
        last = limit <= 1 ? argc + relative : first + (argc - first) / limit + relative;
      }
    } else if (spec.find() == KeySpecView::kKeynum) {
      const int at = first + spec.at[5];
      int64_t n = 0;
      if (at >= argc || !parse_i64(argv[static_cast<size_t>(at)], &n) || n <= 0 || n > argc) continue;
      first += spec.at[6];
      step = spec.at[7];
      last = first + (static_cast<int>(n) - 1) * step;
    }
    for (int i = first; i <= std::min(last, argc - 1); i += std::max(step, 1)) f(i);
  }
}

}  // namespace kvasir
