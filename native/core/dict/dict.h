// The hash table of Kvasir: a set of elements, each with a key of bytes inside it. The keyspace, sets,
// hashes and sorted sets are dicts; in cluster mode there is one per slot.
//
// Structure. An array of 2^n buckets (bucket.h), each one cache line of seven elements with one tag byte
// each; a full bucket trades its last slot for a child bucket. A lookup reads the bucket's cache line and the
// element's. Thanks to the tag and the extra hash bits, it almost never reads a wrong element.
//
// Resizing is incremental. While it lasts there are two arrays, and `cursor_` says where every key is:
//
//   a key whose bucket in array 0 is below cursor_ is in array 1, every other key is in array 0.      (I1)
//
// Lookups, inserts and scan steps therefore visit exactly one chain, always. Each insert and erase moves a
// bounded number of chains. Without a resize cursor_ is 0, so one comparison serves both states.
//
// Stored hash bits. Index = low bits of the hash, tag = top byte. The 16 bits above an element's address hold
// the hash bits from extra_base(exp) on; with the index they give the low extra_base + 16 bits of the hash.
// extra_base changes only at 2^8 and 2^24 buckets. So only growth across those sizes rehashes the keys (a
// cache miss per element), and shrinking never does.
//
// Marks. With Traits::kHasMarks, elements are even, and the lowest bit of a slot word is the element's
// mark. Each array has a MarkIndex, so marked elements can be scanned and sampled among any number of
// others. The keyspace marks the keys that have a deadline.
//
// Bounds. Growth starts at seven elements per bucket, shrinking below 13 % of that (the thresholds of Valkey
// 9.1, which its test suite and DEBUG HTSTATS expose). An operation moves two chains or skips 320 empty
// buckets. A shrink is by a factor of 2^12 at most, so that inserts cannot overfill the new array before the
// move ends.
//
// Holes. erase() closes the gap in a chain with an element of the chain's last bucket and frees that when it
// is empty, except while rehashing is paused: iterators and scan callbacks rely on elements not moving. Such
// holes are reused by inserts and closed when an iterator or scan leaves the chain, by the next erase in it,
// or by the next resize.
//
// Not thread-safe. A dict may be moved to another thread to be cleared there.
//
// Traits:
//   using Elem              8 bytes, trivially copyable, zero = none, its value below 2^48 (a pointer is)
//   static Slice key(Elem)
//   static uint64_t hash(Slice)          the hash that callers pass as `h`; flood-resistant
//   static void prefetch(Elem)           optional: default is one line at the element
//   static size_t weight(Elem)           optional: the dict keeps the sum, as weight()
//   static bool growth_allowed(size_t bytes, double fill)   optional veto of an automatic growth (maxmemory),
//                                        asked as long as the dict is not very full
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/memory/relocator.h"
#include "base/prefetch.h"
#include "base/strings/same_bytes.h"
#include "base/strings/slice.h"
#include "dict/bucket.h"
#include "dict/mark_index.h"
#include "dict/table.h"

namespace kvasir {

template <class Traits>
class Dict {
 public:
  using Elem = typename Traits::Elem;
  // A const dict gives out pointers to const.
  using ConstElem = std::conditional_t<std::is_pointer_v<Elem>, const std::remove_pointer_t<Elem>*, Elem>;
  using Bucket = dict::Bucket;

  // Where an element is stored. Valid until the next call that changes the dict.
  class Slot {
   public:
    Slot() = default;
    explicit operator bool() const { return place_ != 0; }
    [[nodiscard]] Elem get() const { return elem_of(word()); }
    [[nodiscard]] bool is_marked() const { return (word() & kMark) != 0; }
    // Puts another element with the same key in its place. The mark stays.
    void set(Elem e) { word() = (word() & ~kElemMask) | bits_of(e); }

   private:
    friend class Dict;
    // A Slot is packed into two words, so that functions return it in registers. The table and the position
    // go in the low bits of the bucket addresses, which alignment leaves zero.
    static constexpr uintptr_t kLow = 7;
    Slot(Bucket* top, Bucket* bucket, unsigned pos, unsigned table)
        : top_(reinterpret_cast<uintptr_t>(top) | table), place_(reinterpret_cast<uintptr_t>(bucket) | pos) {}
    [[nodiscard]] Bucket* top() const { return reinterpret_cast<Bucket*>(top_ & ~kLow); }
    [[nodiscard]] unsigned table() const { return top_ & kLow; }
    [[nodiscard]] Bucket* bucket() const { return reinterpret_cast<Bucket*>(place_ & ~kLow); }
    [[nodiscard]] unsigned pos() const { return place_ & kLow; }
    [[nodiscard]] uint64_t& word() const { return bucket()->slots[pos()]; }
    uintptr_t top_ = 0;
    uintptr_t place_ = 0;
  };

  // Where find_or_prepare() found room. Valid until the next call that changes the dict.
  class InsertPoint {
    friend class Dict;
    Bucket* bucket_ = nullptr;
    uint64_t hash_ = 0;
    uint8_t pos_ = 0;  // kSlots: the chain is full and ends with bucket_
    uint8_t table_ = 0;
  };

  Dict() = default;
  // Only for Traits with kTracksUsage. `usage` must outlive the dict.
  explicit Dict(dict::Usage* usage) : usage_(usage) {}
  Dict(Dict&& other) noexcept { swap(other); }
  Dict& operator=(Dict&& other) noexcept {
    Dict(std::move(other)).swap(*this);
    return *this;
  }
  Dict(const Dict&) = delete;
  Dict& operator=(const Dict&) = delete;
  // Frees the buckets, not the elements: call clear() first if the dict owns them.
  ~Dict() { free_all(); }

  void swap(Dict& other) noexcept {
    std::swap(table_, other.table_);
    std::swap(used_, other.used_);
    std::swap(children_, other.children_);
    std::swap(cursor_, other.cursor_);
    std::swap(paused_, other.paused_);
    std::swap(most_children_, other.most_children_);
    std::swap(exp_, other.exp_);
    std::swap(usage_, other.usage_);
    std::swap(weight_, other.weight_);
    std::swap(marks_, other.marks_);
  }
  // Moves the contents out, to be cleared elsewhere, and leaves this dict empty.
  [[nodiscard]] Dict detach() { return std::move(*this); }

