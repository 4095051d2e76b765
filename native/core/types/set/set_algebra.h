// Intersection, difference and union of sets, member by member.
//
// Members are processed in batches. While one batch is looked up, the next one's elements are prefetched, and
// in a table the buckets and elements of a batch are prefetched before the first comparison. Each member is
// hashed once for all sets.
//
// A listpack that will get many lookups is indexed by a temporary hash table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "types/set/set.h"

namespace kvasir {

// A member being processed, with its text form and hash.
struct SetCandidate {
  SetItem item;
  Slice text;
  uint64_t hash;
  const Member* member;  // from a hash table: the only valid field until resolve()
};

class SetBatch {
 public:
  static constexpr size_t kMax = 16;

  SetBatch() = default;
  SetBatch(const SetBatch&) = delete;
  SetBatch& operator=(const SetBatch&) = delete;

  [[nodiscard]] size_t size() const { return n_; }
  [[nodiscard]] bool empty() const { return n_ == 0; }
  SetCandidate& operator[](size_t i) { return at_[i]; }
  // Fills in each candidate's text and, with `hashes`, its hash. This reads the members of a hash table, so
  // call it as late as possible to let their prefetch finish.
  void resolve(bool hashes);

 private:
  friend class SetBatchReader;
  friend class SetProbe;
  size_t n_ = 0;
  SetCandidate at_[kMax];
  char digits_[kMax][kInt64Chars + 1];
};

// Reads a set, which must not change meanwhile, batch by batch.
class SetBatchReader {
 public:
  explicit SetBatchReader(CollectionView c);
  // Returns false when no members are left.
  bool fill(SetBatch* batch);

 private:
  CollectionView set_;
  std::optional<MemberDict::ConstIterator> members_;
  size_t at_ = 0;  // listpack: position; intset: index
};

// A temporary hash table of the members seen so far.
class MemberIndex {
 public:
  MemberIndex() = default;
  MemberIndex(const MemberIndex&) = delete;
  MemberIndex& operator=(const MemberIndex&) = delete;

  void reserve(size_t members) { dict_.try_expand(members); }
  // Precondition: the member is new. A hash table's member is referenced; other text is copied.
  void add(const SetCandidate& c);
  // Adds the member unless it is already present.
  void note(const SetCandidate& c);
  [[nodiscard]] const MemberDict& dict() const { return dict_; }

 private:
  Member* own(Slice text);

  MemberDict dict_;
  std::vector<std::unique_ptr<char[]>> blocks_;
  char* free_ = nullptr;
  size_t left_ = 0;
};

// A set that members are looked up in.
class SetProbe {
 public:
  // lookups: the expected number of lookups. ascending: integers will be looked up in ascending order.
  SetProbe(CollectionView c, size_t lookups, bool ascending = false);
  explicit SetProbe(const MemberIndex& index) : dict_(&index.dict()) {}

  // Whether keep() needs hashes.
  [[nodiscard]] bool hashes() const { return dict_ != nullptr; }
  // Keeps the candidates that are in the set (if `present`) or those that are not. The batch must be
  // resolved.
  void keep(SetBatch* batch, bool present);

 private:
  bool contains(const SetCandidate& c);

  CollectionView set_{Encoding::kHashtable, nullptr};
  const MemberDict* dict_ = nullptr;
  std::unique_ptr<MemberIndex> index_;
  bool ascending_ = false;
  size_t hint_ = 0;
};

namespace set_algebra_detail {

// Resolves each batch of the set and calls pass(SetBatch*), until pass returns false.
template <class F>
void for_each_batch(CollectionView c, bool hashes, F&& pass) {
  SetBatch batches[2];
  SetBatchReader reader(c);
  SetBatch* now = &batches[0];
  SetBatch* next = &batches[1];
  for (bool more = reader.fill(now); more; std::swap(now, next)) {
    more = reader.fill(next);
    now->resolve(hashes);
    if (!pass(now)) return;
  }
}

inline bool any_hashes(const std::vector<SetProbe>& probes) {
  return std::any_of(probes.begin(), probes.end(), [](const SetProbe& p) { return p.hashes(); });
}

}  // namespace set_algebra_detail

// Calls visit(const SetCandidate&) for the members of `from` that are in all of `others` (if `present`) or in
// none of them, until visit returns false. `others` are probed in the given order.
template <class F>
void set_select(CollectionView from, std::span<const CollectionView> others, bool present, F&& visit) {
  std::vector<SetProbe> probes;
  probes.reserve(others.size());
  for (CollectionView c : others) {
    probes.emplace_back(c, set_size(from), from.encoding == Encoding::kIntset);
  }
  set_algebra_detail::for_each_batch(from, set_algebra_detail::any_hashes(probes), [&](SetBatch* batch) {
    for (SetProbe& p : probes) {
      if (batch->empty()) break;
      p.keep(batch, present);
    }
    for (size_t i = 0; i < batch->size(); i++) {
      if (!visit(static_cast<const SetCandidate&>((*batch)[i]))) return false;
    }
    return true;
  });
}

// Like set_select(from, others, false), but merges `others` into one table first, which is faster when there
// are many of them.
template <class F>
void set_subtract_all(CollectionView from, std::span<const CollectionView> others, F&& visit) {
  MemberIndex index;
  for (CollectionView c : others) {
    set_algebra_detail::for_each_batch(c, true, [&](SetBatch* batch) {
      for (size_t i = 0; i < batch->size(); i++) index.note((*batch)[i]);
      return true;
    });
  }
  SetProbe probe(index);
  set_algebra_detail::for_each_batch(from, true, [&](SetBatch* batch) {
    probe.keep(batch, false);
    for (size_t i = 0; i < batch->size(); i++) visit(static_cast<const SetCandidate&>((*batch)[i]));
    return true;
  });
}

// Calls visit(const SetCandidate&) once for each member of the union. The sets should be ordered largest
// first. A member is new if no earlier set has it. To test that, the member is looked up directly in the
// first few sets that have fast lookups, and in one MemberIndex that collects the members of all other
// earlier sets.
template <class F>
void set_unite(std::span<const CollectionView> sets, F&& visit) {
  constexpr size_t kAsked = 4;
  std::vector<SetProbe> before;
  MemberIndex index;
  bool noted = false;
  for (size_t i = 0; i < sets.size(); i++) {
    CollectionView c = sets[i];
    const bool last = i + 1 == sets.size();
    const bool ask = c.encoding != Encoding::kListpack && before.size() < kAsked;
    const bool note = !ask && !last;
    const bool hashes = note || noted || set_algebra_detail::any_hashes(before);
    SetProbe others(index);
    set_algebra_detail::for_each_batch(c, hashes, [&](SetBatch* batch) {
      for (SetProbe& p : before) p.keep(batch, false);
      if (noted) others.keep(batch, false);
      for (size_t j = 0; j < batch->size(); j++) {
        const SetCandidate& candidate = (*batch)[j];
        visit(candidate);
        if (note) index.add(candidate);
      }
      return true;
    });
    if (ask) before.emplace_back(c, 0);
    noted = noted || note;
  }
}

}  // namespace kvasir
