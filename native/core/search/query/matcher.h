// A clause of a query, bound to an index.
//
// A matcher can list its documents, and can test one document. A conjunction lists those of its smallest part
// and tests them against the others, so its cost follows that part and not the size of the index.
#pragma once

#include <algorithm>
#include <memory>
#include <set>

#include "search/index/index.h"
#include "search/query/query.h"
#include "search/work.h"

namespace kvasir::search {

using Ids = Vector<Id>;
using WordSet = std::set<String, std::less<>, Allocator<String>>;

// Like std::sort(), with yield points.
template <class Range, class Less>
void sort_in_steps(Range& items, Work& work, const Less& less) {
  std::sort(items.begin(), items.end(), [&](const auto& a, const auto& b) {
    work.spend();
    return less(a, b);
  });
}

class Matcher : public Counted {
 public:
  Matcher(const Index& index, Work& work) : index_(index), work_(work) {}
  virtual ~Matcher() = default;

  // About how many documents collect() would visit. Counting may stop at `limit`.
  virtual size_t estimate(size_t limit) { return index_.documents().size(); }
  // The matching documents, in ascending order. By default every document is tested.
  virtual Ids collect();
  virtual bool matches(Id document) = 0;
  // The score of the clause's words. Precondition: matches(). The scorer is always the same.
  virtual double score(Id document, const Scorer& scorer) { return 0; }
  // How far apart the words of the clause's parts are; at least 1.
  virtual double spread(Id document) { return 1; }
  // Adds the words that the clause looks for.
  virtual void list_words(WordSet* out) const {}

  // Whether the clause has words, which have scores and positions.
  [[nodiscard]] virtual bool has_words() const { return false; }
  // Whether the clause looks for this term in this field.
  [[nodiscard]] virtual bool seeks(size_t field, Id word) const { return false; }

 protected:
  // Sorts the ids and removes duplicates.
  void normalize(Ids* ids) const;

  const Index& index_;
  Work& work_;
};

// The documents that a vector search has found, in ascending order of id.
using Neighbors = Vector<vec::Neighbor>;

// `vector_ranges` has the results of Query::vector_ranges. All arguments must outlive the matcher.
std::unique_ptr<Matcher> make_matcher(const Clause& clause, const Index& index,
                                      const std::vector<Neighbors>& vector_ranges, Work& work);

}  // namespace kvasir::search