  [[nodiscard]] size_t size() const { return used_[0] + used_[1]; }
  [[nodiscard]] bool empty() const { return size() == 0; }
  [[nodiscard]] size_t buckets(unsigned table) const {
    return table_[table] == nullptr ? 0 : size_t{1} << exp_[table];
  }
  [[nodiscard]] size_t mem_bytes() const {
    size_t sum = (size_t{children_[0]} + children_[1]) * sizeof(Bucket);
    for (unsigned t = 0; t < 2; t++) {
      if (table_[t] != nullptr) sum += dict::table_bytes(buckets(t)) + mark_bytes(t);
    }
    return sum;
  }

  // The sum of Traits::weight() over the elements.
  [[nodiscard]] size_t weight() const { return weight_; }
  // The same, from the elements.
  [[nodiscard]] size_t recount_weight() const {
    size_t sum = 0;
    ConstIterator it(*this);
    while (const ConstElem e = it.next()) sum += Traits::weight(e);
    return sum;
  }
  // To be called when an element has changed its weight, in place or by Slot::set().
  void reweigh(size_t before, size_t after) { weight_ += after - before; }

  // --- Lookup. h is Traits::hash(key) in all of them. ---

  [[nodiscard]] Elem find(const Slice& key, uint64_t h) {
    const Slot s = locate(key, h);
    return s ? s.get() : Elem{};
  }
  [[nodiscard]] ConstElem find(const Slice& key, uint64_t h) const {
    return const_cast<Dict*>(this)->find(key, h);
  }

  [[nodiscard]] Slot find_slot(const Slice& key, uint64_t h) { return locate(key, h); }

  // Prefetching in two stages, for batches: issue stage 1 for all keys, then stage 2 for all, then the
  // lookups. Stage 1: the bucket. Stage 2 (reads the bucket): the element that matches, or the child if none
  // does.
  [[gnu::always_inline]] void prefetch_bucket(uint64_t h) const {
    if (table_[0] != nullptr) kvasir::prefetch(chain_of(h).top);
  }
  [[gnu::always_inline]] void prefetch_elem(uint64_t h) const { prefetch_in(nullptr, h); }
  // Stage 2 for callers that follow the chain. Begin with a null bucket, and pass each result to the next
  // stage until it is null.
  [[gnu::always_inline]] const Bucket* prefetch_in(const Bucket* b, uint64_t h) const {
    if (table_[0] == nullptr) return nullptr;
    const Chain chain = chain_of(h);
    if (b == nullptr) b = chain.top;
    for (unsigned m = b->match(tag_of(h)); m != 0; m &= m - 1) {
      const uint64_t bits = b->slots[lowest(m)] ^ chain.extra;
      if (bits >> dict::kAddressBits != 0) continue;
      prefetch(std::bit_cast<Elem>(bits));  // a mark does not change the cache line
      return nullptr;
    }
    if (!b->chained()) return nullptr;
    kvasir::prefetch(b->child());
    return b->child();
  }

  // Returns the element that most likely has this hash, or none if the chain's first bucket has no candidate.
  // Reads only the bucket.
  [[nodiscard, gnu::always_inline]] ConstElem guess(uint64_t h) const {
    if (table_[0] == nullptr) return Elem{};
    const auto [b, extra, t] = chain_of(h);
    for (unsigned m = b->match(tag_of(h)); m != 0; m &= m - 1) {
      const uint64_t word = b->slots[lowest(m)];
      if ((word & ~dict::kAddressMask) == extra) return elem_of(word);
    }
    return Elem{};
  }

  // --- Change ---

  // Precondition: no element with this key.
  void insert_new(Elem e, uint64_t h) {
    DCHECK(!locate(Traits::key(e), h));
    before_insert();
    const unsigned t = table_of(h);
    place(t, bucket_of(t, h), tag_of(h), bits_of(e) | extra_of(h, extra_base(exp_[t])));
    used_[t]++;
    if constexpr (kHasWeights) weight_ += Traits::weight(e);
  }

  // Returns the slot of the element with this key. If there is none, sets *at to the position for
  // insert_at().
  [[nodiscard, gnu::always_inline]] Slot find_or_prepare(const Slice& key, uint64_t h, InsertPoint* at) {
    before_insert();
    const auto [top, extra, t] = chain_of(h);
    at->bucket_ = nullptr;
    at->hash_ = h;
    at->table_ = static_cast<uint8_t>(t);
    for (Bucket* b = top;; b = b->child()) {
      for (unsigned m = b->match(tag_of(h)); m != 0; m &= m - 1) {
        const unsigned pos = lowest(m);
        if (holds(b->slots[pos], extra, key)) return {top, b, pos, t};
      }
      const unsigned room = b->free_slots();
      if (at->bucket_ == nullptr && room != 0) {
        at->bucket_ = b;
        at->pos_ = static_cast<uint8_t>(lowest(room));
      }
      if (b->chained()) continue;
      if (at->bucket_ == nullptr) {
        at->bucket_ = b;
        at->pos_ = dict::kSlots;
      }
      return {};
    }
  }
  void insert_at(const InsertPoint& at, Elem e, [[maybe_unused]] bool is_marked = false) {
    DCHECK(at.bucket_ != nullptr && at.table_ == table_of(at.hash_));
    const unsigned t = at.table_;
    uint64_t word = bits_of(e) | extra_of(at.hash_, extra_base(exp_[t]));
    if constexpr (kHasMarks) {
      if (is_marked) {
        word |= kMark;
        count_mark(t, at.hash_ & mask(t));
      }
    }
    if (at.pos_ == dict::kSlots) {
      extend(t, bucket_of(t, at.hash_))->put(1, tag_of(at.hash_), word);
    } else {
      at.bucket_->put(at.pos_, tag_of(at.hash_), word);
    }
    used_[t]++;
    if constexpr (kHasWeights) weight_ += Traits::weight(e);
  }

