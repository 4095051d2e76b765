// The documents that have changed since an index was pinned, in a small index of their own. A query that
// reads both sees the present, and so need not wait for the queries that pin the index.
//
// A document has the id that it has, or is going to have, in the pinned index. Results therefore keep their
// order when that index catches up.
#pragma once

#include <map>

#include "search/index/index.h"

namespace kvasir::search {

class Overlay : public Counted {
 public:
  explicit Overlay(const Index& pinned) : pinned_(pinned), index_(pinned.schema()) {}

  [[nodiscard]] const Index& index() const { return index_; }
  // Whether the pinned index is out of date for this id. index() has the document, if it exists.
  [[nodiscard]] bool replaces(Id id) const { return id < replaced_.size() && replaced_[id]; }

  // The rest may be called only while the replaced documents stay as they are in the pinned index.

  // Like Index::update().
  bool update(Slice key, const Entry* e, int64_t now_ms, size_t room, Id id);
  // Undoes the updates of a key, which the other index is about to read itself.
  void withdraw(Slice key, Id id);

  // Statistics of both indexes together.
  [[nodiscard]] size_t documents() const;
  [[nodiscard]] uint64_t total_length() const;
  [[nodiscard]] size_t documents_with(Slice word) const;
  // Like Terms::inflections_of(). A word that both indexes have is listed once.
  void inflections_of(Slice stem, TermList* out) const;

 private:
  [[nodiscard]] size_t unchanged_documents(const Term& pinned_word) const;

  const Index& pinned_;
  Index index_;
  Vector<bool> replaced_;
  // What the replaced documents add to the statistics of the pinned index.
  size_t replaced_documents_ = 0;
  uint64_t replaced_length_ = 0;
  std::map<Id, size_t, std::less<>, Allocator<std::pair<const Id, size_t>>> replaced_by_word_;
};

}  // namespace kvasir::search
