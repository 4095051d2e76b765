#include "search/query/text_matcher.h"

#include <cmath>

#include "search/index/stemmer.h"

namespace kvasir::search {

namespace {

constexpr size_t kWordsPerStep = 8;

// Any of some terms, in any of some fields.
class TermMatcher : public Matcher {
 public:
  TermMatcher(const Index& index, Work& work, std::vector<size_t> fields)
      : Matcher(index, work), fields_(std::move(fields)) {}

  size_t estimate(size_t /*limit*/) override { return postings_; }

  Ids collect() override {
    Ids ids;
    Work::require_room(postings_ * sizeof(Id));
    // A query that is too long for its budget should find that out before it allocates.
    work_.spend(postings_ / 2);
    ids.reserve(postings_);
    for (const Term* term : terms_) {
      term->documents.for_each([&](Id id) {
        work_.spend();
        ids.push_back(id);
      });
    }
    if (terms_.size() > 1) normalize(&ids);
    if (!postings_suffice_) std::erase_if(ids, [&](Id id) { return !matches(id); });
    return ids;
  }

  bool matches(Id id) override {
    work_.spend(Work::kLookupSteps);
    const Document& document = index_.document(id);
    if (postings_suffice_ && terms_.size() == 1 && document.length > kLongDocument)
      return terms_.front()->documents.contains(id);
    for (const size_t field : fields_) {
      const std::span<const Id> words = document.words(field);
      work_.spend(1 + words.size() / kWordsPerStep);
      if (std::ranges::any_of(words, [&](Id word) { return seeks_in_own_field(field, word); })) return true;
    }
    return false;
  }

 protected:
  // `postings_suffice`: a document that has one of the terms in any field matches.
  void set_terms(TermList terms, bool postings_suffice) {
    if (fields_.empty()) terms.clear();
    sort_in_steps(terms, work_, [](const Term* a, const Term* b) { return a->id < b->id; });
    terms.erase(std::unique(terms.begin(), terms.end()), terms.end());
    terms_ = std::move(terms);
    postings_suffice_ = postings_suffice;
    for (const Term* term : terms_) {
      work_.spend();
      ids_.push_back(term->id);
      postings_ += term->documents.size();
    }
  }
  // The position of the term in terms_, or terms_.size().
  [[nodiscard]] size_t position_of(Id word) const {
    if (ids_.empty() || word < ids_.front() || word > ids_.back()) return ids_.size();
    const auto it = std::ranges::lower_bound(ids_, word);
    return *it == word ? static_cast<size_t>(it - ids_.begin()) : ids_.size();
  }
  [[nodiscard]] bool seeks_in_own_field(size_t field, Id word) const {
    return position_of(word) < ids_.size() &&
           (only_unstemmed_ == kAnyTerm || index_.schema().fields[field].stemmed || word == only_unstemmed_);
  }

  static constexpr Id kAnyTerm = kValueEnd;
  const std::vector<size_t> fields_;
  TermList terms_;  // by id
  // Unless it is kAnyTerm, the only term that counts in a NOSTEM field.
  Id only_unstemmed_ = kAnyTerm;

 private:
  // A lookup in the term's documents is then faster than a pass over the document's words.
  static constexpr size_t kLongDocument = 64;

  Vector<Id> ids_;
  size_t postings_ = 0;
  bool postings_suffice_ = false;
};

class TagMatcher final : public TermMatcher {
 public:
  TagMatcher(const Clause& clause, const Index& index, Work& work) : TermMatcher(index, work, clause.fields) {
    TermList terms;
    for (const Pattern& pattern : clause.patterns) {
      index.field(fields_.front()).tags.expand(pattern, work, &terms);
      Work::require_room(terms.size() * sizeof(void*));
    }
    set_terms(std::move(terms), true);
  }
};

// Each term of a pattern is scored by itself. A stemmed word is scored as written, and once more for all its
// inflections together, so the form that was asked for ranks first.
class WordMatcher final : public TermMatcher {
 public:
  WordMatcher(const Pattern& pattern, bool stemmed, const std::vector<size_t>& fields, const Index& index,
              Work& work)
      : TermMatcher(index, work, fields) {
    const std::vector<Field>& all = index.schema().fields;
    const auto is_text = [](const Field& field) { return field.type == FieldType::kText && field.indexed; };
    const auto stemmed_fields =
        std::ranges::count_if(fields, [&](size_t field) { return all[field].stemmed; });
    work.spend(all.size() / kWordsPerStep + pattern.text.size());
    bool postings_suffice = std::ranges::count_if(all, is_text) == std::ssize(fields);
    TermList terms;
    index.words().expand(pattern, work, &terms);
    if (stemmed && stemmed_fields > 0) {
      written_ = terms.empty() ? kFirstStopWord : terms.front()->id;
      const std::string stem = stem_of(pattern.text);
      index.words().inflections_of(stem, &terms);
      if (const Term* root = index.words().find(stem)) terms.push_back(root);
      if (stemmed_fields < std::ssize(fields)) {
        only_unstemmed_ = written_;
        postings_suffice = false;
      }
      stem_ = stem;
    }
    set_terms(std::move(terms), postings_suffice);
  }

  [[nodiscard]] bool has_words() const override { return true; }
  [[nodiscard]] bool seeks(size_t field, Id word) const override {
    return seeks_in_own_field(field, word) && std::ranges::find(fields_, field) != fields_.end();
  }

