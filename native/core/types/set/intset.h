// Intset: distinct integers in ascending order, in one allocation. Byte-compatible with Valkey's, since DUMP
// and RDB carry intsets verbatim.
//
//   | width u32: 2, 4 or 8 | integers u32 | integer ... |        little endian, all of that width
//
// The width is that of the widest integer ever added: removing does not narrow it.
//
// Like Listpack, an Intset is a non-owning pointer. The owner must store data() again after a change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "base/check.h"
#include "base/strings/slice.h"

namespace kvasir {

// The read-only part of Intset.
class IntsetView {
 public:
  static constexpr size_t kHeader = 8;
  // The maximum number of integers.
  static constexpr size_t kMaxSize = size_t{1} << 30;

  // Only Intset, which is made from writable memory, writes through p_.
  explicit IntsetView(const void* data) : p_(static_cast<char*>(const_cast<void*>(data))) {}

  [[nodiscard]] size_t size() const { return word(4); }
  [[nodiscard]] size_t bytes() const { return kHeader + size() * width(); }
  [[nodiscard]] Slice image() const { return {p_, bytes()}; }
  // The allocated size.
  [[nodiscard]] size_t footprint() const;

  // --- reading ---
  [[nodiscard]] int64_t at(size_t i) const {
    DCHECK(i < size());
    switch (width()) {
      case 2:
        return load<int16_t>(i);
      case 4:
        return load<int32_t>(i);
      default:
        return load<int64_t>(i);
    }
  }
  [[nodiscard]] int64_t min() const { return at(0); }
  [[nodiscard]] int64_t max() const { return at(size() - 1); }
  [[nodiscard]] bool contains(int64_t v) const;
  // contains() for a series of ascending values. *hint starts at 0 and carries the previous position.
  bool contains_next(int64_t v, size_t* hint) const;

 protected:
  [[nodiscard]] uint32_t word(size_t offset) const {
    uint32_t v;
    memcpy(&v, p_ + offset, sizeof(v));
    return v;
  }
  [[nodiscard]] size_t width() const { return word(0); }
  template <class T>
  [[nodiscard]] T load(size_t i) const {
    T v;
    memcpy(&v, p_ + kHeader + i * sizeof(T), sizeof(T));
    return v;
  }
  // The index of the first integer in [from, end) that is not below v, or `end`.
  template <class T>
  [[nodiscard]] size_t lower_bound(size_t from, size_t end, int64_t v) const;
  [[nodiscard]] size_t lower_bound(size_t from, size_t end, int64_t v) const;

  char* p_;
};

class Intset : public IntsetView {
 public:
  explicit Intset(void* data) : IntsetView(data) {}
  static Intset make();
  // A copy of the bytes, which must be valid.
  static Intset copy_of(Slice bytes);
  // Builds the narrowest intset from distinct, ascending integers.
  static Intset of(std::span<const int64_t> ascending);
  void destroy();

  [[nodiscard]] void* data() const { return p_; }

  // --- writing ---
  // Returns false if v is already present. Precondition: size() < kMaxSize.
  bool add(int64_t v);
  // Returns false if v is not present.
  bool remove(int64_t v);
  // Calls keep(integer) for each integer in order, and removes those for which it returns false.
  template <class F>
  void retain(F&& keep) {
    const size_t n = size();
    const size_t w = width();
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
      if (!keep(at(i))) continue;
      memmove(p_ + kHeader + kept * w, p_ + kHeader + i * w, w);
      kept++;
    }
    shrink_to(kept);
  }

  // --- untrusted input ---
  // Checks the header, and that there is at least one integer and all are strictly ascending.
  static bool valid(Slice image);

 private:
  void set_word(size_t offset, size_t v) {
    const auto w = static_cast<uint32_t>(v);
    memcpy(p_ + offset, &w, sizeof(w));
  }
  void store(size_t i, int64_t v) { memcpy(p_ + kHeader + i * width(), &v, width()); }
  void widen(size_t width);
  void shrink_to(size_t n);
};

}  // namespace kvasir
