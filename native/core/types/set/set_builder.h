// Builds a set from members that are known to be distinct, without lookups. The result has the encoding that
// adding them one by one would give.
#pragma once

#include <cstdint>
#include <vector>

#include "types/set/set.h"

namespace kvasir {

// The encoding that a set grows into as members are added to it.
class SetShape {
 public:
  // `start` is the encoding of the empty set.
  SetShape(const EncodingLimits& limits, Encoding start) : limits_(&limits), encoding_(start) {}

  void add(const SetItem& item);
  [[nodiscard]] Encoding encoding() const { return encoding_; }
  [[nodiscard]] bool only_integers() const { return only_integers_; }

 private:
  const EncodingLimits* limits_;
  Encoding encoding_;
  bool only_integers_ = true;
  size_t size_ = 0;
  size_t bytes_ = 0;  // upper bound of the listpack size
  int64_t min_ = 0, max_ = 0;
};

class SetBuilder {
 public:
  // start: the encoding of the initial empty set. expected: the member count to reserve if the set becomes a
  // hash table.
  SetBuilder(const EncodingLimits& limits, Encoding start, size_t expected);
  SetBuilder(const SetBuilder&) = delete;
  SetBuilder& operator=(const SetBuilder&) = delete;
  ~SetBuilder();

  // Text that reads as an integer counts as one, as in any set.
  void add(const SetItem& item);
  // Like add(), but takes ownership of a hash table member whose hash is known.
  void take(Member* m, uint64_t hash);
  // The two halves of add(). count() updates the encoding, and may be called for items that are never added;
  // put() inserts. settled() says that no further member can change the encoding.
  void count(const SetItem& item) { grow(classify(item)); }
  void put(const SetItem& item);
  [[nodiscard]] bool settled() const;
  [[nodiscard]] size_t size() const;
  // Returns the set, which the caller owns. With `prefer_intset` (SINTERSTORE), a set of only integers within
  // the intset limit becomes an intset, whatever its encoding was so far.
  Collection finish(bool prefer_intset = false);

 private:
  // Converts the item to an integer if its text is one.
  static SetItem classify(const SetItem& item);
  void grow(const SetItem& item);
  void place(const SetItem& item);
  void to_encoding(Encoding e);

  const EncodingLimits* limits_;
  size_t expected_;
  SetShape shape_;
  // The members so far: unsorted in integers_ while the encoding is intset, otherwise in set_.
  std::vector<int64_t> integers_;
  Collection set_{Encoding::kIntset, nullptr};
};

}  // namespace kvasir