  double score(Id id, const Scorer& scorer) override {
    const Document& document = index_.document(id);
    found_.clear();
    for (const size_t field : fields_) {
      const std::span<const Id> words = document.words(field);
      work_.spend(Work::kLookupSteps + words.size() / kWordsPerStep);
      for (const Id word : words) {
        if (seeks_in_own_field(field, word))
          found_.emplace_back(position_of(word), index_.schema().fields[field].weight);
      }
    }
    work_.spend(found_.size());
    std::ranges::sort(found_);
    double sum = 0, frequency = 0, inflections = 0;
    for (size_t i = 0; i < found_.size(); i++) {
      const auto [position, weight] = found_[i];
      frequency += weight;
      if (i + 1 < found_.size() && found_[i + 1].first == position) continue;
      const Term& term = *terms_[position];
      const bool inflected = !stem_.empty() && term.stem() == stem_;
      if (inflected) inflections += frequency;
      if (!inflected || term.id == written_)
        sum = scorer.either(sum, scorer.term(rarity_of(position, scorer), frequency, document));
      frequency = 0;
    }
    if (inflections == 0) return sum;
    return scorer.either(sum, scorer.term(rarity_of(terms_.size(), scorer), inflections, document));
  }

  void list_words(WordSet* out) const override {
    for (const Term* term : terms_) {
      work_.spend(4 * Work::kLookupSteps);
      out->emplace(term->text().view());
    }
  }

 private:
  // The position after the last term stands for all inflections.
  double rarity_of(size_t position, const Scorer& scorer) {
    rarities_.resize(terms_.size() + 1);
    if (rarities_[position] == 0)
      rarities_[position] =
          scorer.rarity(position < terms_.size() ? scorer.documents_with(*terms_[position])
                                                 : scorer.documents_with_inflections(stem_));
    return rarities_[position];
  }

  std::string stem_;  // empty: the word is not stemmed
  Id written_ = kNoId;
  Vector<double> rarities_;                  // 0: not computed yet
  Vector<std::pair<size_t, double>> found_;  // positions in terms_, with the weight of the field
};

// A stop word of the phrase must be in the text. Other stop words of the text are passed over.
class PhraseMatcher final : public Matcher {
 public:
  PhraseMatcher(const Clause& clause, const Index& index, Work& work)
      : Matcher(index, work), fields_(clause.fields) {
    for (const Pattern& pattern : clause.patterns) {
      if (const size_t stop = index.schema().stop_words.find(pattern.text); stop != StopWords::kNone) {
        sequence_.push_back(kFirstStopWord + static_cast<Id>(stop));
        continue;
      }
      const Term* term = index.words().find(pattern.text);
      sequence_.push_back(term != nullptr ? term->id : kNoId);
      words_.push_back(std::make_unique<WordMatcher>(pattern, false, fields_, index, work));
      if (rarest_ == nullptr || words_.back()->estimate(0) < rarest_->estimate(0))
        rarest_ = words_.back().get();
    }
  }

  size_t estimate(size_t limit) override { return rarest_ == nullptr ? 0 : rarest_->estimate(limit); }
  Ids collect() override {
    Ids ids = rarest_ == nullptr ? Ids() : rarest_->collect();
    std::erase_if(ids, [&](Id id) { return !matches(id); });
    return ids;
  }
  bool matches(Id id) override {
    if (estimate(0) == 0) return false;
    for (const size_t field : fields_) {
      const std::span<const Id> words = index_.document(id).words(field);
      work_.spend(Work::kLookupSteps + words.size() / kWordsPerStep);
      for (size_t at = 0; at < words.size(); at++) {
        if (words[at] == sequence_.front() && starts_with_phrase(words.subspan(at))) return true;
      }
    }
    return false;
  }
  double score(Id id, const Scorer& scorer) override {
    double sum = 0;
    for (const auto& word : words_) sum += word->score(id, scorer);
    return sum;
  }
  [[nodiscard]] bool has_words() const override { return true; }
  [[nodiscard]] bool seeks(size_t field, Id word) const override {
    work_.spend(words_.size());
    return std::ranges::any_of(words_, [&](const auto& one) { return one->seeks(field, word); });
  }
  void list_words(WordSet* out) const override {
    for (const auto& word : words_) word->list_words(out);
  }
  double spread(Id /*id*/) override {
    return std::floor(std::sqrt(std::max(static_cast<double>(words_.size()) - 1, 1.0)));
  }

 private:
  [[nodiscard]] bool starts_with_phrase(std::span<const Id> words) const {
    size_t matched = 0;
    for (const Id word : words) {
      work_.spend();
      if (word != sequence_[matched] && !is_stop_word(word)) return false;
      if (word == sequence_[matched]) matched++;
      if (matched == sequence_.size()) return true;
    }
    return false;
  }

  const std::vector<size_t>& fields_;
  Vector<Id> sequence_;
  std::vector<std::unique_ptr<Matcher>> words_;
  Matcher* rarest_ = nullptr;
};

}  // namespace

std::unique_ptr<Matcher> make_term_matcher(const Clause& clause, const Index& index, Work& work) {
  if (clause.kind == Clause::Kind::kTags) return std::make_unique<TagMatcher>(clause, index, work);
  if (clause.kind == Clause::Kind::kPhrase) return std::make_unique<PhraseMatcher>(clause, index, work);
  return std::make_unique<WordMatcher>(clause.patterns.front(), clause.stemmed, clause.fields, index, work);
}

}  // namespace kvasir::search
