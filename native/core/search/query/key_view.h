// The keys of an index as they were when a query began.
//
// While a query runs in slices its index is pinned, but clients go on writing. The keyspace shows the view
// each key just before it changes, and the view keeps a copy if the key is in the index. A hash with many
// fields is copied by the query itself, in slices, while its writer waits.
#pragma once

#include <string>
#include <vector>

#include "keyspace/keyspace.h"
#include "search/index/live_index.h"
#include "search/query/value.h"

namespace kvasir::search {

class KeyView final : public KeyReader {
 public:
  KeyView(Keyspace* keyspace, const LiveIndex& live)
      : keyspace_(*keyspace),
        db_(keyspace->db(live.db)),
        index_(live.index()),
        clock_{.hidden_before = keyspace->now_ms} {}
  ~KeyView();
  KeyView(const KeyView&) = delete;
  KeyView& operator=(const KeyView&) = delete;

  [[nodiscard]] const Index& index() const { return index_; }

  // Each of these copies what it returns to `arena`, and gives a missing value if the key lacks it.
  //
  // A field of a hash. For JSON the first match: a string without quotes, and anything else as JSON text.
  Value read(const Document& document, const Location& location, Arena& arena, Work& work) const;
  // Like read(), but a NUMERIC field is a number.
  Value read_field(const Document& document, size_t field, Arena& arena, Work& work) const;
  // Like read_field(), but a SORTABLE field without UNF is in lower case.
  Value read_sort_key(const Document& document, size_t field, Arena& arena, Work& work) const;
  // A list of names, each followed by its value. A JSON document is one value named `$`.
  Value read_all(const Document& document, Arena& arena, Work& work) const;

  bool before_change(const Database& db, const Entry& e) override;
  // Whether a write to the key should wait. If so, the key is noted for copy_awaited_keys().
  bool delays_write(Slice key);
  // Called by the query. May yield.
  void copy_awaited_keys();
  // True once after writes that were told to wait may go on.
  bool has_released_writes() { return std::exchange(has_released_writes_, false); }

 private:
  struct Copies {
    using Elem = Entry*;
    static Slice key(const Entry* e) { return e->key(); }
    static uint64_t hash(Slice key) { return hash_bytes(key); }
  };

  [[nodiscard]] const Entry& entry_of(const Document& document) const;
  [[nodiscard]] bool needs_copy(const Entry& e) const;
  void copy(const Entry& e);

  Keyspace& keyspace_;
  const Database& db_;
  const Index& index_;
  const FieldClock clock_;
  Dict<Copies> copies_;
  size_t copied_bytes_ = 0;
  std::vector<std::string> awaited_keys_;
  bool has_released_writes_ = false;
};

}  // namespace kvasir::search
