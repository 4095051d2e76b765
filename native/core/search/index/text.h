// How text becomes words, in documents and in queries.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/strings/slice.h"

namespace kvasir::search {

// Decodes the UTF-8 character at *at, and advances *at. An invalid byte gives a code of its own, above
// U+10FFFF.
char32_t next_character(Slice text, size_t* at);

// Invalid UTF-8 stays as it is.
void append_lowercase(Slice text, std::string* out);
std::string lowercase(Slice text);
// Changes only the letters that are the lower case of one other.
std::string uppercase(Slice text);

inline bool is_blank(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
inline bool is_digit(char c) { return c >= '0' && c <= '9'; }
// Every other byte separates words, unless a backslash precedes it.
inline bool is_word_byte(char c) {
  const char lower = ascii_lower(c);
  return (lower >= 'a' && lower <= 'z') || is_digit(c) || c == '_' || static_cast<unsigned char>(c) >= 0x80;
}
Slice trim(Slice text);

// In lower case, with accents composed (as in NFC) and without invisible formatting characters.
std::string normal_form(Slice word);

// Beyond ASCII, punctuation and spaces always separate words, and a symbol such as an emoji is a word by
// itself.
//
//   for (Words words(text); words.next();) use(words.word());
class Words {
 public:
  // kKept is for text whose escapes have been removed: every ASCII byte is then part of a word.
  enum class Ascii : uint8_t { kSeparates, kKept };

  explicit Words(Slice text, Ascii ascii = Ascii::kSeparates) : text_(text), ascii_(ascii) {}
  bool next();
  // In its normal form, without escapes.
  [[nodiscard]] const std::string& word() const { return word_; }
  // The word's place in the text.
  [[nodiscard]] size_t begin_offset() const { return begin_; }
  [[nodiscard]] size_t end_offset() const { return at_; }

 private:
  Slice text_;
  Ascii ascii_;
  size_t begin_ = 0, at_ = 0;
  std::string word_;
};

// Words that are too common to be indexed.
class StopWords {
 public:
  static constexpr size_t kNone = SIZE_MAX;

  // Those of English.
  StopWords();
  explicit StopWords(std::vector<std::string> words);

  // The word's position in the list, or kNone.
  [[nodiscard]] size_t find(Slice word) const;
  [[nodiscard]] const std::vector<std::string>& list() const { return words_; }
  [[nodiscard]] bool is_default() const { return is_default_; }

 private:
  std::vector<std::string> words_;  // sorted
  size_t longest_ = 0;
  bool is_default_ = false;
};

}  // namespace kvasir::search