  // Removes and returns the element, or none if the key is absent.
  Elem erase(const Slice& key, uint64_t h) {
    const Slot s = find_slot(key, h);
    if (!s) return Elem{};
    const Elem e = s.get();
    erase_slot(s);
    return e;
  }
  // The second half of a two-phase pop: find_slot(), use the element, erase_slot().
  void erase_slot(const Slot& s) {
    DCHECK(s && used_[s.table()] > 0);
    if constexpr (kHasWeights) weight_ -= Traits::weight(s.get());
    if constexpr (kHasMarks) set_mark(s, false);
    s.bucket()->drop(s.pos());
    used_[s.table()]--;
    if (paused_ != 0) return;
    if (s.top()->chained()) close_holes(s.table(), s.top());
    if (table_[1] != nullptr) {
      step(kChainsPerOp, kEmptiesPerOp);
    } else {
      shrink_if_needed();
    }
  }

  // --- Resizing ---

  [[nodiscard]] bool rehashing() const { return table_[1] != nullptr; }
  // Moves up to `chains` chains. True if there is more to do and rehashing is not paused.
  bool rehash_step(size_t chains) {
    if (table_[1] == nullptr || paused_ != 0) return false;
    step(chains, chains * (kEmptiesPerOp / kChainsPerOp));
    return table_[1] != nullptr;
  }
  // Like rehash_step(), but runs for up to `budget`.
  bool rehash_for(std::chrono::microseconds budget) {
    const auto end = std::chrono::steady_clock::now() + budget;
    while (rehash_step(32)) {
      if (std::chrono::steady_clock::now() >= end) return true;
    }
    return false;
  }
  // Makes room for n elements in total. False if they already fit, a resize is running, or memory is short.
  bool try_expand(size_t n) {
    if (table_[1] != nullptr || n <= size()) return false;
    const unsigned exp = exp_for(n);
    return (table_[0] == nullptr || exp > exp_[0]) && start_resize(exp);
  }
  // Starts a resize if one is due. Called by the cron, to catch up after a policy change or after
  // Traits::growth_allowed() has refused a growth.
  bool resize_if_needed() {
    if (table_[0] == nullptr || table_[1] != nullptr || paused_ != 0) return false;
    return grow_if_needed(used_[0]) || shrink_if_needed();
  }
  // While paused (calls nest) no element moves and nothing shrinks.
  void pause_rehash() { paused_++; }
  void resume_rehash() {
    DCHECK(paused_ > 0);
    if (--paused_ == 0 && table_[0] != nullptr && table_[1] == nullptr) shrink_if_needed();
  }

  // --- Walking ---

  // One step of SCAN: calls emit(Elem) for every element of one chain and returns the next cursor, 0 at the
  // end. Every element that is present during the whole scan is emitted at least once, whatever is inserted,
  // erased and resized between the steps and by emit itself; during one step no element moves.
  //
  // The cursor counts with its bits reversed (the idea of Pieter Noordhuis, Redis 2.8): a step with mask m
  // covers all hashes equal to the cursor in the bits of m, and goes on with the next such class in the order
  // of reversed bits. That order is the same for all sizes, so m may differ from step to step. By invariant
  // (I1) above, the cursor's class is one whole chain, or a part of one chain if a shrink has already moved
  // the class.
  template <bool kOnlyMarked = false, class F>
  uint64_t scan(uint64_t cursor, F&& emit) {
    if (table_[0] == nullptr) return 0;
    const ScanClass c = scan_class(cursor);
    const uint64_t mask0 = mask(0);
    const uint64_t index0 = cursor & mask0;
    const bool part = c.mask != mask(c.table);
    const unsigned base = extra_base(exp_[c.table]);
    const bool known = exp_[0] <= base + kExtraBits;
    Bucket* const top = &table_[c.table][c.index];

    pause_rehash();
    for_chain<kOnlyMarked>(top, [](uint64_t word) { prefetch(elem_of(word)); });
    for_chain<kOnlyMarked>(top, [&](uint64_t word) {
      const Elem e = elem_of(word);
      if (part) {
        const uint64_t h = known ? known_hash(word, c.index, base) : Traits::hash(Traits::key(e));
        if ((h & mask0) != index0) return;
      }
      emit(e);
    });
    if (paused_ == 1 && top->chained()) close_holes(c.table, top);
    resume_rehash();
    return dict::next_cursor(cursor, c.mask);
  }
  // The const form of scan(). Like ConstIterator it may close holes in the buckets, which changes no element.
  template <class F>
  uint64_t scan(uint64_t cursor, F&& emit) const {
    return const_cast<Dict*>(this)->scan(cursor, [&](ConstElem e) { emit(e); });
  }
  // Whether a scan at this cursor has already passed this hash. Cursor 0 means the start.
  [[nodiscard]] static bool scan_passed(uint64_t cursor, uint64_t h) {
    return dict::reverse_bits(h) < dict::reverse_bits(cursor);
  }
  // Whether the step from this cursor may emit elements again, because the array has shrunk and the cursor
  // points into the middle of a chain.
  [[nodiscard]] bool scan_returns(uint64_t cursor) const {
    return table_[0] != nullptr && (cursor & ~scan_class(cursor).mask) != 0;
  }
  // Lookahead for long scans. scan_next() is the cursor that scan() would return if nothing changed. The
  // prefetches fetch a step's bucket, then (reading the bucket) its elements.
  [[nodiscard]] uint64_t scan_next(uint64_t cursor) const {
    return table_[0] == nullptr ? 0 : dict::next_cursor(cursor, scan_class(cursor).mask);
  }
  void prefetch_scan_bucket(uint64_t cursor) const {
    if (table_[0] == nullptr) return;
    const ScanClass c = scan_class(cursor);
    kvasir::prefetch(&table_[c.table][c.index]);
  }
  void prefetch_scan_elems(uint64_t cursor) const {
    if (table_[0] == nullptr) return;
    const ScanClass c = scan_class(cursor);
    const Bucket* b = &table_[c.table][c.index];
    prefetch_elems(b);
    if (b->chained()) kvasir::prefetch(b->child());
  }

  // Visits every element once. Rehashing is paused while an iterator exists. Elements may be erased at any
  // time, an element inserted meanwhile may or may not be visited, and an insert may make next() repeat an
  // element of the iterator's current bucket.
  class Iterator {
   public:
    explicit Iterator(Dict& d) : dict_(&d), index_(d.cursor_) { d.pause_rehash(); }
    ~Iterator() {
      leave_chain();
      dict_->resume_rehash();
    }
    Iterator(const Iterator&) = delete;
    Iterator& operator=(const Iterator&) = delete;

