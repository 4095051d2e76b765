#include "types/json/regex.h"

#include <charconv>
#include <span>

#include "types/json/utf8.h"

namespace kvasir::json {

namespace {

using CodeRange = std::pair<uint32_t, uint32_t>;

constexpr size_t kMaxInstructions = 20'000;
constexpr size_t kMaxGroupNesting = 64;
constexpr uint32_t kNoCharacter = UINT32_MAX;

constexpr CodeRange kSpaces[] = {{9, 13},          {' ', ' '},       {0x85, 0x85},     {0xa0, 0xa0},
                                 {0x1680, 0x1680}, {0x2000, 0x200a}, {0x2028, 0x2029}, {0x202f, 0x202f},
                                 {0x205f, 0x205f}, {0x3000, 0x3000}};
// Without Unicode's tables, \d and \w are known only for these common characters.
constexpr CodeRange kLetters[] = {{'A', 'Z'},       {'_', '_'},       {'a', 'z'},       {0xaa, 0xaa},
                                  {0xb5, 0xb5},     {0xba, 0xba},     {0xc0, 0xd6},     {0xd8, 0xf6},
                                  {0xf8, 0x2c1},    {0x300, 0x36f},   {0x38e, 0x3a1},   {0x3a3, 0x3f5},
                                  {0x400, 0x481},   {0x5d0, 0x5ea},   {0x620, 0x65f},   {0x1e00, 0x1eff},
                                  {0x3041, 0x3096}, {0x30a1, 0x30fa}, {0x4e00, 0x9fff}, {0xac00, 0xd7a3}};
constexpr CodeRange kSymbols[] = {{0, 0xff},        {0x2010, 0x203e}, {0x20a0, 0x20c0},
                                  {0x2600, 0x27bf}, {0x3000, 0x3003}, {0x1f300, 0x1faff}};
// Characters without case, or whose other case other_case() knows.
constexpr CodeRange kKnownCase[] = {{0, 0xb4},        {0xb6, 0xde},     {0xe0, 0xfe},
                                    {0x400, 0x45f},   {0x5d0, 0x109f},  {0x2000, 0x20ff},
                                    {0x2e80, 0xa63f}, {0xac00, 0xd7a3}, {0x1f000, 0x1faff}};

bool in_ranges(std::span<const CodeRange> ranges, uint32_t c) {
  return std::ranges::any_of(ranges, [c](const CodeRange& r) { return c >= r.first && c <= r.second; });
}

uint32_t other_case(uint32_t c) {
  constexpr CodeRange kCapitals[] = {{'A', 'Z'}, {0xc0, 0xd6}, {0xd8, 0xde}, {0x410, 0x42f}};
  if (in_ranges(kCapitals, c)) return c + 0x20;
  if (in_ranges(kCapitals, c - 0x20)) return c - 0x20;
  return c >= 0x400 && c < 0x410 ? c + 0x50 : c >= 0x450 && c < 0x460 ? c - 0x50 : c;
}

// `name` is 'd', 's' or 'w'. Empty if that is not known.
std::optional<bool> in_class(char name, uint32_t c) {
  if (name == 's') return in_ranges(kSpaces, c);
  if (c >= '0' && c <= '9') return true;
  if (in_ranges(kLetters, c)) return name == 'w';
  if (c == kNoCharacter || in_ranges(kSymbols, c)) return false;
  return std::nullopt;
}

}  // namespace

std::optional<bool> Regex::CharacterSet::contains(uint32_t c) const {
  if (in_ranges(ranges, c) || (any_case && in_ranges(ranges, other_case(c)))) return !negated;
  bool known = true;
  for (const char name : classes) {
    const std::optional<bool> inside = in_class(ascii_lower(name), c);
    if (inside && *inside == (name == ascii_lower(name))) return !negated;
    known = known && inside.has_value();
  }
  return known ? std::optional(negated) : std::nullopt;
}

// The methods return false for an invalid or unsupported pattern. Jumps are relative, so that code can be
// copied.
class Regex::Compiler {
 public:
  using Code = std::vector<Instruction>;
  using Op = Instruction::Op;

  Compiler(Slice pattern, std::vector<CharacterSet>* sets, Budget& budget)
      : at_(pattern.data), end_(pattern.end()), sets_(*sets), budget_(budget) {}

  bool run(Code* out) { return alternatives({}, 0, out) && at_ == end_; }

 private:
  struct Flags {
    bool any_case = false, multiline = false, dot_takes_newline = false;
  };

  bool take(std::string_view text) {
    if (!std::string_view(at_, end_).starts_with(text)) return false;
    at_ += text.size();
    return true;
  }
  bool unsupported() {
    budget_.refuse("ERR The regular expression uses syntax that is not supported, or is too large");
    return false;
  }
  bool append(Code* out, const Code& code) {
    if (out->size() + code.size() > kMaxInstructions) return unsupported();
    out->insert(out->end(), code.begin(), code.end());
    return budget_.spend(1 + code.size() / 16);
  }
  static int length(const Code& code) { return static_cast<int>(code.size()); }

