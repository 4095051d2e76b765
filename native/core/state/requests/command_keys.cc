#include "state/requests/command_keys.h"

#include "base/check.h"

namespace kvasir {

namespace {

OptionKeys with_destination(size_t at) {
  const int first = static_cast<int>(at);
  return {.source = 1, .first = first, .end = at == 0 ? 0 : first + 1};
}

// The last STORE wins.
OptionKeys sort_option_keys(std::span<const Slice> argv) {
  size_t store = 0;
  for (size_t i = 2; i + 1 < argv.size(); i++) {
    if (is_word(argv[i], "limit")) {
      i += 2;
    } else if (is_word(argv[i], "get") || is_word(argv[i], "by")) {
      i++;
    } else if (is_word(argv[i], "store")) {
      store = ++i;
    }
  }
  return with_destination(store);
}

// The last STORE or STOREDIST wins. The search starts at argument 5, which is the first option of
// GEORADIUSBYMEMBER but the unit of GEORADIUS. That is safe: neither a unit nor a count can be spelt like
// these options.
OptionKeys georadius_option_keys(std::span<const Slice> argv) {
  size_t store = 0;
  for (size_t i = 5; i + 1 < argv.size(); i++) {
    if (is_word(argv[i], "store") || is_word(argv[i], "storedist")) store = ++i;
  }
  return with_destination(store);
}

// The keys are the first half of the arguments after STREAMS.
OptionKeys xread_option_keys(std::span<const Slice> argv) {
  for (size_t i = 1; i < argv.size(); i++) {
    if (is_word(argv[i], "group")) {
      i += 2;
    } else if (is_word(argv[i], "streams")) {
      const size_t first = i + 1;
      return {.first = static_cast<int>(first), .end = static_cast<int>(first + (argv.size() - first) / 2)};
    }
  }
  return {};
}

// MIGRATE has either one key, or an empty key argument and a list of keys after KEYS.
OptionKeys migrate_option_keys(std::span<const Slice> argv) {
  for (size_t i = 6; i < argv.size(); i++) {
    if (is_word(argv[i], "auth")) {
      i++;
    } else if (is_word(argv[i], "auth2")) {
      i += 2;
    } else if (is_word(argv[i], "keys")) {
      if (!argv[3].empty()) return {};
      return {.first = static_cast<int>(i) + 1, .end = static_cast<int>(argv.size())};
    }
  }
  return {.first = 3, .end = 4};
}

}  // namespace

size_t exec_condition_size(std::span<const Slice> argv, size_t at) {
  size_t size = 0;
  if (is_word(argv[at], "ifeq") || is_word(argv[at], "ifne")) size = 3;
  if (is_word(argv[at], "nx") || is_word(argv[at], "xx")) size = 2;
  return at + size <= argv.size() ? size : 0;
}

bool has_valid_exec_conditions(std::span<const Slice> argv) {
  for (size_t i = 1; i < argv.size();) {
    const size_t size = exec_condition_size(argv, i);
    if (size == 0) return false;
    i += size;
  }
  return true;
}

OptionKeys find_option_keys(const Command& command, std::span<const Slice> argv) {
  DCHECK(has_option_keys(command));
  if (std::ssize(argv) < -command.arity) return {};
  if (command.key_rule == KeyRule::kSort) return sort_option_keys(argv);
  if (command.key_rule == KeyRule::kGeoradius) return georadius_option_keys(argv);
  if (command.key_rule == KeyRule::kXread) return xread_option_keys(argv);
  return migrate_option_keys(argv);
}

}  // namespace kvasir