    // The next element, none at the end.
    Elem next() {
      for (;;) {
        if (bucket_ != nullptr) {
          const unsigned rest = bucket_->filled() & (~0U << pos_);
          if (rest != 0) {
            pos_ = lowest(rest) + 1;
            return elem_of(bucket_->slots[pos_ - 1]);
          }
          bucket_ = bucket_->child();
          pos_ = 0;
          if (bucket_ != nullptr) continue;
          leave_chain();
        }
        while (index_ >= dict_->buckets(table_)) {
          if (table_ == 1) return Elem{};
          table_ = 1;
          index_ = 0;
        }
        bucket_ = top_ = &dict_->table_[table_][index_++];
        if (index_ < dict_->buckets(table_)) dict_->prefetch_elems(top_ + 1);
      }
    }
    // Where the element that next() returned is: to replace it, or for erase_slot().
    [[nodiscard]] Slot slot() const { return {top_, bucket_, pos_ - 1, table_}; }

   private:
    void leave_chain() {
      if (top_ != nullptr && top_->chained() && dict_->paused_ == 1) dict_->close_holes(table_, top_);
      top_ = nullptr;
    }
    Dict* dict_;
    size_t index_;
    Bucket* top_ = nullptr;
    Bucket* bucket_ = nullptr;
    unsigned pos_ = 0;
    unsigned table_ = 0;
  };

  class ConstIterator {
   public:
    explicit ConstIterator(const Dict& d) : it_(const_cast<Dict&>(d)) {}
    ConstElem next() { return it_.next(); }

   private:
    Iterator it_;
  };

  // A random element, all equally likely; none if empty. Rng has `uint64_t below(uint64_t n)`.
  template <class Rng>
  ConstElem random(Rng& rng) const {
    return empty() ? Elem{} : locate_random(rng).get();
  }
  // As random(), but returns the element's Slot, for erase_slot(). Precondition: not empty.
  template <class Rng>
  Slot random_slot(Rng& rng) {
    CHECK(!empty());
    return locate_random(rng);
  }

  // Samples up to `count` distinct elements that are adjacent in the table; every element is equally likely
  // to be included. Returns fewer only if the dict has fewer, or is far sparser than resizing would leave it:
  // the work is bounded by `count`, except that one element is always found.
  template <class Rng>
  size_t sample(Rng& rng, ConstElem* out, size_t count) const {
    count = std::min(count, size());
    if (count == 0) return 0;
    RingPlace start = random_place(rng);
    const size_t all = ring_part(0) + (cursor_ == 0 ? 0 : ring_part(1));
    size_t n = 0;
    unsigned t = start.table;
    size_t i = start.chain;
    // Go once around the ring of chains (see ring_part()), ending with the skipped part of the first chain.
    for (size_t visited = 0; visited <= all && n < count && (n == 0 || visited < 8 * count + 64); visited++) {
      const size_t from = visited == 0 ? start.place : 0;
      const size_t to = visited == all ? start.place : ~size_t{0};
      size_t place = 0;
      for_chain(ring_at(t, i), [&](uint64_t word) {
        if (place >= from && place < to && n < count) out[n++] = elem_of(word);
        place++;
      });
      if (++i < ring_part(t)) continue;
      if (cursor_ != 0) t ^= 1;
      i = 0;
    }
    return n;
  }

  // --- Marks ---

  [[nodiscard]] size_t marked() const { return marks_[0].total() + marks_[1].total(); }
  void set_mark(const Slot& s, bool is_marked) {
    if (s.is_marked() == is_marked) return;
    s.word() ^= kMark;
    const unsigned t = s.table();
    const auto chain = static_cast<size_t>(s.top() - table_[t]);
    DCHECK(chain < buckets(t));
    is_marked ? count_mark(t, chain) : marks_[t].remove(buckets(t), in_scan_order(t, chain), 1);
  }

  // As scan(), but it emits only marked elements, and skips the chains that have none.
  template <class F>
  uint64_t scan_marked(uint64_t cursor, const F& emit) {
    const std::optional<uint64_t> start = skip_unmarked(cursor);
    if (!start) return 0;
    const size_t size_before = size();
    cursor = scan<true>(*start, [&](ConstElem e) { emit(e); });
    // Erases have not advanced a resize while it was paused.
    if (size() < size_before) rehash_step(kChainsPerOp);
    if (cursor != 0) cursor = skip_unmarked(cursor).value_or(0);
    prefetch_scan_bucket(cursor);
    return cursor;
  }

  // As sample(), but of the marked elements. It returns fewer than `count` only if fewer are marked.
  template <class Rng>
  size_t sample_marked(Rng& rng, ConstElem* out, size_t count) const {
    count = std::min(count, marked());
    if (count == 0) return 0;
    const size_t rank = rng.below(marked());
    unsigned t = rank < marks_[0].total() ? 0 : 1;
    auto [at, skipped] = marks_[t].position_of(buckets(t), t == 0 ? rank : rank - marks_[0].total());
    for (size_t i = 0; i < dict::MarkIndex::kChainsPerLeaf; i++)
      kvasir::prefetch(&table_[t][in_scan_order(t, at + i)]);
    size_t n = 0;
    while (n < count) {
      // The two arrays form a ring.
      while ((at = marks_[t].next_chain(buckets(t), at)) == dict::MarkIndex::kNoChain) {
        t ^= 1;
        at = 0;
      }
      for_chain<true>(&table_[t][in_scan_order(t, at++)], [&](uint64_t word) {
        if (skipped > 0) {
          skipped--;
        } else if (n < count) {
          out[n++] = elem_of(word);
        }
      });
    }
    return n;
  }

  // --- Defragmentation ---