  bool alternatives(Flags flags, size_t depth, Code* out) {
    if (depth > kMaxGroupNesting) return unsupported();
    std::vector<size_t> exits;
    for (;;) {
      Code branch;
      while (at_ < end_ && *at_ != '|' && *at_ != ')') {
        Code piece;
        if (!atom(&flags, depth, &piece) || !repetitions(&piece) || !append(&branch, piece)) return false;
      }
      const bool more = take("|");
      if (more) out->push_back({Op::kFork, length(branch) + 2});
      if (!append(out, branch)) return false;
      if (!more) break;
      exits.push_back(out->size());
      out->push_back({Op::kJump});
    }
    for (const size_t exit : exits) (*out)[exit].argument = static_cast<int>(out->size() - exit);
    return true;
  }

  bool repetitions(Code* code) {
    for (;;) {
      uint32_t least = 0, most = UINT32_MAX;
      if (take("+")) {
        least = 1;
      } else if (take("?")) {
        most = 1;
      } else if (take("{")) {
        if (!count(&least)) return false;
        if (!take(",")) {
          most = least;
        } else if (at_ < end_ && *at_ != '}' && !count(&most)) {
          return false;
        }
        if (!take("}") || least > most) return false;
      } else if (!take("*")) {
        return true;
      }
      take("?");  // laziness does not change whether there is a match
      if (!repeat(least, most, code)) return false;
    }
  }

  bool count(uint32_t* n) {
    const auto [end, error] = std::from_chars(at_, end_, *n);
    at_ = end;
    return error == std::errc() && (*n <= kMaxInstructions || unsupported());
  }

  bool repeat(uint32_t least, uint32_t most, Code* code) {
    const Code once = std::exchange(*code, {});
    for (uint32_t i = 0; i < least; i++) {
      if (!append(code, once)) return false;
    }
    if (most == UINT32_MAX) {
      return append(code, {{Op::kFork, length(once) + 2}}) && append(code, once) &&
             append(code, {{Op::kJump, -length(once) - 1}});
    }
    for (uint32_t i = least; i < most; i++) {
      if (!append(code, {{Op::kFork, length(once) + 1}}) || !append(code, once)) return false;
    }
    return true;
  }

  bool atom(Flags* flags, size_t depth, Code* out) {
    const std::pair<std::string_view, Op> assertions[] = {
        {"^", flags->multiline ? Op::kLineStart : Op::kTextStart},
        {"$", flags->multiline ? Op::kLineEnd : Op::kTextEnd},
        {"\\A", Op::kTextStart},
        {"\\z", Op::kTextEnd},
        {"\\b", Op::kWordBoundary},
        {"\\B", Op::kNoWordBoundary},
    };
    if (take("\\b{")) return unsupported();
    for (const auto& [text, op] : assertions) {
      if (take(text)) return append(out, {{op}});
    }
    if (take("(")) return group(flags, depth, out);
    if (std::string_view("*+?{").find(*at_) != std::string_view::npos) return false;
    CharacterSet set;
    set.any_case = flags->any_case;
    if (take(".")) {
      set.negated = true;
      if (!flags->dot_takes_newline) set.ranges.emplace_back('\n', '\n');
    } else if (!(take("[") ? bracketed_set(&set) : set_item(false, &set))) {
      return false;
    }
    sets_.push_back(std::move(set));
    return append(out, {{Op::kCharacter, static_cast<int>(sets_.size() - 1)}});
  }

  bool group(Flags* outer, size_t depth, Code* out) {
    Flags flags = *outer;
    if (take("?P<") || take("?<")) {
      if (take("=") || take("!")) return false;
      while (!take(">")) {
        if (at_ == end_) return false;
        at_++;
      }
    } else if (take("?")) {
      for (bool on = true; !take(":");) {
        if (take(")")) {
          *outer = flags;
          return true;
        }
        if (take("-")) {
          on = false;
        } else if (take("i")) {
          flags.any_case = on;
        } else if (take("m")) {
          flags.multiline = on;
        } else if (take("s")) {
          flags.dot_takes_newline = on;
        } else if (!take("U")) {
          return (take("x") || take("u") || take("R")) && unsupported();
        }
      }
    }
    return alternatives(flags, depth + 1, out) && take(")");
  }

  bool bracketed_set(CharacterSet* set) {
    set->negated = take("^");
    do {
      if (at_ == end_) return false;
      if (take("[") || take("&&") || take("--") || take("~~")) return unsupported();
      if (!set_item(true, set)) return false;
    } while (!take("]"));
    return true;
  }

  // Adds a class, a character or, between brackets, a range.
  bool set_item(bool bracketed, CharacterSet* set) {
    for (const char* const name : {"\\d", "\\D", "\\s", "\\S", "\\w", "\\W"}) {
      if (!take(name)) continue;
      if (set->classes.find(name[1]) == std::string::npos) set->classes += name[1];
      return true;
    }
    uint32_t first = 0;
    if (!character(&first)) return false;
    uint32_t last = first;
    if (bracketed && end_ - at_ > 1 && at_[1] != ']' && at_[1] != '-' && take("-") && !character(&last))
      return false;
    const auto covers = [&](const CodeRange& r) { return first >= r.first && last <= r.second; };
    if (set->any_case && std::ranges::none_of(kKnownCase, covers)) return unsupported();
    set->ranges.emplace_back(first, last);
    return first <= last;
  }

