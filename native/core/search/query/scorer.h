// The formulas that turn the words of a document into its score. docs/reference/search.md lists them.
#pragma once

#include "search/index/overlay.h"

namespace kvasir::search {

class Scorer {
 public:
  enum class Kind : uint8_t {
    kBm25Std,
    kBm25StdNorm,
    kBm25StdTanh,
    kBm25,
    kTfidf,
    kTfidfDocnorm,
    kDismax,
    kDocscore,
    kHamming
  };

  // Throws Error.
  static Kind parse(Slice name);

  // With an overlay, `index` is its own or the pinned one, and the statistics are those of both.
  Scorer(Kind kind, const Index& index, const Overlay* overlay);

  [[nodiscard]] size_t documents_with(const Term& word) const;
  [[nodiscard]] size_t documents_with_inflections(Slice stem) const;

  // The inverse document frequency of a term that this many documents have.
  [[nodiscard]] double rarity(size_t containing) const;
  // `frequency` is the sum of the field weights of the term's occurrences.
  [[nodiscard]] double term(double rarity, double frequency, const Document& document) const;
  // Combines the scores of two alternatives.
  [[nodiscard]] double either(double a, double b) const {
    return kind_ == Kind::kDismax ? std::max(a, b) : a + b;
  }
  // Whether the score is divided by Matcher::spread().
  [[nodiscard]] bool prefers_near_words() const {
    return kind_ == Kind::kBm25 || kind_ == Kind::kTfidf || kind_ == Kind::kTfidfDocnorm;
  }
  [[nodiscard]] bool uses_document_weight() const {
    return kind_ != Kind::kDismax && kind_ != Kind::kHamming;
  }
  // The document's score, from that of its words.
  [[nodiscard]] double total(double words, const Document& document, Work& work) const;

 private:
  [[nodiscard]] double highest_frequency(const Document& document, Work& work) const;

  const Kind kind_;
  const Index& index_;
  const Overlay* const overlay_;
  const double documents_, average_length_;
};

}  // namespace kvasir::search
