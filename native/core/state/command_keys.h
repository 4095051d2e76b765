// Where the keys of a request are, by the key specs of the command table (src/commands/registry.ts,
// encodeKeySpec).
#pragma once

#include <algorithm>
#include <span>

#include "base/numbers.h"
#include "base/slice.h"
#include "state/command.h"

namespace kvasir {

struct KeySpecView {
  static constexpr size_t kInts = 8;
  enum Begin : int32_t { kBeginUnknown = 0, kIndex = 1, kKeyword = 2 };
  enum Find : int32_t { kFindUnknown = 0, kRange = 1, kKeynum = 2 };
  const int32_t* at;
  [[nodiscard]] int32_t begin() const { return at[1]; }
  [[nodiscard]] int32_t find() const { return at[4]; }
};

// Case-insensitive equality as with C strings: an argument ends at its first zero byte.
inline bool is_word(Slice arg, Slice word) {
  if (arg.size > word.size && arg.data[word.size] != '\0') return false;
  return arg.size >= word.size && equals_nocase({arg.data, word.size}, word);
}

// The first argument that the spec's search begins with; 0: the request has none.
int key_spec_begin(const KeySpecView& spec, std::span<const Slice> argv);

// Calls f(index of an argument) for every key that the specs tell; specs that say "unknown" tell nothing.
template <class F>
void each_key(const Command& command, std::span<const Slice> argv, F f) {
  const int argc = static_cast<int>(argv.size());
  for (size_t s = 0; s + KeySpecView::kInts <= command.key_specs.size(); s += KeySpecView::kInts) {
    const KeySpecView spec{command.key_specs.data() + s};
    int first = key_spec_begin(spec, argv);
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

// The same for commands of every rule, and the channels of those that are routed by channel.
template <class F>
void each_routing_key(const Command& command, std::span<const Slice> argv, F f) {
  const auto argc = argv.size();
  if (command.key_rule == KeyRule::kMigrate) {
    // Either one key, or none there and many behind KEYS.
    if (argc > 3 && argv[3].size > 0) return f(3);
    for (size_t i = 6; i < argc; i++) {
      // A password may be anything, also this word.
      if (equals_nocase(argv[i], "auth")) {
        i++;
      } else if (equals_nocase(argv[i], "auth2")) {
        i += 2;
      } else if (equals_nocase(argv[i], "keys")) {
        for (i++; i < argc; i++) f(static_cast<int>(i));
      }
    }
    return;
  }
  each_key(command, argv, f);
  if (command.key_rule == KeyRule::kSort) {
    int store = 0;
    for (size_t i = 2; i + 1 < argc; i++) {
      if (equals_nocase(argv[i], "limit")) {
        i += 2;
      } else if (equals_nocase(argv[i], "get") || equals_nocase(argv[i], "by")) {
        i++;
      } else if (equals_nocase(argv[i], "store")) {
        store = static_cast<int>(++i);
      }
    }
    if (store > 0) f(store);
  }
}

}  // namespace kvasir