  bool character(uint32_t* c) {
    constexpr std::string_view kNames = "afnrtv", kControls = "\a\f\n\r\t\v";
    if (!take("\\")) {
      *c = read_character(&at_, end_);
      return true;
    }
    if (at_ == end_) return false;
    const char name = *at_++;
    if (name == 'x' || name == 'u' || name == 'U')
      return hexadecimal(name == 'x' ? 2 : name == 'u' ? 4 : 8, c);
    if (std::string_view("pP<>").find(name) != std::string_view::npos) return unsupported();
    const size_t control = kNames.find(name);
    *c = static_cast<uint8_t>(control == std::string_view::npos ? name : kControls[control]);
    return *c == '_' || (*c < 0x80 && in_class('w', *c) == false);
  }

  bool hexadecimal(ptrdiff_t digits, uint32_t* c) {
    const bool braced = take("{");
    if (!braced && end_ - at_ < digits) return false;
    const char* const limit = braced ? end_ : at_ + digits;
    const auto [end, error] = std::from_chars(at_, limit, *c, 16);
    at_ = end;
    return error == std::errc() && *c < kInvalidCharacter && (braced ? take("}") : end == limit);
  }

  const char* at_;
  const char* const end_;
  std::vector<CharacterSet>& sets_;
  Budget& budget_;
};

class Regex::Matcher {
 public:
  Matcher(const Regex& regex, Budget& budget)
      : regex_(regex), budget_(budget), reached_at_(regex.program_.size()) {}

  bool run(Slice text) {
    for (const char* at = text.data; !budget_.exhausted(); previous_ = next_) {
      next_ = at < text.end() ? read_character(&at, text.end()) : kNoCharacter;
      position_++;
      // A match may start anywhere.
      pending_.push_back(0);
      if (advance()) return true;
      if (next_ == kNoCharacter) break;
    }
    return false;
  }

 private:
  using Op = Instruction::Op;

  // Runs the pending instructions until each has accepted, failed or taken the next character.
  bool advance() {
    size_t work = 0;
    while (!pending_.empty()) {
      const int at = pending_.back();
      pending_.pop_back();
      if (std::exchange(reached_at_[static_cast<size_t>(at)], position_) == position_) continue;
      const Instruction& instruction = regex_.program_[static_cast<size_t>(at)];
      work++;
      if (instruction.op == Op::kAccept) return true;
      if (instruction.op == Op::kCharacter) {
        const CharacterSet& set = regex_.sets_[static_cast<size_t>(instruction.argument)];
        work += set.ranges.size() / 8;
        if (next_ != kNoCharacter && decide(set.contains(next_))) following_.push_back(at + 1);
      } else if (instruction.op == Op::kFork || instruction.op == Op::kJump) {
        pending_.push_back(at + instruction.argument);
        if (instruction.op == Op::kFork) pending_.push_back(at + 1);
      } else if (holds(instruction.op)) {
        pending_.push_back(at + 1);
      }
    }
    budget_.spend(1 + work / 4);
    pending_.swap(following_);
    return false;
  }

  bool holds(Op assertion) {
    switch (assertion) {
      case Op::kTextStart:
      case Op::kLineStart:
        return previous_ == kNoCharacter || (assertion == Op::kLineStart && previous_ == '\n');
      case Op::kTextEnd:
      case Op::kLineEnd:
        return next_ == kNoCharacter || (assertion == Op::kLineEnd && next_ == '\n');
      default:
        return (decide(in_class('w', previous_)) != decide(in_class('w', next_))) ==
               (assertion == Op::kWordBoundary);
    }
  }

  bool decide(std::optional<bool> answer) {
    if (!answer) budget_.refuse(R"(ERR \w, \d and \b are not supported for a character of this text)");
    return answer.value_or(false);
  }

  const Regex& regex_;
  Budget& budget_;
  uint32_t previous_ = kNoCharacter, next_ = kNoCharacter;
  size_t position_ = 0;
  std::vector<size_t> reached_at_;  // by instruction: the last position at which it ran
  std::vector<int> pending_, following_;
};

Regex::Regex(Slice pattern, bool whole, Budget& budget) {
  Compiler::Code code;
  if (!budget.spend(4 * pattern.size) || !Compiler(pattern, &sets_, budget).run(&code)) return;
  if (whole) program_.push_back({Instruction::Op::kTextStart});
  program_.insert(program_.end(), code.begin(), code.end());
  if (whole) program_.push_back({Instruction::Op::kTextEnd});
  program_.push_back({Instruction::Op::kAccept});
}

bool Regex::matches(Slice text, Budget& budget) const {
  return !program_.empty() && budget.spend(4 + program_.size() / 16) && Matcher(*this, budget).run(text);
}

}  // namespace kvasir::json
