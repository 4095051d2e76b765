// Wraps Dict::scan() for long scans, prefetching a few chains ahead.
//
// Nothing else may touch the dict between the steps of one ScanAhead. After a pause, create a new one.
#pragma once

#include <cstdint>

namespace kvasir {

template <class D>
class ScanAhead {
 public:
  // Starts at `cursor`; 0 is the beginning.
  ScanAhead(D* dict, uint64_t cursor)
      : dict_(*dict), cursor_(cursor), buckets_at_(cursor), elems_at_(cursor) {
    for (unsigned i = 0; i < kBucketsAhead && more_buckets_; i++) prefetch_next_bucket();
    for (unsigned i = 0; i < kElemsAhead && more_elems_; i++) more_elems_ = on(&elems_at_);
  }
  // Runs one scan step. Returns the next cursor, 0 at the end.
  template <class F>
  uint64_t step(F&& emit) {
    if (more_buckets_) prefetch_next_bucket();
    if (more_elems_ && (more_elems_ = on(&elems_at_))) dict_.prefetch_scan_elems(elems_at_);
    cursor_ = dict_.scan(cursor_, emit);
    return cursor_;
  }

 private:
  // Prefetch distances for buckets and elements, in chains.
  static constexpr unsigned kBucketsAhead = 6;
  static constexpr unsigned kElemsAhead = 3;

  // Advances a lookahead cursor. Returns false at the end, which is when it returns to 0.
  bool on(uint64_t* cursor) const {
    *cursor = dict_.scan_next(*cursor);
    return *cursor != 0;
  }
  void prefetch_next_bucket() {
    more_buckets_ = on(&buckets_at_);
    if (more_buckets_) dict_.prefetch_scan_bucket(buckets_at_);
  }

  D& dict_;
  uint64_t cursor_;
  uint64_t buckets_at_, elems_at_;
  bool more_buckets_ = true, more_elems_ = true;
};

}  // namespace kvasir
