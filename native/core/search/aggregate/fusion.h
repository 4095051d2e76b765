// FT.HYBRID: fuses the best results of a text query and of a vector query, and aggregates them.
#pragma once

#include "search/aggregate/aggregation.h"

namespace kvasir::search {

struct Fusion {
  enum class Method : uint8_t { kReciprocalRank, kLinear };
  struct Side {
    Query query;
    double weight = 0;        // kLinear
    size_t score_column = 0;  // 0: none
  };

  Side text, vector;  // the query of `vector` is a KNN
  vec::Metric metric = vec::Metric::kL2;
  double radius = std::numeric_limits<double>::infinity();
  Method method = Method::kReciprocalRank;
  double constant = 60;  // kReciprocalRank
  size_t window = 20;    // the results of each side that count
  size_t key_column = 0;
  std::vector<size_t> score_columns;
  Aggregation aggregation;
};

// For each side a count, and then each result: its score or distance, its id, its key and its loaded values.
void write_fusion_part(const Fusion& fusion, const KeyView& view, const Scope* scope, Work& work,
                       PartWriter& out);
// Ranks count over all parts.
std::shared_ptr<Table> fuse(const Fusion& fusion, Parts parts, Work& work);

}  // namespace kvasir::search