  // Relocates the chains at *index of both arrays and advances *index. At the end it resets *index and
  // returns false. visit(Elem) returns the element's address, new or old, and must not access this dict. No
  // iterator may exist. A shrink between two steps can hide elements from the scan.
  template <class F = std::nullptr_t>
  bool defrag(size_t* index, Relocator& relocator, const F& visit = nullptr) {
    constexpr size_t kAhead = 2;
    const size_t i = *index;
    for (unsigned t = 0; t < 2; t++) {
      if (i >= buckets(t)) continue;
      if (i == 0 && buckets(t) * sizeof(Bucket) <= kMaxSlabObject) table_[t] = relocator.relocate(table_[t]);
      if constexpr (kHasMarks) {
        if (i == 0) marks_[t].defrag(buckets(t), relocator);
      }
      if (i < first_bucket(t)) continue;
      if (i + kAhead < buckets(t)) {
        const Bucket* const ahead = &table_[t][i + kAhead];
        if constexpr (!std::is_null_pointer_v<F>) prefetch_elems(ahead);
        if (ahead->chained()) kvasir::prefetch(ahead->child());
      }
      for (Bucket* b = &table_[t][i]; b != nullptr; b = b->child()) {
        if (b->chained()) b->set_child(relocator.relocate(b->child()));
        if constexpr (!std::is_null_pointer_v<F>) {
          for (unsigned m = b->filled(); m != 0; m &= m - 1) {
            Slot slot(&table_[t][i], b, lowest(m), t);
            slot.set(visit(slot.get()));
          }
        }
      }
    }
    *index = i + 1 < std::max(buckets(0), buckets(1)) ? i + 1 : 0;
    return *index != 0;
  }

  // --- Emptying ---

  template <class F>
  void clear(F&& release) {
    while (clear_step(~size_t{0} >> 1, release)) {
    }
  }
  // Releases the elements of up to `max` buckets; true if there is more to do. Until it returns false, only
  // size(), mem_bytes(), clear_step(), clear() and the destructor may be called; then the dict is reusable.
  template <class F>
  bool clear_step(size_t max, F&& release) {
    while (table_[0] != nullptr) {
      const size_t end = buckets(0);
      while (cursor_ < end && used_[0] + children_[0] != 0) {
        if (max-- == 0) return true;
        for_chain(&table_[0][cursor_], [&](uint64_t word) {
          release(elem_of(word));
          used_[0]--;
        });
        free_children(0, &table_[0][cursor_]);
        pass_bucket();
      }
      drop_table0();
    }
    weight_ = {};
    return false;
  }

  // --- DEBUG HTSTATS ---

  // O(buckets) if `chains`.
  [[nodiscard]] dict::TableStats table_stats(unsigned t, bool chains) const {
    dict::TableStats s;
    s.table = static_cast<int>(t);
    s.rehash_index = table_[1] == nullptr ? -1 : static_cast<int64_t>(cursor_);
    s.top_level = buckets(t);
    s.children = children_[t];
    s.used = used_[t];
    for (size_t i = 0; chains && i < s.top_level; i++) {
      size_t length = 0;
      for (const Bucket* b = table_[t][i].child(); b != nullptr; b = b->child()) length++;
      s.max_chain = std::max(s.max_chain, length);
      s.chains[std::min(length, dict::TableStats::kChainLengths - 1)]++;
    }
    return s;
  }
  void stats(std::string* out, bool chains) const {
    table_stats(0, chains).print(out, chains);
    if (table_[1] != nullptr) table_stats(1, chains).print(out, chains);
  }

 private:
  static_assert(sizeof(Elem) == sizeof(uint64_t) && std::is_trivially_copyable_v<Elem>);

  static constexpr bool kTracksUsage = requires { Traits::kTracksUsage; };
  struct NoUsage {};
  static constexpr bool kHasWeights = requires(Elem e) { Traits::weight(e); };
  struct NoWeight {};
  static constexpr bool kHasMarks = requires { Traits::kHasMarks; };
  static constexpr uint64_t kMark = kHasMarks ? 1 : 0, kElemMask = dict::kAddressMask & ~kMark;
  struct NoMarks {};

  static constexpr size_t kChainsPerOp = 2;
  static constexpr size_t kEmptiesPerOp = 320;
  static constexpr unsigned kExtraBits = 64 - dict::kAddressBits;
  static constexpr unsigned kMaxExp = 40;
  static constexpr unsigned kMaxShrink = 12;
  static constexpr size_t kDiscardBuckets = dict::kDiscardBytes / sizeof(Bucket);
  // Resize thresholds, in percent of the array's slots (child buckets excluded).
  static constexpr size_t kGrowAbove = 100, kGrowAboveHard = 500;
  static constexpr size_t kShrinkBelow = 13, kShrinkBelowHard = 3;

  // Where the elements with a hash are, and the hash bits that their slot words have.
  struct Chain {
    Bucket* top;
    uint64_t extra;
    unsigned table;
  };
  [[nodiscard, gnu::always_inline]] Chain chain_of(uint64_t h) const {
    const uint64_t index = h & mask(0);
    if (index >= cursor_) [[likely]]
      return {table_[0] + index, extra_of(h, extra_base(exp_[0])), 0};
    return {bucket_of(1, h), extra_of(h, extra_base(exp_[1])), 1};
  }

  [[nodiscard, gnu::flatten]] Slot locate(const Slice& key, uint64_t h) const {
    if (table_[0] == nullptr) return {};
    const auto [top, extra, t] = chain_of(h);
    for (Bucket* b = top;;) {
      for (unsigned m = b->match(tag_of(h)); m != 0; m &= m - 1) {
        const unsigned pos = lowest(m);
        if (holds(b->slots[pos], extra, key)) return {top, b, pos, t};
      }
      if (!b->chained()) return {};
      b = b->child();
    }
  }

  template <class Rng>
  Slot locate_random(Rng& rng) const {
    const RingPlace at = random_place(rng);
    auto* const top = const_cast<Bucket*>(ring_at(at.table, at.chain));
    size_t skip = at.place;
    for (Bucket* b = top;; b = b->child()) {
      for (unsigned m = b->filled(); m != 0; m &= m - 1) {
        if (skip-- == 0) return {top, b, lowest(m), at.table};
      }
    }
  }

