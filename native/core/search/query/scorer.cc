#include "search/query/scorer.h"

#include <cmath>

#include "base/math/portable_math.h"
#include "search/query/matcher.h"

namespace kvasir::search {

Scorer::Kind Scorer::parse(Slice name) {
  constexpr std::pair<const char*, Kind> kNames[] = {{"BM25STD", Kind::kBm25Std},
                                                     {"BM25STD.NORM", Kind::kBm25StdNorm},
                                                     {"BM25STD.TANH", Kind::kBm25StdTanh},
                                                     {"BM25", Kind::kBm25},
                                                     {"TFIDF", Kind::kTfidf},
                                                     {"TFIDF.DOCNORM", Kind::kTfidfDocnorm},
                                                     {"DISMAX", Kind::kDismax},
                                                     {"DOCSCORE", Kind::kDocscore},
                                                     {"HAMMING", Kind::kHamming}};
  for (const auto& [known, kind] : kNames) {
    if (equals_nocase(name, known)) return kind;
  }
  fail("No such scorer " + excerpt(name));
}

Scorer::Scorer(Kind kind, const Index& index, const Overlay* overlay)
    : kind_(kind),
      index_(index),
      overlay_(overlay),
      documents_(static_cast<double>(overlay != nullptr ? overlay->documents() : index.documents().size())),
      average_length_(
          static_cast<double>(overlay != nullptr ? overlay->total_length() : index.total_length()) /
          std::max(documents_, 1.0)) {}

size_t Scorer::documents_with(const Term& word) const {
  return overlay_ != nullptr ? overlay_->documents_with(word.text()) : word.documents.size();
}

size_t Scorer::documents_with_inflections(Slice stem) const {
  TermList words;
  overlay_ != nullptr ? overlay_->inflections_of(stem, &words) : index_.words().inflections_of(stem, &words);
  size_t sum = 0;
  for (const Term* word : words) sum += documents_with(*word);
  return sum;
}

double Scorer::rarity(size_t containing) const {
  const double n = std::min(static_cast<double>(containing), documents_);
  // Redis rounds this logarithm down, and counts one document too many.
  if (prefers_near_words()) return std::logb(1 + (documents_ + 1) / std::max(n, 1.0));
  return portable_log(1 + (documents_ - n + 0.5) / (n + 0.5));
}

double Scorer::term(double rarity, double frequency, const Document& document) const {
  constexpr double kK1 = 1.2, kB = 0.75;
  if (frequency == 0) return 0;
  if (!index_.schema().counts_frequencies) frequency = 1;
  if (kind_ == Kind::kDismax) return frequency;
  if (kind_ == Kind::kTfidf || kind_ == Kind::kTfidfDocnorm) return frequency * rarity;
  // This older formula ignores the document's length, and has k1 in single precision.
  if (kind_ == Kind::kBm25)
    return rarity * frequency / (frequency + static_cast<float>(kK1) * (0.5 + 0.5 * average_length_));
  return rarity *
         (frequency * (kK1 + 1) / (frequency + kK1 * (1 - kB + kB * document.length / average_length_)));
}

double Scorer::total(double words, const Document& document, Work& work) const {
  constexpr double kTanhFactor = 4;
  const double weighted = words * document.score;
  switch (kind_) {
    case Kind::kBm25Std:
    case Kind::kBm25StdNorm:
    case Kind::kBm25:
      break;
    case Kind::kBm25StdTanh:
      return 1 - 2 / (portable_exp(2 * weighted / kTanhFactor) + 1);
    case Kind::kTfidf:
      return weighted == 0 ? 0 : weighted / highest_frequency(document, work);
    case Kind::kTfidfDocnorm:
      return weighted == 0 ? 0 : weighted / document.length;
    case Kind::kDismax:
      return words;
    case Kind::kDocscore:
      return document.score;
    case Kind::kHamming:
      // It compares payloads, which no document has.
      return 0;
  }
  return weighted;
}

// The inflections of a stem count together.
double Scorer::highest_frequency(const Document& document, Work& work) const {
  using Form = std::pair<bool, std::string_view>;  // whether it is a stem, and its text
  Vector<std::pair<Form, double>> forms;
  const std::vector<Field>& fields = index_.schema().fields;
  for (size_t i = 0; i < fields.size(); i++) {
    if (fields[i].type != FieldType::kText) continue;
    for (const Id word : document.words(i)) {
      if (word >= kIdLimit) continue;
      work.spend(Work::kLookupSteps);
      const Term& found = index_.words().at(word);
      forms.emplace_back(Form(false, found.text().view()), fields[i].weight);
      if (fields[i].stemmed && found.stem_size > 0)
        forms.emplace_back(Form(true, found.stem().view()), fields[i].weight);
    }
  }
  sort_in_steps(forms, work, std::less<>());
  double highest = 0, frequency = 0;
  for (size_t i = 0; i < forms.size(); i++) {
    frequency = (i > 0 && forms[i - 1].first == forms[i].first ? frequency : 0) + forms[i].second;
    highest = std::max(highest, frequency);
  }
  return highest;
}

}  // namespace kvasir::search
