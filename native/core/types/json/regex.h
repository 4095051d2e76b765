// The regular expressions of Redis's filters. Matching follows all alternatives at once, so its work is at
// most the length of the text times that of the compiled pattern.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "types/json/budget.h"

namespace kvasir::json {

class Regex {
 public:
  // `whole`: the pattern must match all of the text. An invalid pattern matches nothing, as in Redis.
  Regex(Slice pattern, bool whole, Budget& budget);

  // The budget is refused if the pattern is unsupported, or if the answer needs Unicode's tables.
  bool matches(Slice text, Budget& budget) const;

 private:
  class Compiler;
  class Matcher;

  struct CharacterSet {
    std::vector<std::pair<uint32_t, uint32_t>> ranges;
    std::string classes;  // the letters of \d, \s, \w and their negations
    bool negated = false;
    bool any_case = false;

    // Empty if that is not known.
    [[nodiscard]] std::optional<bool> contains(uint32_t c) const;
  };

  struct Instruction {
    enum class Op : uint8_t {
      kCharacter,  // of sets_[argument]
      kFork,       // continues with the next instruction and with the one at distance `argument`
      kJump,
      kTextStart,
      kTextEnd,
      kLineStart,
      kLineEnd,
      kWordBoundary,
      kNoWordBoundary,
      kAccept,
    };
    Op op;
    int argument = 0;
  };

  std::vector<CharacterSet> sets_;
  std::vector<Instruction> program_;  // empty if the pattern is invalid
};

}  // namespace kvasir::json
