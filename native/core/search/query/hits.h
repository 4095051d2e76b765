// The documents that a query finds, with their scores and distances.
#pragma once

#include <optional>

#include "search/query/key_view.h"
#include "search/query/matcher.h"
#include "search/query/scope.h"

namespace kvasir::search {

class Hits {
 public:
  static constexpr size_t kAll = SIZE_MAX;

  // The caller needs at most the first `wanted` ids. Without a scope, all documents count. All arguments must
  // outlive this object.
  Hits(const Query& query, const KeyView& view, Work& work, size_t wanted, const Scope* scope);

  [[nodiscard]] size_t total() const { return total_; }
  // With KNN nearest first, otherwise ascending.
  [[nodiscard]] const Ids& ids() const { return ids_; }
  // Whether scores can differ.
  [[nodiscard]] bool has_scores() const {
    return main_.matcher->has_words() || query_.scorer == Scorer::Kind::kDocscore ||
           (!main_.index.schema().score_field.empty() && main_.scorer.uses_document_weight());
  }
  // `position` is one in ids(). Reads the index, unless keep_scores() has been called.
  [[nodiscard]] double score(size_t position) const;
  void keep_scores();
  // The words of the index that the query looks for.
  [[nodiscard]] WordSet words() const;
  // `search` belongs to the query. Empty if that search did not find the document.
  [[nodiscard]] std::optional<float> distance(const VectorSearch& search, Id id) const;

 private:
  // The query, bound to one index.
  struct Layer {
    Layer(const Query& query, const Index& of, const Overlay* overlay, Work& work);

    const Index& index;
    const Scorer scorer;
    std::vector<Neighbors> ranges;
    std::unique_ptr<Matcher> matcher;
  };

  [[nodiscard]] const Layer& layer_of(Id id) const {
    return changed_ && overlay_->replaces(id) ? *changed_ : main_;
  }
  [[nodiscard]] Ids collect(const Layer& layer) const;
  [[nodiscard]] Ids first_documents(const Layer& layer, size_t wanted) const;
  [[nodiscard]] std::vector<vec::Neighbor> nearest_in(const Layer& layer, const VectorSearch& search) const;
  template <class F>
  auto from_all_layers(const F& find) const;

  const Query& query_;
  Work& work_;
  const Scope* const scope_;
  const Overlay* const overlay_;
  const Layer main_;
  std::unique_ptr<const Layer> changed_;  // of the overlay
  Neighbors nearest_;
  Ids ids_;
  Vector<double> scores_;
  size_t total_ = 0;
};

}  // namespace kvasir::search
