#include "state/requests/key_access.h"

#include <cstdlib>
#include <tuple>

#include "base/math/numbers.h"
#include "state/requests/command_keys.h"

namespace kvasir {

namespace {

using Keys = std::vector<KeyAccess>;

constexpr uint32_t kRead = kKeyReads | kKeyAccess;
constexpr uint32_t kReadUpdate = kKeyReadsAndWrites | kKeyAccess | kKeyUpdate;
constexpr uint32_t kOverwrite = kKeyOverwrites | kKeyUpdate;
constexpr uint32_t kMoveSource = kKeyReadsAndWrites | kKeyAccess | kKeyDelete;

// Parses like C's atoi: trailing characters are ignored, and no digits yield 0.
int number_at_begin(Slice arg) { return static_cast<int>(strtoll(arg.str().c_str(), nullptr, 10)); }

// Returns false if a spec does not fit the arguments or is flagged as incomplete.
bool keys_by_specs(const Command& command, std::span<const Slice> argv, Keys* out) {
  const int argc = static_cast<int>(argv.size());
  for (size_t s = 0; s < command.key_specs.size(); s += KeySpecView::kInts) {
    const KeySpecView spec{command.key_specs.data() + s};
    const auto flags = static_cast<uint32_t>(spec.at[0]);
    if ((flags & kKeyNone) != 0) continue;
    if (spec.begin() != KeySpecView::kIndex || spec.find() == KeySpecView::kFindUnknown) return false;
    int first = spec.index();
    int last = 0;
    int step = 1;
    if (spec.find() == KeySpecView::kKeynum) {
      const int at = first + spec.at[5];
      int64_t n = 0;
      if (at >= argc || !parse_i64(argv[static_cast<size_t>(at)], &n) || n < 0) return false;
      first += spec.at[6];
      step = spec.at[7];
      if (n > argc) return false;
      last = first + (static_cast<int>(n) - 1) * step;
    } else {
      const int relative = spec.at[5];
      const int limit = spec.at[7];
      step = spec.at[6];
      last = relative >= 0 ? first + relative
             : limit == 0  ? argc + relative
                           : first + (argc - first) / limit + relative;
    }
    if (last >= argc || last < first || first >= argc) return false;
    for (int i = first; i <= last; i += step) out->push_back({i, flags});
    if ((flags & kKeyIncomplete) != 0) return false;
  }
  return true;
}

// Adds the keys that follow a count. The count is parsed leniently, so the command may still reject it.
void counted(std::span<const Slice> argv, size_t count_at, Keys* out) {
  const int first = static_cast<int>(count_at) + 1;
  const int n = number_at_begin(argv[count_at]);
  if (n < 1 || n > static_cast<int>(argv.size()) - first) return;
  for (int i = 0; i < n; i++) out->push_back({first + i, 0});
}

uint32_t set_access(std::span<const Slice> argv) {
  for (size_t i = 3; i < argv.size(); i++) {
    if (is_word(argv[i], "get")) return kReadUpdate;
  }
  return kOverwrite;
}

// BITFIELD is read-only if it has only GET and OVERFLOW operations. Arguments that do not parse count as a
// write.
uint32_t bitfield_access(std::span<const Slice> argv) {
  for (size_t i = 2; i < argv.size(); i++) {
    const size_t following = argv.size() - i - 1;
    if (is_word(argv[i], "get") && following >= 2) {
      i += 2;
    } else if (is_word(argv[i], "overflow") && following >= 1) {
      i += 1;
    } else {
      return kReadUpdate;
    }
  }
  return kRead;
}

void add_option_keys(const Command& command, std::span<const Slice> argv, uint32_t flags, Keys* out) {
  const OptionKeys keys = find_option_keys(command, argv);
  if (keys.source != 0) out->push_back({keys.source, kRead});
  for (int i = keys.first; i < keys.end; i++) out->push_back({i, flags});
}

void keys_by_rule(const Command& command, std::span<const Slice> argv, Keys* out) {
  switch (command.key_rule) {
    case KeyRule::kSpecs:
      return;
    case KeyRule::kSet:
      return out->push_back({1, set_access(argv)});
    case KeyRule::kDelex:
      // DELEX needs the same permissions whether or not it has a condition that reads the value.
      return out->push_back({1, kKeyReadsAndWrites | kKeyDelete});
    case KeyRule::kExec:
      return each_key(command, argv, [&](int at) { out->push_back({at, kRead}); });
    case KeyRule::kBitfield:
      return out->push_back({1, bitfield_access(argv)});
    case KeyRule::kSortRo:
      return out->push_back({1, kRead});
    case KeyRule::kSort:
    case KeyRule::kGeoradius:
      return add_option_keys(command, argv, kOverwrite, out);
    case KeyRule::kMigrate:
      return add_option_keys(command, argv, kMoveSource, out);
    case KeyRule::kXread:
      return add_option_keys(command, argv, kRead, out);
    case KeyRule::kCountAt1:
      return counted(argv, 1, out);
    case KeyRule::kCountAt2:
      return counted(argv, 2, out);
    case KeyRule::kStoreAndCountAt2:
      counted(argv, 2, out);
      if (!out->empty()) out->push_back({1, 0});
  }
}

template <class F>
bool any_spec(const Command& command, F f) {
  for (size_t s = 0; s < command.key_specs.size(); s += KeySpecView::kInts) {
    if (f(static_cast<uint32_t>(command.key_specs[s]))) return true;
  }
  return false;
}

bool has_real_spec(const Command& command) {
  return any_spec(command, [](uint32_t flags) { return (flags & kKeyNone) == 0; });
}

}  // namespace

bool has_keys(const Command& command) {
  return command.key_rule != KeyRule::kSpecs || has_real_spec(command);
}

void find_keys(const Command& command, std::span<const Slice> argv, Keys* out) {
  out->clear();
  const bool variable = any_spec(command, [](uint32_t flags) { return (flags & kKeyVariable) != 0; });
  if (!variable && !has_option_keys(command) && has_real_spec(command)) {
    // If a spec does not fit the arguments, as for PFMERGE without sources, the keys from the earlier specs
    // are kept.
    if (keys_by_specs(command, argv, out) || command.key_rule == KeyRule::kSpecs) return;
    out->clear();
  }
  keys_by_rule(command, argv, out);
}

bool is_checked_and_routed(const Command& command, std::span<const Slice> argv, int at) {
  // Unit tests declare their commands without key specs.
  if (command.key_specs.empty()) return true;
  if (command.lone_key_flags != 0) return at == command.first_key;
  // A handler may run this check for each of its keys, so the key positions are cached for the duration of
  // the call.
  using CallId = std::tuple<const Command*, uint64_t, const Slice*, size_t>;
  static thread_local CallId last_call;
  static thread_local std::vector<bool> is_key;
  const CallId call{&command, command.calls, argv.data(), argv.size()};
  if (call == last_call && is_key[static_cast<size_t>(at)]) return true;
  last_call = call;
  std::vector<bool> routed(argv.size());
  each_key(command, argv, [&](int i) { routed[static_cast<size_t>(i)] = true; });
  Keys checked;
  find_keys(command, argv, &checked);
  is_key.assign(argv.size(), false);
  for (const KeyAccess key : checked)
    is_key[static_cast<size_t>(key.at)] = routed[static_cast<size_t>(key.at)];
  return is_key[static_cast<size_t>(at)];
}

}  // namespace kvasir
