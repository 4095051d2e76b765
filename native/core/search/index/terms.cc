#include "search/index/terms.h"

#include <algorithm>
#include <numeric>

#include "search/index/stemmer.h"
#include "search/index/text.h"

namespace kvasir::search {

namespace {

void destroy_term(Term* term) {
  term->~Term();
  mem_free(term);
}

// Only the last star is ever retried, so this takes at most |pattern| x |text| steps.
bool matches_wildcard(Slice pattern, Slice text) {
  size_t p = 0, t = 0, after_star = 0, retry = 0;
  while (t < text.size) {
    const bool escaped = p + 1 < pattern.size && pattern[p] == '\\';
    if (p < pattern.size && pattern[p] == '*') {
      after_star = ++p;
      retry = t;
    } else if (p < pattern.size && pattern[p] == '?') {
      p++;
      next_character(text, &t);
    } else if (p < pattern.size && pattern[escaped ? p + 1 : p] == text[t]) {
      p += escaped ? 2 : 1;
      t++;
    } else if (after_star == 0) {
      return false;
    } else {
      next_character(text, &retry);
      p = after_star;
      t = retry;
    }
  }
  return pattern.view().find_first_not_of('*', p) == std::string_view::npos;
}

// What every term of the pattern starts with.
std::string_view fixed_start(const Pattern& pattern) {
  const std::string_view text = pattern.text;
  if (pattern.kind == Pattern::Kind::kPrefix) return text;
  return pattern.kind == Pattern::Kind::kWildcard ? text.substr(0, text.find_first_of("*?\\")) : "";
}

// Levenshtein distances between one word and others, in characters.
class EditDistance {
 public:
  EditDistance(Slice word, unsigned most) : most_(most) {
    for (size_t at = 0; at < word.size;) word_.push_back(next_character(word, &at));
    row_.resize(word_.size() + 1);
  }

  // If no word that starts like `other` is near enough, *hopeless is the length of that start; otherwise 0.
  bool is_near(Slice other, size_t* hopeless) {
    *hopeless = 0;
    std::iota(row_.begin(), row_.end(), 0U);
    for (size_t at = 0; at < other.size;) {
      const char32_t c = next_character(other, &at);
      unsigned diagonal = row_[0]++, least = row_[0];
      for (size_t i = 1; i < row_.size(); i++) {
        const unsigned substituted = diagonal + (word_[i - 1] == c ? 0 : 1);
        diagonal = row_[i];
        row_[i] = std::min({substituted, row_[i] + 1, row_[i - 1] + 1});
        least = std::min(least, row_[i]);
      }
      if (least <= most_) continue;
      // In another word, an invalid byte may be the start of a valid character.
      if (c <= 0x10ffff) *hopeless = at;
      return false;
    }
    return row_.back() <= most_;
  }

