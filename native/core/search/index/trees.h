// The ordered sets of document ids that indexes consist of.
#pragma once

#include <memory>

#include "search/index/id_table.h"
#include "types/stream/btree.h"

namespace kvasir::search {

struct Nothing {};

// For a BTree that is a set of keys with operator<.
template <class K>
struct SetTraits {
  using Key = K;
  using Value = Nothing;
  using Probe = K;
  static K probe(const K& key) { return key; }
  static bool below(const K& key, const K& probe) { return key < probe; }
  static bool not_above(const K& key, const K& probe) { return !(probe < key); }
};

// A number of a document. It is never NaN.
struct NumberKey {
  double number;
  Id document;
  bool operator<(const NumberKey& other) const {
    return number < other.number || (number == other.number && document < other.document);
  }
};
using NumberTree = BTree<SetTraits<NumberKey>>;

// Most terms occur in one document, which then needs no allocation.
class IdSet {
 public:
  [[nodiscard]] size_t size() const { return many_ ? many_->size() : only_ != kNoId ? 1 : 0; }
  [[nodiscard]] size_t bytes() const { return many_ ? sizeof(Tree) + many_->bytes() : 0; }
  [[nodiscard]] bool contains(Id id) const {
    return many_ ? static_cast<bool>(many_->find(id)) : id == only_;
  }

  // In ascending order.
  template <class F>
  void for_each(const F& visit) const {
    if (many_) {
      for (auto at = many_->first(); at; at.next()) visit(at.key());
    } else if (only_ != kNoId) {
      visit(only_);
    }
  }

  // Whether test(Id) is true for one of the ids.
  template <class F>
  [[nodiscard]] bool any(const F& test) const {
    if (!many_) return only_ != kNoId && test(only_);
    for (auto at = many_->first(); at; at.next()) {
      if (test(at.key())) return true;
    }
    return false;
  }

  // Precondition: the set lacks the id.
  void add(Id id) {
    if (size() == 0) {
      only_ = id;
      return;
    }
    if (!many_) {
      many_ = std::make_unique<Tree>();
      many_->insert(std::exchange(only_, kNoId), {});
    }
    many_->insert(id, {});
  }
  // Precondition: the set has the id.
  void remove(Id id) {
    only_ = kNoId;
    if (!many_) return;
    many_->erase(id);
    if (many_->size() > 1) return;
    only_ = many_->first().key();
    many_.reset();
  }

  // Relocates the part of the set that has this id.
  void defrag(Id id, Relocator& relocator) {
    if (!many_) return;
    many_.reset(relocator.relocate(many_.release()));
    many_->defrag_leaf(id, relocator);
  }

 private:
  struct Tree : BTree<SetTraits<Id>>, Counted {};
  std::unique_ptr<Tree> many_;
  Id only_ = kNoId;
};

}  // namespace kvasir::search