  static uint64_t bits_of(Elem e) {
    const auto bits = std::bit_cast<uint64_t>(e);
    CHECK(bits != 0 && bits <= dict::kAddressMask);
    DCHECK((bits & kMark) == 0);
    return bits;
  }
  static Elem elem_of(uint64_t word) { return std::bit_cast<Elem>(word & kElemMask); }
  static uint8_t tag_of(uint64_t h) { return static_cast<uint8_t>(h >> 56); }
  static unsigned lowest(unsigned m) { return static_cast<unsigned>(__builtin_ctz(m)); }

  static constexpr unsigned extra_base(unsigned exp) { return dict::kSizes.extra_base[exp]; }
  // The hash bits [base, base + 16) in the place where a slot word has them.
  static uint64_t extra_of(uint64_t h, unsigned base) { return h >> base << dict::kAddressBits; }
  // The low base + 16 bits of the hash of an element in bucket `index`.
  static uint64_t known_hash(uint64_t word, size_t index, unsigned base) {
    return (index & ((uint64_t{1} << base) - 1)) | (word >> dict::kAddressBits << base);
  }
  [[gnu::always_inline]] static bool holds(uint64_t word, uint64_t extra, const Slice& key) {
    const uint64_t bits = word ^ extra;
    return bits >> dict::kAddressBits == 0 &&
           same_bytes(Traits::key(std::bit_cast<Elem>(bits & ~kMark)), key);
  }
  static void prefetch(Elem e) {
    if constexpr (requires { Traits::prefetch(e); }) {
      Traits::prefetch(e);
    } else {
      kvasir::prefetch(std::bit_cast<const void*>(e));
    }
  }
  static void prefetch_elems(const Bucket* b) {
    for (unsigned m = b->filled(); m != 0; m &= m - 1) prefetch(elem_of(b->slots[lowest(m)]));
  }
  // The class of hashes that a step of scan() covers, and the chain that holds it.
  struct ScanClass {
    unsigned table;
    uint64_t mask;
    size_t index;
  };
  [[nodiscard]] ScanClass scan_class(uint64_t cursor) const {
    const uint64_t mask0 = mask(0);
    if ((cursor & mask0) >= cursor_) return {0, mask0, static_cast<size_t>(cursor & mask0)};
    return {1, std::max(mask0, mask(1)), static_cast<size_t>(cursor & mask(1))};
  }

  // Calls f(slot word) along a chain. f may erase elements and insert others as long as rehashing is paused.
  template <bool kOnlyMarked = false, class F>
  static void for_chain(const Bucket* b, F&& f) {
    for (; b != nullptr; b = b->child()) {
      for (unsigned pos = 0; pos < dict::kSlots; pos++) {
        if ((b->filled() >> pos & 1) != 0 && (!kOnlyMarked || (b->slots[pos] & kMark) != 0)) f(b->slots[pos]);
      }
    }
  }

  // A MarkIndex numbers the chains in the order of scan(), which no resize changes. Active expiry relies on
  // that: the keys after its cursor are those that it has not seen for the longest time. This function is its
  // own inverse.
  [[nodiscard]] size_t in_scan_order(unsigned t, size_t chain) const {
    return dict::reverse_bits(chain) >> 1 >> (63 - exp_[t]);
  }
  // The first cursor from this one on whose step may emit a marked element.
  [[nodiscard]] std::optional<uint64_t> skip_unmarked(uint64_t cursor) const {
    std::optional<uint64_t> first;
    for (unsigned t = 0; t < 2; t++) {
      const size_t from = in_scan_order(t, cursor);
      const size_t at = marks_[t].next_chain(buckets(t), from);
      if (at == from) return cursor;
      if (at == dict::MarkIndex::kNoChain) continue;
      const uint64_t chain = in_scan_order(t, at);
      if (!first || scan_passed(*first, chain)) first = chain;
    }
    return first;
  }
  void count_mark(unsigned t, size_t chain) {
    const size_t chains = size_t{1} << exp_[t];
    if (!marks_[t].is_allocated()) [[unlikely]] {
      marks_[t].allocate(chains);
      if constexpr (kTracksUsage) usage_->mark_bytes += mark_bytes(t);
    }
    marks_[t].add(chains, in_scan_order(t, chain));
  }
  [[nodiscard]] size_t mark_bytes([[maybe_unused]] unsigned t) const {
    if constexpr (kHasMarks) {
      if (marks_[t].is_allocated()) return dict::MarkIndex::bytes_for(buckets(t));
    }
    return 0;
  }

  [[nodiscard]] uint64_t mask(unsigned t) const { return dict::kSizes.mask[exp_[t]]; }
  [[nodiscard]] unsigned table_of(uint64_t h) const { return (h & mask(0)) < cursor_ ? 1 : 0; }
  [[nodiscard]] Bucket* bucket_of(unsigned t, uint64_t h) const { return &table_[t][h & mask(t)]; }
  [[nodiscard]] size_t first_bucket(unsigned t) const { return t == 0 ? cursor_ : 0; }
  // Slots of an array of 2^exp buckets without children.
  static size_t capacity(unsigned exp) { return size_t{dict::kSlots} << exp; }
  // The smallest array that n elements fill to 32/35 at most.
  static unsigned exp_for(size_t n) {
    if (n > capacity(kMaxExp) / 2) return kMaxExp;
    const size_t least = (std::max<size_t>(n, 1) * 5 + 31) / 32;
    return static_cast<unsigned>(std::bit_width(least - 1));
  }

  [[gnu::always_inline]] void before_insert() {
    if (table_[0] == nullptr || table_[1] != nullptr || used_[0] >= capacity(exp_[0])) [[unlikely]]
      resize_for_insert();
  }
  [[gnu::noinline]] void resize_for_insert() {
    if (table_[0] == nullptr) {
      table_[0] = dict::child_alloc(0);  // a single bucket serves as an array of size one
      exp_[0] = 0;
      count_arrays(1);
    } else if (table_[1] != nullptr) {
      if (paused_ == 0) step(kChainsPerOp, kEmptiesPerOp);
    } else {
      grow_if_needed(used_[0] + 1);
    }
  }

