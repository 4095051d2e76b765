// Reads the values of a query's documents from their keys, as they were when the query began.
#pragma once

#include <memory>

#include "search/query/key_snapshot.h"
#include "search/query/value.h"

namespace kvasir::search {

class KeyView {
 public:
  KeyView(Keyspace* keyspace, LiveIndex& live)
      : snapshot_(std::make_shared<KeySnapshot>(keyspace, &live)),
        index_(live.index()),
        clock_{.hidden_before = keyspace->now_ms} {}

  [[nodiscard]] const std::shared_ptr<KeySnapshot>& snapshot() const { return snapshot_; }
  [[nodiscard]] const Schema& schema() const { return index_.schema(); }
  // Must not be used after release_index().
  [[nodiscard]] const Index& index() const { return index_; }
  // What has changed since index() was pinned, or nullptr.
  [[nodiscard]] const Overlay* overlay() const { return snapshot_->overlay(); }
  // Lets the index change again. Only these documents can be read from now on.
  void release_index(std::span<const Id> ids, Work& work) const { snapshot_->narrow_to(ids, work); }

  // Each of these copies what it returns to `arena`, and gives a missing value if the key lacks it.
  Slice key(Id id, Arena& arena) const;
  // A field of a hash. For JSON the first match: a string without quotes, and anything else as JSON text.
  Value read(Id id, const Location& location, Arena& arena, Work& work) const;
  // All matches of a path, as the text of a JSON array.
  Value read_matches(Id id, const Location& location, Arena& arena, Work& work) const;
  // Like read(), but a NUMERIC field is a number.
  Value read_field(Id id, size_t field, Arena& arena, Work& work) const;
  // Like read_field(), but a SORTABLE field without UNF is in lower case.
  Value read_sort_key(Id id, size_t field, Arena& arena, Work& work) const;
  // A list of names, each followed by its value. A JSON document is one value named `$`, which
  // is in an array if `as_matches`.
  Value read_all(Id id, bool as_matches, Arena& arena, Work& work) const;

 private:
  [[nodiscard]] Value first_number(Id id, size_t field) const;

  const std::shared_ptr<KeySnapshot> snapshot_;
  const Index& index_;
  const FieldClock clock_;
};

}  // namespace kvasir::search
