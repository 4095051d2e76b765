// Splits the text of a query into words, parameters and signs, on the parser's demand.
#pragma once

#include <string>
#include <string_view>

#include "search/limits.h"
#include "search/query/query.h"

namespace kvasir::search {

class QueryScanner {
 public:
  QueryScanner(Slice text, const QueryOptions& options) : text_(text.view()), options_(options) {
    count_bytes(text.size);
  }

  [[nodiscard]] size_t offset() const { return at_; }
  [[nodiscard]] bool done() const { return at_ == text_.size(); }
  // NUL at the end.
  [[nodiscard]] char peek(size_t ahead = 0) const {
    return at_ + ahead < text_.size() ? text_[at_ + ahead] : '\0';
  }
  [[nodiscard]] bool sees(std::string_view sign) const { return text_.substr(at_).starts_with(sign); }
  [[nodiscard]] bool sees_word(size_t ahead = 0) const {
    return is_word_byte(peek(ahead)) || (peek(ahead) == '\\' && at_ + ahead + 1 < text_.size());
  }
  // Whether the quote that comes next is closed later.
  [[nodiscard]] bool sees_quoted() const { return closing_quote() != std::string_view::npos; }
  // Of the quotation that begins `ahead`, with its quotes; 0 if it is not closed.
  [[nodiscard]] size_t quoted_size(size_t ahead) const {
    const size_t end = closing_quote(ahead);
    return end == std::string_view::npos ? 0 : end + 1 - at_ - ahead;
  }
  // Whether `=>` and this bracket come next.
  [[nodiscard]] bool sees_arrow(char bracket) const {
    const size_t after = sees("=>") ? text_.find_first_not_of(" \t\r\n", at_ + 2) : std::string_view::npos;
    return after != std::string_view::npos && text_[after] == bracket;
  }

  char take() { return text_[at_++]; }
  void skip_blanks() {
    while (is_blank(peek())) at_++;
  }
  // Both skip the blanks before the sign.
  bool accept(std::string_view sign) {
    skip_blanks();
    if (!sees(sign)) return false;
    at_ += sign.size();
    return true;
  }
  void expect(std::string_view sign) {
    if (!accept(sign)) fail_syntax();
  }
  // A whole word, in any case.
  bool accept_keyword(std::string_view keyword) {
    skip_blanks();
    if (!equals_nocase(text_.substr(at_, keyword.size()), keyword) || sees_word(keyword.size())) return false;
    at_ += keyword.size();
    return true;
  }

  // Without its escapes. Never empty.
  std::string word() {
    if (!sees_word()) fail_syntax();
    std::string word;
    while (sees_word()) {
      if (peek() == '\\') at_++;
      word.push_back(take());
    }
    return near_ = word;
  }
  // The text between the quote that comes next and its partner, with its escapes.
  Slice quoted() {
    const size_t begin = at_ + 1, end = closing_quote();
    if (end == std::string_view::npos) fail_syntax();
    at_ = end + 1;
    return text_.substr(begin, end - begin);
  }
  // The value of the `$name` that comes next.
  Slice parameter() {
    if (options_.dialect == 1) fail_syntax();
    expect("$");
    const std::string name = word();
    const auto it = options_.parameters.find(name);
    if (it == options_.parameters.end()) fail("No such parameter `" + excerpt(name) + "`");
    return it->second;
  }
  std::string text_parameter() {
    const Slice value = parameter();
    count_bytes(value.size);
    return value.str();
  }
  std::string word_or_parameter() { return peek() == '$' ? text_parameter() : word(); }
  // A number, a unit or a name, which may be a parameter. A leading `(` and a sign are part of it.
  std::string value() {
    std::string text = accept("(") ? "(" : "";
    skip_blanks();
    if ((peek() == '-' || peek() == '+') && peek(1) == '$') text.push_back(take());
    if (peek() == '$') {
      text += text_parameter();
      if (const size_t signs = text.find("--"); signs <= 1) text.erase(signs, 2);
      return text;
    }
    while (sees_word() || peek() == '.' || peek() == '+' || peek() == '-') {
      if (peek() == '\\') at_++;
      text.push_back(take());
    }
    if (text.empty()) fail_syntax();
    return near_ = text;
  }

  [[noreturn]] void fail_syntax() const { fail_at("Syntax error", at_, near_); }
  [[noreturn]] static void fail_at(const std::string& what, size_t offset, Slice near) {
    fail(what + " at offset " + std::to_string(offset) + " near " + excerpt(near));
  }

 private:
  [[nodiscard]] size_t closing_quote(size_t ahead = 0) const {
    for (size_t i = at_ + ahead + 1; i < text_.size(); i += text_[i] == '\\' ? 2 : 1) {
      if (text_[i] == peek(ahead)) return i;
    }
    return std::string_view::npos;
  }
  void count_bytes(size_t n) {
    bytes_ += n;
    if (bytes_ > kMaxQueryBytes) fail("A query is limited to " + std::to_string(kMaxQueryBytes) + " bytes");
  }

  const std::string_view text_;
  const QueryOptions& options_;
  size_t at_ = 0, bytes_ = 0;
  std::string near_;  // the last word
};

}  // namespace kvasir::search
