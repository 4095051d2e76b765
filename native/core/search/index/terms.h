// A dictionary of words or tags, each with the documents that contain it. A term is deleted with its last
// document, and its id is reused.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "base/hashing/hash.h"
#include "dict/dict.h"
#include "search/index/trees.h"
#include "search/work.h"

namespace kvasir::search {

// Selects terms of a dictionary.
struct Pattern {
  enum class Kind : uint8_t { kExact, kPrefix, kSuffix, kInfix, kWildcard, kFuzzy };

  Kind kind = Kind::kExact;
  std::string text;       // kWildcard: with ?, * and backslashes that escape them
  unsigned distance = 0;  // kFuzzy: the most insertions, deletions and substitutions
};

// The bytes of the term and of its stem follow it.
struct Term {
  IdSet documents;
  Id id = kNoId;
  uint32_t text_size = 0;
  uint32_t stem_size = 0;  // 0: the term is its own stem

  [[nodiscard]] Slice text() const { return {reinterpret_cast<const char*>(this + 1), text_size}; }
  [[nodiscard]] Slice stem() const { return {text().end(), stem_size}; }
};

using TermList = Vector<const Term*>;

class Terms {
 public:
  enum class Kind : uint8_t { kTags, kWords };

  explicit Terms(Kind kind) : kind_(kind) {}
  ~Terms();
  Terms(const Terms&) = delete;
  Terms& operator=(const Terms&) = delete;

  [[nodiscard]] size_t size() const { return by_id_.size(); }
  // The number of pairs of a term and a document.
  [[nodiscard]] size_t postings() const { return postings_; }
  [[nodiscard]] size_t posting_bytes() const { return posting_bytes_; }
  [[nodiscard]] size_t dictionary_bytes() const;

  [[nodiscard]] const Term& at(Id id) const { return *by_id_[id]; }
  [[nodiscard]] const Term* find(Slice text) const { return by_hash_.find(text, hash_bytes(text)); }
  // Both append to `out`. The terms of a pattern come in the order of their bytes.
  void expand(const Pattern& pattern, Work& work, TermList* out) const;
  // The words with this stem, other than the stem itself.
  void inflections_of(Slice stem, TermList* out) const;

  // Returns the term's id. A new term must be given a document by update() before any other call.
  Id intern(Slice text);
  // Moves a document from one set of terms to another. Both are sorted and distinct.
  void update(Id document, std::span<const Id> before, std::span<const Id> after);

  // Relocates the term, and the part of its set of documents that has `document`.
  void defrag(Id id, Id document, Relocator& relocator);

 private:
  struct ByHash {
    using Elem = Term*;
    static Slice key(const Term* term) { return term->text(); }
    static uint64_t hash(Slice text) { return hash_bytes(text); }
  };
  struct ByText {
    using Key = const Term*;
    using Value = Nothing;
    using Probe = Slice;
    static Slice probe(Key term) { return term->text(); }
    static bool below(Key term, Slice text) { return compare(term->text(), text) < 0; }
    static bool not_above(Key term, Slice text) { return compare(term->text(), text) <= 0; }
  };
  struct ByStem {
    using Key = const Term*;
    using Value = Nothing;
    using Probe = std::pair<std::string_view, Id>;
    static Probe probe(Key term) { return {term->stem().view(), term->id}; }
    static bool below(Key term, const Probe& other) { return probe(term) < other; }
    static bool not_above(Key term, const Probe& other) { return probe(term) <= other; }
  };

  void expand_fuzzy(const Pattern& pattern, Work& work, TermList* out) const;
  void list(Term* term);
  void unlist(const Term* term);

  const Kind kind_;
  IdTable<Term> by_id_;
  Dict<ByHash> by_hash_;
  BTree<ByText> by_text_;
  BTree<ByStem> by_stem_;
  size_t postings_ = 0, posting_bytes_ = 0, term_bytes_ = 0;
};

}  // namespace kvasir::search
