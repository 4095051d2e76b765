#include "state/command_keys.h"

namespace kvasir {

namespace {
// As KEY_SPEC_KEYWORDS of src/commands/registry.ts.
constexpr const char* kKeywords[] = {"KEYS", "STORE", "STOREDIST", "STREAMS"};
}  // namespace

int key_spec_begin(const KeySpecView& spec, std::span<const Slice> argv) {
  if (spec.begin() == KeySpecView::kIndex) return spec.at[2];
  if (spec.begin() != KeySpecView::kKeyword) return 0;
  const Slice keyword(kKeywords[spec.at[2]]);
  const int argc = static_cast<int>(argv.size());
  const auto found = [&](int i) { return is_word(argv[static_cast<size_t>(i)], keyword); };
  // A negative start counts from the end and searches backwards. Neither the last argument of a search nor
  // the first of one backwards is looked at.
  const int from = spec.at[3];
  if (from > 0) {
    for (int i = from; i < argc - 1; i++) {
      if (found(i)) return i + 1;
    }
  } else {
    for (int i = argc + from; i > 1; i--) {
      if (found(i)) return i + 1;
    }
  }
  return 0;
}

}  // namespace kvasir