  // Adds an element to a chain that does not contain it.
  void place(unsigned t, Bucket* top, uint8_t tag, uint64_t word) {
    for (Bucket* b = top;; b = b->child()) {
      const unsigned room = b->free_slots();
      if (room != 0) return b->put(lowest(room), tag, word);
      if (!b->chained()) return extend(t, top)->put(1, tag, word);
    }
  }
  // Adds a child to a full chain. Its slot 0 gets what was in its parent's last slot.
  Bucket* extend(unsigned t, Bucket* top) {
    Bucket* b = top;
    size_t children = 1;
    for (; b->chained(); b = b->child()) children++;
    most_children_[t] = static_cast<uint16_t>(std::clamp<size_t>(children, most_children_[t], UINT16_MAX));
    DCHECK(b->free_slots() == 0);
    constexpr unsigned last = dict::kSlots - 1;
    Bucket* const child = dict::child_alloc(exp_[t]);
    child->put(0, b->tags[last], b->slots[last]);
    b->drop(last);
    b->set_child(child);
    count_child(t, 1);
    return child;
  }

  // Fills all holes of a chain from its last bucket, and frees the buckets that become empty.
  void close_holes(unsigned t, Bucket* top) {
    constexpr unsigned last = dict::kSlots - 1;
    while (top->chained()) {
      Bucket* hole = top->free_slots() != 0 ? top : nullptr;
      Bucket* parent = top;
      Bucket* tail = top->child();
      for (; tail->chained(); tail = tail->child()) {
        if (hole == nullptr && tail->free_slots() != 0) hole = tail;
        parent = tail;
      }
      const unsigned m = tail->filled();
      if (m != 0 && hole == nullptr && (m & (m - 1)) != 0) return;
      if (m != 0 && hole != nullptr) {
        const unsigned from = lowest(m);
        hole->put(lowest(hole->free_slots()), tail->tags[from], tail->slots[from]);
        tail->drop(from);
        continue;
      }
      // The tail is empty, or its only element fits in the parent's link slot.
      parent->clear_child();
      if (m != 0) parent->put(last, tail->tags[lowest(m)], tail->slots[lowest(m)]);
      dict::child_free(tail);
      count_child(t, -1);
    }
  }

  bool grow_if_needed(size_t n) {
    const size_t slots = capacity(exp_[0]);
    const bool hard = n * 100 > slots * kGrowAboveHard;
    if (n * 100 <= slots * kGrowAbove || (!hard && dict::resize_policy() != dict::ResizePolicy::kAllow))
      return false;
    const unsigned exp = exp_for(n);
    if (exp <= exp_[0]) return false;
    if constexpr (requires { Traits::growth_allowed(size_t{}, 0.0); }) {
      const double fill = static_cast<double>(n) / static_cast<double>(slots);
      if (!hard && !Traits::growth_allowed(dict::table_bytes(size_t{1} << exp), fill)) return false;
    }
    return start_resize(exp);  // if allocation fails, the chains get longer and the next insert retries
  }
  bool shrink_if_needed() {
    if (used_[0] * 100 > capacity(exp_[0]) * kShrinkBelow || exp_[0] == 0) return false;
    const dict::ResizePolicy policy = dict::resize_policy();
    if (policy == dict::ResizePolicy::kForbid) return false;
    if (policy == dict::ResizePolicy::kAvoid && used_[0] * 100 > capacity(exp_[0]) * kShrinkBelowHard)
      return false;
    const unsigned least = exp_[0] > kMaxShrink ? exp_[0] - kMaxShrink : 0;
    const unsigned exp = std::max(exp_for(used_[0]), least);
    return exp < exp_[0] && start_resize(exp);
  }

  bool start_resize(unsigned exp) {
    DCHECK(table_[1] == nullptr && cursor_ == 0);
    Bucket* const table = dict::table_try_alloc(size_t{1} << exp);
    if (table == nullptr) return false;
    if (table_[0] == nullptr) {
      table_[0] = table;
      exp_[0] = static_cast<uint8_t>(exp);
      count_arrays(1);
      dict::table_presized(table, size_t{1} << exp);
      return true;
    }
    count_arrays(-1);
    table_[1] = table;
    exp_[1] = static_cast<uint8_t>(exp);
    count_arrays(1);
    if (paused_ == 0 && used_[0] + children_[0] == 0) drop_table0();
    return true;
  }

  // Moves up to `chains` chains or passes `empties` empty buckets, whichever comes first.
  void step(size_t chains, size_t empties) {
    DCHECK(table_[1] != nullptr && paused_ == 0);
    const size_t end = size_t{1} << exp_[0];
    while (chains != 0 && empties != 0) {
      if (table_[0][cursor_].meta == 0) {
        empties--;
      } else if (move_chain(cursor_)) {
        chains--;
      } else {  // only empty children, left by erases while paused
        empties -= std::min<size_t>(empties, 8);
      }
      pass_bucket();
      if (cursor_ == end || used_[0] + children_[0] == 0) return drop_table0();
    }
    // Prefetches the bucket that the next step will move.
    kvasir::prefetch(&table_[0][cursor_]);
    if (exp_[1] > exp_[0]) {
      kvasir::prefetch(&table_[1][cursor_]);
      kvasir::prefetch(&table_[1][cursor_ + end]);
    }
  }
  // Returns false if the chain had no elements.
  bool move_chain(size_t index) {
    const unsigned from = extra_base(exp_[0]);
    const unsigned to = extra_base(exp_[1]);
    const bool known = to <= from && exp_[1] <= from + kExtraBits;
    Bucket* const top = &table_[0][index];
    if (!known) for_chain(top, [](uint64_t word) { prefetch(elem_of(word)); });
    size_t moved = 0;
    [[maybe_unused]] uint32_t moved_marks = 0;
    for (Bucket* b = top; b != nullptr; b = b->child()) {
      for (unsigned m = b->filled(); m != 0; m &= m - 1) {
        const unsigned pos = lowest(m);
        const uint64_t word = b->slots[pos];
        const uint64_t h = known ? known_hash(word, index, from) : Traits::hash(Traits::key(elem_of(word)));
        place(1, bucket_of(1, h), b->tags[pos], (word & dict::kAddressMask) | extra_of(h, to));
        moved++;
        if constexpr (kHasMarks) {
          if ((word & kMark) == 0) continue;
          count_mark(1, h & mask(1));
          moved_marks++;
        }
      }
    }
    if constexpr (kHasMarks) {
      if (moved_marks != 0) marks_[0].remove(buckets(0), in_scan_order(0, index), moved_marks);
    }
    free_children(0, top);
    top->meta = 0;
    used_[0] -= moved;
    used_[1] += moved;
    return moved != 0;
  }
  // Advances past bucket cursor_ of array 0. A mapped array's pages are released as it empties.
  void pass_bucket() {
    cursor_++;
    if (cursor_ % kDiscardBuckets == 0) {
      dict::table_discard(table_[0], size_t{1} << exp_[0], cursor_ - kDiscardBuckets, kDiscardBuckets);
    }
  }
  // Array 0 is empty: array 1, if there is one, takes its place.
  void drop_table0() {
    CHECK(used_[0] == 0);
    count_arrays(-1);
    free_table(0);
    table_[0] = std::exchange(table_[1], nullptr);
    used_[0] = std::exchange(used_[1], 0);
    children_[0] = std::exchange(children_[1], 0);
    most_children_[0] = std::exchange(most_children_[1], 0);
    exp_[0] = std::exchange(exp_[1], 0);
    if constexpr (kHasMarks) marks_[0] = std::exchange(marks_[1], {});
    count_arrays(1);
    cursor_ = 0;
    if (table_[0] != nullptr) dict::table_rehash_done(table_[0], size_t{1} << exp_[0]);
  }

