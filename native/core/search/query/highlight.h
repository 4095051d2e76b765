// HIGHLIGHT and SUMMARIZE: marks the words that a query has found in a text, and cuts the text down to them.
#pragma once

#include "search/query/matcher.h"
#include "search/query/value.h"

namespace kvasir::search {

class Highlighter {
 public:
  // Consumes a HIGHLIGHT or SUMMARIZE with its options. False: the next argument is neither.
  bool accept(Arguments& args, const Schema& schema);
  [[nodiscard]] bool is_used() const { return tags_ || summary_; }

  // The value of a field of the schema, as it is returned.
  Value apply(size_t field, const Value& value, const WordSet& sought, Arena& arena, Work& work) const;

  struct Tags {
    std::vector<size_t> fields;
    std::string open = "<b>", close = "</b>";
  };
  struct Summary {
    std::vector<size_t> fields;
    size_t fragments = 3;
    size_t words = 20;  // of one fragment
    std::string separator = "... ";
  };

 private:
  std::optional<Tags> tags_;
  std::optional<Summary> summary_;
};

}  // namespace kvasir::search
