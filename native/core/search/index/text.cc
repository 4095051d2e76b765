#include "search/index/text.h"

#include <algorithm>
#include <bit>
#include <iterator>

#include "search/index/case_table.h"
#include "search/index/unicode_tables.h"

namespace kvasir::search {

namespace {

constexpr char32_t kFirstInvalidByte = 0x110000;

char32_t lower_case_of(char32_t c) {
  const CaseRun* run = std::ranges::lower_bound(kCaseRuns, c, {}, &CaseRun::last);
  if (run == std::end(kCaseRuns) || c < run->first || (c - run->first) % run->stride != 0) return c;
  return static_cast<char32_t>(static_cast<int32_t>(c) + run->offset);
}

char32_t upper_case_of(char32_t c) {
  if (c < 0x80) return c >= 'a' && c <= 'z' ? c - ('a' - 'A') : c;
  if (c == U'\u00df') return c;          // the capital sharp s is not its usual upper case
  if (c == U'\u03c2') return U'\u03a3';  // final sigma
  for (const CaseRun& run : kCaseRuns) {
    const auto upper = static_cast<char32_t>(static_cast<int32_t>(c) - run.offset);
    if (upper >= run.first && upper <= run.last && (upper - run.first) % run.stride == 0) return upper;
  }
  return c;
}

void append_utf8(char32_t c, std::string* out) {
  if (c < 0x80) return out->push_back(static_cast<char>(c));
  const unsigned following = c < 0x800 ? 1 : c < 0x10000 ? 2 : 3;
  out->push_back(static_cast<char>(0xff80U >> following | c >> 6 * following));
  for (unsigned i = following; i-- > 0;) out->push_back(static_cast<char>(0x80 | (c >> 6 * i & 0x3f)));
}

unicode::Class class_of(char32_t c) {
  const auto* const run = std::ranges::lower_bound(unicode::kClassRuns, c, {}, &unicode::ClassRun::last);
  return run != std::end(unicode::kClassRuns) && c >= run->first ? run->of : unicode::kLetter;
}

// The one character that stands for both, or 0.
char32_t composition_of(char32_t base, char32_t mark) {
  constexpr char32_t kLead = 0x1100, kVowel = 0x1161, kTail = 0x11a7, kSyllable = 0xac00;
  constexpr char32_t kLeads = 19, kVowels = 21, kTails = 28;
  const auto within = [](char32_t c, char32_t first, char32_t count) {
    return c >= first && c < first + count;
  };
  if (within(base, kLead, kLeads) && within(mark, kVowel, kVowels))
    return kSyllable + ((base - kLead) * kVowels + mark - kVowel) * kTails;
  if (within(base, kSyllable, kLeads * kVowels * kTails) && (base - kSyllable) % kTails == 0 &&
      within(mark, kTail + 1, kTails - 1))
    return base + mark - kTail;
  const auto key = [](const unicode::Composition& c) { return std::pair(c.mark, c.base); };
  const auto* const found = std::ranges::lower_bound(unicode::kCompositions, std::pair(mark, base), {}, key);
  return found != std::end(unicode::kCompositions) && key(*found) == std::pair(mark, base) ? found->composed
                                                                                           : 0;
}

}  // namespace

char32_t next_character(Slice text, size_t* at) {
  const auto lead = static_cast<uint8_t>(text[(*at)++]);
  if (lead < 0x80) return lead;
  const auto following = static_cast<size_t>(std::countl_one(lead)) - 1;
  if (following < 1 || following > 3 || following > text.size - *at) return kFirstInvalidByte + lead;
  char32_t c = lead & 0x3fU >> following;
  for (size_t i = 0; i < following; i++) {
    const auto byte = static_cast<uint8_t>(text[*at + i]);
    if ((byte & 0xc0) != 0x80) return kFirstInvalidByte + lead;
    c = c << 6 | (byte & 0x3fU);
  }
  constexpr char32_t kLeast[] = {0, 0x80, 0x800, 0x10000};
  if (c < kLeast[following] || c >= kFirstInvalidByte) return kFirstInvalidByte + lead;
  *at += following;
  return c;
}

void append_lowercase(Slice text, std::string* out) {
  for (size_t at = 0; at < text.size;) {
    if (static_cast<uint8_t>(text[at]) < 0x80) {
      out->push_back(ascii_lower(text[at++]));
    } else if (const char32_t c = next_character(text, &at); c >= kFirstInvalidByte) {
      out->push_back(text[at - 1]);
    } else {
      append_utf8(lower_case_of(c), out);
    }
  }
}

std::string lowercase(Slice text) {
  std::string lower;
  append_lowercase(text, &lower);
  return lower;
}

std::string uppercase(Slice text) {
  std::string upper;
  for (size_t at = 0; at < text.size;) {
    const char32_t c = next_character(text, &at);
    c >= kFirstInvalidByte ? upper.push_back(text[at - 1]) : append_utf8(upper_case_of(c), &upper);
  }
  return upper;
}

Slice trim(Slice text) {
  while (!text.empty() && is_blank(text[0])) text = {text.data + 1, text.size - 1};
  while (!text.empty() && is_blank(text[text.size - 1])) text.size--;
  return text;
}

std::string normal_form(Slice word) {
  std::string normal;
  char32_t last = 0;
  size_t last_at = 0;
  for (size_t at = 0; at < word.size;) {
    char32_t c = next_character(word, &at);
    if (class_of(c) == unicode::kIgnored) continue;
    c = c < 0x80 ? static_cast<char32_t>(ascii_lower(word[at - 1])) : lower_case_of(c);
    if (const char32_t composed = composition_of(last, c); composed != 0) {
      normal.resize(last_at);
      c = composed;
    }
    last = c;
    last_at = normal.size();
    c >= kFirstInvalidByte ? normal.push_back(word[at - 1]) : append_utf8(c, &normal);
  }
  return normal;
}

bool Words::next() {
  word_.clear();
  bool is_ascii = true;
  while (at_ < text_.size) {
    if (word_.empty()) begin_ = at_;
    const bool escaped = ascii_ == Ascii::kSeparates && text_[at_] == '\\' && at_ + 1 < text_.size;
    const size_t first = at_ + (escaped ? 1 : 0);
    size_t end = first;
    const char32_t c = next_character(text_, &end);
    const bool joins = escaped || ascii_ == Ascii::kKept || is_word_byte(text_[first]);
    const unicode::Class kind = c >= 0x80 ? class_of(c) : joins ? unicode::kLetter : unicode::kSeparator;
    if (!word_.empty() && (kind == unicode::kSeparator || kind == unicode::kSymbol)) break;
    at_ = end;
    if (kind == unicode::kSeparator || kind == unicode::kIgnored) continue;
    is_ascii &= c < 0x80;
    for (size_t i = first; i < end; i++) word_.push_back(ascii_lower(text_[i]));
    if (kind == unicode::kSymbol) break;
  }
  if (!is_ascii) word_ = normal_form(word_);
  return !word_.empty();
}

StopWords::StopWords()
    : StopWords({"a",   "an",    "and",  "are",   "as",    "at",   "be",   "but", "by",  "for",  "if",
                 "in",  "into",  "is",   "it",    "no",    "not",  "of",   "on",  "or",  "such", "that",
                 "the", "their", "then", "there", "these", "they", "this", "to",  "was", "will", "with"}) {
  is_default_ = true;
}

StopWords::StopWords(std::vector<std::string> words) : words_(std::move(words)) {
  std::ranges::sort(words_);
  for (const std::string& word : words_) longest_ = std::max(longest_, word.size());
}

size_t StopWords::find(Slice word) const {
  if (word.size > longest_) return kNone;
  const auto it = std::lower_bound(words_.begin(), words_.end(), word.view());
  return it != words_.end() && *it == word.view() ? static_cast<size_t>(it - words_.begin()) : kNone;
}

}  // namespace kvasir::search