  // Adds the arrays to the usage totals (sign 1), or removes them before a change (sign -1).
  void count_arrays([[maybe_unused]] int sign) {
    if constexpr (kTracksUsage) {
      if (table_[0] == nullptr) return;
      const auto delta = static_cast<size_t>(sign);  // wraps around for a decrease
      const size_t first_bytes = dict::table_bytes(buckets(0));
      usage_->dicts += delta;
      usage_->array_bytes += delta * first_bytes;
      if (table_[1] == nullptr) return;
      usage_->array_bytes += delta * dict::table_bytes(buckets(1));
      usage_->rehashing += delta;
      usage_->rehashing_bytes += delta * first_bytes;
    }
  }
  void count_child(unsigned t, int sign) {
    children_[t] += static_cast<uint32_t>(sign);
    if constexpr (kTracksUsage) usage_->children += static_cast<size_t>(sign);
  }

  void free_children(unsigned t, Bucket* top) {
    for (Bucket* b = top->child(); b != nullptr;) {
      Bucket* const next = b->child();
      dict::child_free(b);
      count_child(t, -1);
      b = next;
    }
    top->clear_child();
  }
  void free_table(unsigned t) {
    if (table_[t] == nullptr) return;
    for (size_t i = first_bucket(t); children_[t] != 0; i++) free_children(t, &table_[t][i]);
    dict::table_free(table_[t], size_t{1} << exp_[t]);
    if constexpr (kTracksUsage) usage_->mark_bytes -= mark_bytes(t);
    if constexpr (kHasMarks) marks_[t].free();
  }
  void free_all() {
    count_arrays(-1);
    free_table(0);
    free_table(1);
  }

  // The chains that may hold elements form a ring of two parts: the unmoved chains of array 0, and the chains
  // of array 1 that the rehash has reached. Random sampling uses this ring, since all other chains are empty.
  [[nodiscard]] size_t ring_part(unsigned t) const {
    if (t == 0) return (size_t{1} << exp_[0]) - cursor_;
    return exp_[1] > exp_[0] ? cursor_ << (exp_[1] - exp_[0])
                             : std::min<size_t>(cursor_, size_t{1} << exp_[1]);
  }
  [[nodiscard]] const Bucket* ring_at(unsigned t, size_t i) const {
    if (t == 0) return &table_[0][cursor_ + i];
    if (exp_[1] < exp_[0]) return &table_[1][i];
    const unsigned more = exp_[1] - exp_[0];
    return &table_[1][(i >> more) | (i & ((size_t{1} << more) - 1)) << exp_[0]];
  }

  struct RingPlace {
    unsigned table;
    size_t chain;
    size_t place;  // index of the element within the chain
  };
  // The elements of a chain, counted until there are more than `enough`.
  static size_t chain_length(const Bucket* b, size_t enough) {
    size_t length = 0;
    for (; b != nullptr && length <= enough; b = b->child()) length += b->count();
    return length;
  }
  // Picks a random element by rejection sampling: a random chain and a random position, accepted if the chain
  // is that long. The positions must cover the longest chain. The average says nothing about that one:
  // erasing in scan order leaves elements whose hashes end alike, and a shrink gathers them in few chains.
  template <class Rng>
  RingPlace random_place(Rng& rng) const {
    constexpr size_t kStepsPerTry = 4;  // the cost of a try, in steps of a walk
    const unsigned t = used_[1] != 0 && rng.below(size()) >= used_[0] ? 1 : 0;
    const size_t longest = size_t{most_children_[t]} * (dict::kSlots - 1) + dict::kSlots;
    if (used_[t] < longest * kStepsPerTry || most_children_[t] == UINT16_MAX)
      return place_of_rank(t, rng.below(used_[t]));
    for (const size_t range = ring_part(t);;) {
      const size_t i = rng.below(range);
      const size_t place = rng.below(longest);
      if (place < chain_length(ring_at(t, i), place)) return {t, i, place};
    }
  }
  [[nodiscard]] RingPlace place_of_rank(unsigned t, size_t rank) const {
    for (size_t i = 0;; i++) {
      const size_t length = chain_length(ring_at(t, i), rank);
      if (rank < length) return {t, i, rank};
      rank -= length;
    }
  }

  Bucket* table_[2] = {nullptr, nullptr};
  size_t used_[2] = {0, 0};
  uint64_t cursor_ = 0;
  uint32_t children_[2] = {0, 0};
  uint16_t most_children_[2] = {0, 0};  // that any chain of the array has had
  uint16_t paused_ = 0;
  uint8_t exp_[2] = {0, 0};
  [[no_unique_address]] std::conditional_t<kTracksUsage, dict::Usage*, NoUsage> usage_{};
  [[no_unique_address]] std::conditional_t<kHasWeights, size_t, NoWeight> weight_{};
  [[no_unique_address]] std::conditional_t<kHasMarks, std::array<dict::MarkIndex, 2>, NoMarks> marks_{};
};

}  // namespace kvasir
