// Reads the arguments of a search command from left to right. Throws Error.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>

#include "base/math/numbers.h"
#include "search/error.h"

namespace kvasir::search {

class Arguments {
 public:
  explicit Arguments(std::span<const Slice> words) : words_(words) {}

  [[nodiscard]] bool done() const { return words_.empty(); }
  [[nodiscard]] size_t left() const { return words_.size(); }
  [[nodiscard]] bool sees_integer() const {
    int64_t n = 0;
    return !done() && parse_i64(words_.front(), &n);
  }

  // Consumes the next argument if it is this keyword.
  bool accept(const char* keyword) {
    if (done() || !equals_nocase(words_.front(), keyword)) return false;
    option_ = keyword;
    next();
    return true;
  }
  // Fails if the next argument is one of these keywords.
  void refuse(std::initializer_list<const char*> keywords) {
    for (const char* keyword : keywords) {
      if (accept(keyword)) fail_unsupported(keyword);
    }
  }
  [[noreturn]] void fail_unknown() const { fail("Unknown argument `" + excerpt(words_.front()) + "`"); }
  // The error names the keyword that was accepted last.
  [[noreturn]] void fail_option(const std::string& reason) const {
    fail("Bad arguments for " + std::string(option_) + ": " + reason);
  }

  Slice next() {
    if (done()) fail_option("Expected an argument, but none provided");
    const Slice word = words_.front();
    words_ = words_.subspan(1);
    return word;
  }
  size_t integer(size_t least, size_t most) {
    int64_t n = 0;
    if (!parse_i64(next(), &n) || n < 0 || static_cast<size_t>(n) < least || static_cast<size_t>(n) > most)
      fail_option("Expected an integer from " + std::to_string(least) + " to " + std::to_string(most));
    return static_cast<size_t>(n);
  }
  double number(double least, double most) {
    double x = 0;
    if (!parse_double(next(), &x)) fail_option("Expected a number");
    if (x < least || x > most) fail_option("Value is outside acceptable bounds");
    return x;
  }
  // A count, followed by that many arguments.
  Arguments list(size_t most) {
    const size_t count = integer(0, most);
    if (count > left()) fail_option("Expected an argument, but none provided");
    Arguments items(words_.first(count));
    items.option_ = option_;
    words_ = words_.subspan(count);
    return items;
  }

 private:
  std::span<const Slice> words_;
  const char* option_ = "the command";
};

}  // namespace kvasir::search