 private:
  const unsigned most_;
  std::vector<char32_t> word_;
  std::vector<unsigned> row_;
};

}  // namespace

Terms::~Terms() { by_hash_.clear(destroy_term); }

size_t Terms::dictionary_bytes() const {
  return term_bytes_ + by_id_.bytes() + by_hash_.mem_bytes() + by_text_.bytes() + by_stem_.bytes();
}

void Terms::expand(const Pattern& pattern, Work& work, TermList* out) const {
  using enum Pattern::Kind;
  work.spend(Work::kLookupSteps);
  if (pattern.kind == kFuzzy) return expand_fuzzy(pattern, work, out);
  if (pattern.kind == kExact) {
    if (const Term* term = find(pattern.text)) out->push_back(term);
    return;
  }
  const std::string_view start = fixed_start(pattern);
  for (auto at = by_text_.at_or_after(start); at && at.key()->text().view().starts_with(start); at.next()) {
    const std::string_view text = at.key()->text().view();
    work.spend(Work::kLookupSteps + text.size() / Work::kBytesPerStep * (1 + pattern.text.size()));
    const bool matches = pattern.kind == kSuffix     ? text.ends_with(pattern.text)
                         : pattern.kind == kInfix    ? text.find(pattern.text) != std::string_view::npos
                         : pattern.kind == kWildcard ? matches_wildcard(pattern.text, text)
                                                     : true;
    if (matches) out->push_back(at.key());
  }
}

void Terms::expand_fuzzy(const Pattern& pattern, Work& work, TermList* out) const {
  EditDistance distance(pattern.text, pattern.distance);
  for (auto at = by_text_.first(); at;) {
    work.spend(4 * Work::kLookupSteps + pattern.text.size() * pattern.text.size() / 8);
    size_t hopeless = 0;
    if (distance.is_near(at.key()->text(), &hopeless)) out->push_back(at.key());
    if (hopeless == 0) {
      at.next();
      continue;
    }
    // Skips the terms with that start. It ends with a valid character, so its last byte is below 0xff.
    std::string beyond(at.key()->text().data, hopeless);
    beyond.back() = static_cast<char>(static_cast<uint8_t>(beyond.back()) + 1);
    at = by_text_.at_or_after(beyond);
  }
}

void Terms::inflections_of(Slice stem, TermList* out) const {
  for (auto at = by_stem_.at_or_after({stem.view(), 0}); at && at.key()->stem() == stem; at.next())
    out->push_back(at.key());
}

Id Terms::intern(Slice text) {
  if (const Term* known = find(text)) return known->id;
  const bool stemmed =
      kind_ == Kind::kWords && text.size >= kShortestStemmedWord && text.size <= kLongestStemmedWord;
  std::string stem = stemmed ? stem_of(text) : "";
  if (Slice(stem) == text) stem.clear();
  Term* const term = new (mem_alloc(sizeof(Term) + text.size + stem.size())) Term;
  term->text_size = static_cast<uint32_t>(text.size);
  term->stem_size = static_cast<uint32_t>(stem.size());
  std::ranges::copy(stem, std::copy_n(text.data, text.size, reinterpret_cast<char*>(term + 1)));
  term->id = by_id_.add(term);
  term_bytes_ += mem_usable(term);
  list(term);
  return term->id;
}

void Terms::list(Term* term) {
  by_hash_.insert_new(term, hash_bytes(term->text()));
  by_text_.insert(term, {});
  if (term->stem_size > 0) by_stem_.insert(term, {});
}

void Terms::unlist(const Term* term) {
  by_hash_.erase(term->text(), hash_bytes(term->text()));
  by_text_.erase(term->text());
  if (term->stem_size > 0) by_stem_.erase(ByStem::probe(term));
}

void Terms::update(Id document, std::span<const Id> before, std::span<const Id> after) {
  size_t b = 0, a = 0;
  while (b < before.size() || a < after.size()) {
    const Id old_id = b < before.size() ? before[b] : kNoId, new_id = a < after.size() ? after[a] : kNoId;
    if (old_id <= new_id) b++;
    if (new_id <= old_id) a++;
    if (old_id == new_id) continue;
    Term* const term = by_id_[std::min(old_id, new_id)];
    posting_bytes_ -= term->documents.bytes();
    if (new_id < old_id) {
      term->documents.add(document);
      postings_++;
    } else {
      term->documents.remove(document);
      postings_--;
    }
    posting_bytes_ += term->documents.bytes();
    if (term->documents.size() > 0) continue;
    unlist(term);
    by_id_.remove(term->id);
    term_bytes_ -= mem_usable(term);
    destroy_term(term);
  }
}

void Terms::defrag(Id id, Id document, Relocator& relocator) {
  Term*& term = by_id_[id];
  term->documents.defrag(document, relocator);
  if (!relocator.should_move(term)) return;
  unlist(term);
  term = relocator.move(term);
  list(term);
  by_text_.defrag_leaf(term->text(), relocator);
}

}  // namespace kvasir::search
