// The slow paths of the slab allocator: filling and emptying the per-class caches, slabs and their heaps,
// objects freed by other threads, and the counters.
//
// Invariants:
// - A slab belongs to one heap and one class from slab_new to slab_retire; only the owner's thread touches
//   its bookkeeping. Its tag is written before its first object is handed out, so any thread that holds a
//   pointer into the slab may read the tag.
// - Slab::live counts objects taken from the slab: in use, in the owner's cache, or on its remote list.
// - A slab is in its heap's list for its class (`listed`) exactly while it has a free object.
#include "base/memory/alloc.h"

#include "base/check.h"
#include "base/memory/huge_page.h"
#include "base/memory/large_arena.h"
#include "base/memory/memory_account.h"
#include "base/memory/reclaim.h"
#include "base/memory/relocator.h"
#include "base/memory/slab_arena.h"
#include "base/prefetch.h"
#include "base/system/clock.h"
#include "base/threads/background.h"

#ifdef KVASIR_SLABS

#include <malloc.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <utility>
#include <vector>

namespace kvasir {
namespace alloc_detail {

Range range{0, 0, nullptr};
constinit thread_local HeapFront* tl_heap KVASIR_TLS_FAST = nullptr;

namespace {

constexpr unsigned kClassMask = (1u << kClassBits) - 1;
constexpr unsigned kMaxHeaps = (1u << (16 - kClassBits)) - 1;
static_assert(kClasses <= kClassMask);
constexpr unsigned kCollectBatch = 4096;  // objects per call of mem_collect: about 50 us
constexpr unsigned kStepBatch = 256;      // objects per step of a time slice
constexpr uint64_t kUpkeepUs = 1'000'000;
constexpr uint64_t kQuietUs = 5000;                  // a server without commands for this long counts as idle
constexpr uint64_t kCollapseIntervalUs = 5'000'000;  // between huge page collapses under load
constexpr uint32_t kNone = SlabArena::kNone;
constexpr size_t kSlabSize = SlabArena::kSlabSize;
using Release = SlabArena::Release;

struct Slab {
  void* free;     // freed objects, linked through their first word
  uint32_t prev;  // neighbours in the owner's list of the class
  uint32_t next;
  uint16_t live;
  uint16_t bumped;  // objects handed out at least once; the rest was never touched
  uint16_t capacity;
  bool listed;
};

// Frees an object outside the slabs, without counting it.
void free_large(void* p);

// Large objects that were freed on the heap's thread, for reuse. The arena would take a lock and update the
// headers of their neighbours, which are cold by then: for a SET of 16 KB that costs as much as the command.
class LargeCache {
 public:
  static constexpr size_t kMaxObject = 256 * 1024, kMaxBytes = 2 * 1024 * 1024;

  // Returns a cached object for `size` and sets *usable to its size, or returns nullptr.
  void* take(size_t size, size_t* usable) {
    const size_t want = mem_good_size(size);
    for (unsigned i = count_; i-- > 0;) {
      if (usable_[i] - want > 16) continue;  // wraps around if it is too small
      void* const p = objects_[i];
      *usable = usable_[i];
      bytes_ -= usable_[i];
      count_--;
      for (; i < count_; i++) {
        objects_[i] = objects_[i + 1];
        usable_[i] = usable_[i + 1];
      }
      return p;
    }
    return nullptr;
  }
  // Returns false if the object does not fit in the cache.
  bool keep(void* p, size_t usable) {
    if (count_ == kObjects || usable > kMaxObject || bytes_ + usable > kMaxBytes) return false;
    objects_[count_] = p;
    usable_[count_++] = usable;
    bytes_ += usable;
    return true;
  }
  void clear() {
    while (count_ > 0) free_large(objects_[--count_]);
    bytes_ = 0;
  }

 private:
  static constexpr unsigned kObjects = 32;
  size_t usable_[kObjects];
  void* objects_[kObjects];
  unsigned count_ = 0;
  size_t bytes_ = 0;
};

struct Heap : HeapFront {
  uint32_t partial[kClasses];
  LargeCache kept;
  void* pending = nullptr;  // taken from `remote`, not yet returned to the slabs
  // Bytes outside slabs; negative if this heap freed objects that other heaps allocated.
  std::atomic<int64_t> large{0};
  std::atomic<int64_t> slabs{0};
  std::atomic<bool> of_server{false};  // if false, the heap counts for the default account
  std::atomic<int64_t> active{0};      // slabs with live > 0
  std::atomic<void*> remote{nullptr};  // freed by other threads, linked through their first word
};

struct Arena {
  SlabArena chunks;
  LargeArena large;
  Slab* slabs = nullptr;  // a row for each slab of the range; written by the slab's owner
  std::mutex heaps_mutex;
  std::atomic<Heap*> heaps[kMaxHeaps + 1] = {};
  std::atomic<unsigned> heap_count{0};
  std::vector<Heap*> orphans;
};

std::atomic<uint64_t> worked_us{0};
bool is_quiet(uint64_t now_us) {
  const uint64_t worked = worked_us.load(std::memory_order_relaxed);
  return now_us > worked + kQuietUs;
}

// Lives until the process ends: objects may be freed after the last destructor.
[[gnu::noinline]] Arena* create_arena() {
  auto* fresh = new Arena;
  fresh->slabs = static_cast<Slab*>(fresh->chunks.reserve(sizeof(Slab)));
  if (range.size != 0) fresh->large.reserve(range.size / 4);
  return fresh;
}

Arena& arena() {
  static Arena* const a = create_arena();
  return *a;
}

Heap* own_heap() { return static_cast<Heap*>(tl_heap); }

uint32_t slab_of(const void* p) {
  return static_cast<uint32_t>((reinterpret_cast<uintptr_t>(p) - range.base) >> kSlabShift);
}
bool in_range(const void* p) { return reinterpret_cast<uintptr_t>(p) - range.base < range.size; }
void*& next_of(void* object) { return *static_cast<void**>(object); }

void link_slab(Arena& a, Heap* h, unsigned cls, uint32_t i) {
  Slab& s = a.slabs[i];
  DCHECK(!s.listed);
  s.prev = kNone;
  s.next = h->partial[cls];
  if (s.next != kNone) a.slabs[s.next].prev = i;
  h->partial[cls] = i;
  s.listed = true;
}

void unlink_slab(Arena& a, Heap* h, unsigned cls, uint32_t i) {
  Slab& s = a.slabs[i];
  DCHECK(s.listed);
  if (s.prev == kNone) {
    h->partial[cls] = s.next;
  } else {
    a.slabs[s.prev].next = s.next;
  }
  if (s.next != kNone) a.slabs[s.next].prev = s.prev;
  s.listed = false;
}

uint32_t slab_new(Arena& a, Heap* h, unsigned cls) {
  const uint32_t i = a.chunks.take();
  if (i == kNone) return kNone;
  a.slabs[i] = {nullptr, kNone, kNone, 0, 0, static_cast<uint16_t>(kSlabSize / kClassSize[cls]), false};
  range.tag[i] = static_cast<uint16_t>(h->tag | cls);
  bump(h->slabs, 1);
  link_slab(a, h, cls, i);
  return i;
}

void slab_retire(Arena& a, Heap* h, unsigned cls, uint32_t i, Release release = Release::kIfExcess) {
  unlink_slab(a, h, cls, i);
  DCHECK(a.slabs[i].live == 0);
  range.tag[i] = 0;
  bump(h->slabs, -1);
  a.chunks.give(i, release);
}

// Takes up to `want` objects from a listed slab, and returns their number.
unsigned slab_take(Arena& a, Heap* h, unsigned cls, uint32_t i, void** out, unsigned want) {
  Slab& s = a.slabs[i];
  unsigned n = 0;
  for (; n < want && s.free != nullptr; n++) {
    out[n] = s.free;
    s.free = next_of(s.free);
  }
  for (; n < want && s.bumped < s.capacity; n++)
    out[n] = SlabArena::start(i) + size_t{kClassSize[cls]} * s.bumped++;
  if (s.live == 0) bump(h->active, 1);
  s.live = static_cast<uint16_t>(s.live + n);
  if (s.free == nullptr && s.bumped == s.capacity) unlink_slab(a, h, cls, i);
  return n;
}

void slab_put(Arena& a, Heap* h, unsigned cls, void* p, Release release) {
  const uint32_t i = slab_of(p);
  Slab& s = a.slabs[i];
  CHECK(s.live != 0);  // double free
  next_of(p) = s.free;
  s.free = p;
  s.live--;
  if (!s.listed) link_slab(a, h, cls, i);
  if (s.live != 0) return;
  bump(h->active, -1);
  // Keep the last slab of a class, so that alternating allocations and frees do not churn slabs.
  if (h->partial[cls] != i || s.next != kNone) slab_retire(a, h, cls, i, release);
}

void flush_oldest(Heap* h, unsigned cls, unsigned n, Release release = Release::kIfExcess) {
  Arena& a = arena();
  Cache& c = h->cache[cls];
  for (unsigned i = 0; i < n; i++) slab_put(a, h, cls, c.items[i], release);
  c.count -= n;
  memmove(c.items, c.items + n, c.count * sizeof(void*));
}

// Puts up to `limit` objects that other threads have freed back into their slabs.
void collect(Heap* h, size_t limit, Release release = Release::kIfExcess) {
  while (limit > 0) {
    if (h->pending == nullptr) {
      if (h->remote.load(std::memory_order_relaxed) == nullptr) return;
      h->pending = h->remote.exchange(nullptr, std::memory_order_acquire);
    }
    for (; h->pending != nullptr && limit > 0; limit--) {
      void* const p = h->pending;
      h->pending = next_of(p);
      prefetch(h->pending);
      const unsigned cls = range.tag[slab_of(p)] ^ h->tag;
      Cache& c = h->cache[cls];
      if (c.count == c.cap) flush_oldest(h, cls, std::max(1u, c.cap / 2), release);
      c.items[c.count++] = p;
    }
  }
}

bool has_remote_frees(const Heap* h) {
  return h != nullptr && (h->pending != nullptr || h->remote.load(std::memory_order_relaxed) != nullptr);
}

// Like collect(), but stops early when slabs become empty, since releasing a slab takes system calls.
void collect_bounded(Heap* h, size_t limit) {
  constexpr size_t kStep = 16;
  constexpr int64_t kMaxEmptied = 8;
  if (!has_remote_frees(h)) return;
  const int64_t min_slabs = h->slabs.load(std::memory_order_relaxed) - kMaxEmptied;
  for (size_t n = 0; n < limit && has_remote_frees(h) && h->slabs.load(std::memory_order_relaxed) > min_slabs;
       n += kStep) {
    collect(h, kStep);
  }
}

Heap* heap_create(Arena& a) {
  const unsigned number = a.heap_count.load(std::memory_order_relaxed) + 1;
  if (number > kMaxHeaps) return nullptr;
  auto* h = new Heap;
  h->tag = number << kClassBits;
  for (unsigned cls = 0; cls < kClasses; cls++) {
    h->partial[cls] = kNone;
    h->cache[cls].count = 0;
    h->cache[cls].size = kClassSize[cls];
    h->cache[cls].cap = std::clamp<uint32_t>(32768u / kClassSize[cls], 4, kCacheMax);
  }
  a.heaps[number].store(h, std::memory_order_release);
  a.heap_count.store(number, std::memory_order_release);
  return h;
}

// Returns nullptr if there are no slabs or too many heaps.
Heap* heap_adopt() {
  Arena& a = arena();
  if (range.size == 0) return nullptr;
  const std::lock_guard lock(a.heaps_mutex);
  if (a.orphans.empty()) return heap_create(a);
  Heap* const h = a.orphans.back();
  a.orphans.pop_back();
  return h;
}

void heap_orphan(Heap* h) {
  Arena& a = arena();
  const std::lock_guard lock(a.heaps_mutex);
  a.orphans.push_back(h);
}

// Empties the heap's caches and gives its empty slabs to the arena.
void heap_purge(Heap* h) {
  Arena& a = arena();
  h->kept.clear();
  collect(h, SIZE_MAX);
  for (unsigned cls = 0; cls < kClasses; cls++) {
    flush_oldest(h, cls, h->cache[cls].count);
    for (uint32_t i = h->partial[cls]; i != kNone;) {
      const uint32_t next = a.slabs[i].next;
      if (a.slabs[i].live == 0) slab_retire(a, h, cls, i);
      i = next;
    }
  }
}

struct Totals {
  int64_t small, large, active_slabs, slabs;
};

[[gnu::always_inline]] inline Totals totals_of(const MemoryAccount& account) {
  Totals sum{account.small_bytes, account.large_bytes, 0, 0};
  const auto add = [&sum](const Heap* h) {
    sum.small += h->used.load(std::memory_order_relaxed);
    sum.large += h->large.load(std::memory_order_relaxed);
    sum.active_slabs += h->active.load(std::memory_order_relaxed);
    sum.slabs += h->slabs.load(std::memory_order_relaxed);
  };
  if (account.heap != nullptr) {
    add(static_cast<const Heap*>(account.heap));
  } else if (&account == &MemoryAccount::process_default()) {
    const Arena& a = arena();
    for (unsigned i = a.heap_count.load(std::memory_order_acquire); i > 0; i--) {
      if (const Heap* h = a.heaps[i].load(std::memory_order_relaxed); !h->of_server) add(h);
    }
  }
  return sum;
}

void count_large(int64_t n) {
  if (Heap* h = own_heap()) {
    bump(h->large, n);
  } else {
    MemoryAccount::current().large_bytes.fetch_add(n, std::memory_order_relaxed);
  }
}

void discount_slab_object(const void* p) {
  const int64_t size = kClassSize[range.tag[slab_of(p)] & kClassMask];
  if (Heap* h = own_heap()) {
    bump(h->used, -size);
  } else {
    MemoryAccount::current().small_bytes.fetch_sub(size, std::memory_order_relaxed);
  }
}

// Frees an object of any heap's slabs, without counting it.
void return_to_owner(void* p) {
  const unsigned tag = range.tag[slab_of(p)];
  CHECK(tag > kClassMask);  // the slab has an owner
  Heap* const owner = arena().heaps[tag >> kClassBits].load(std::memory_order_acquire);
  void* head = owner->remote.load(std::memory_order_relaxed);
  do {
    next_of(p) = head;
  } while (
      !owner->remote.compare_exchange_weak(head, p, std::memory_order_release, std::memory_order_relaxed));
}

bool fits_large_arena(size_t size) { return size > kMaxSlabObject && size < LargeArena::kMaxObject; }

void free_large(void* p) { arena().large.contains(p) ? arena().large.free(p) : free(p); }

// Objects with their own mapping are read sequentially. With small pages, TLB misses would dominate that.
void* with_huge_pages(void* p, size_t size) {
  if (p != nullptr && size >= LargeArena::kMaxObject && mem_huge_pages())
    ask_for_huge_pages(p, malloc_usable_size(p));
  return p;
}

// Resizes an object outside the slabs, without counting it. Returns nullptr if the caller has to copy it.
void* resize_large(void* p, size_t size) {
  if (arena().large.contains(p)) return fits_large_arena(size) && arena().large.resize(p, size) ? p : nullptr;
  return size > kMaxSlabObject ? with_huge_pages(realloc(p, size), size) : nullptr;
}

size_t non_negative(int64_t n) { return n < 0 ? 0 : static_cast<size_t>(n); }

}  // namespace

HeapFront* acquire_heap() {
  Heap* const h = heap_adopt();
  if (h == nullptr) return nullptr;
  h->of_server = true;
  MemoryAccount::process_default().small_bytes += h->used.exchange(0);
  MemoryAccount::process_default().large_bytes += h->large.exchange(0);
  return h;
}

void release_heap(HeapFront* heap) {
  if (heap == nullptr) return;
  auto* const h = static_cast<Heap*>(heap);
  heap_purge(h);
  arena().large.release_all();  // no cron may be left to do it
  h->used = h->large = 0;
  h->of_server = false;
  heap_orphan(h);
}

HeapFront* exchange_heap(HeapFront* heap) {
  HeapFront* const previous = tl_heap;
  tl_heap = heap;
  return previous;
}

void* refill(HeapFront* front, unsigned cls) {
  auto* const h = static_cast<Heap*>(front);
  Arena& a = arena();
  Cache& c = h->cache[cls];
  if (h->partial[cls] == kNone) collect_bounded(h, kCollectBatch);
  if (c.count == 0) {
    void* out[kCacheMax];
    const unsigned want = std::max(1u, c.cap / 2);
    unsigned n = 0;
    while (n < want) {
      uint32_t i = h->partial[cls];
      if (i == kNone) {
        if (n > 0) break;
        i = slab_new(a, h, cls);
        // The reserved address range is full, but malloc may have room.
        if (i == kNone) return alloc_large(kClassSize[cls]);
      }
      n += slab_take(a, h, cls, i, out + n, want - n);
    }
    // Hand them out in the order taken, so that consecutive allocations are adjacent in memory.
    for (unsigned i = 0; i < n; i++) c.items[i] = out[n - 1 - i];
    c.count = n;
  }
  bump(h->used, kClassSize[cls]);
  return c.items[--c.count];
}

void flush(HeapFront* front, unsigned cls) {
  flush_oldest(static_cast<Heap*>(front), cls, std::max(1u, front->cache[cls].cap / 2));
}

void* alloc_large(size_t size) {
  Heap* const h = own_heap();
  if (h != nullptr && size <= LargeCache::kMaxObject) {
    size_t usable;
    if (void* const p = h->kept.take(size, &usable)) {
      bump(h->large, static_cast<int64_t>(usable));
      return p;
    }
  }
  void* p = fits_large_arena(size) ? arena().large.allocate(size) : nullptr;
  if (p == nullptr) p = with_huge_pages(malloc(size == 0 ? 1 : size), size);
  if (p != nullptr) count_large(static_cast<int64_t>(mem_usable(p)));
  return p;
}

void free_other(void* p) {
  if (p == nullptr) return;
  if (!in_range(p)) {
    const size_t usable = mem_usable(p);
    count_large(-static_cast<int64_t>(usable));
    if (Heap* h = own_heap(); h == nullptr || usable <= kMaxSlabObject || !h->kept.keep(p, usable))
      free_large(p);
    return;
  }
  discount_slab_object(p);
  return_to_owner(p);
}

}  // namespace alloc_detail

using namespace alloc_detail;

void mem_return_lines(bool second) {
  const unsigned cls = second ? kSecondLine : class_of(64);
  if (Heap* h = own_heap()) flush_oldest(h, cls, h->cache[cls].count);
}

void* mem_calloc(size_t size) { return memset(mem_alloc(size), 0, size); }

[[gnu::noinline]] void* mem_realloc(void* p, size_t size) {
  if (p == nullptr) return mem_alloc(size);
  size_t have;
  if (in_range(p)) {
    const unsigned cls = range.tag[slab_of(p)] & kClassMask;
    if (size <= kMaxSlabObject && class_of(size) == cls) return p;
    have = kClassSize[cls];
  } else {
    have = mem_usable(p);
    if (void* const q = resize_large(p, size)) {
      count_large(static_cast<int64_t>(mem_usable(q)) - static_cast<int64_t>(have));
      return q;
    }
  }
  void* const q = mem_alloc(size);
  memcpy(q, p, std::min(have, size));
  mem_free(p);
  return q;
}

void mem_disown(void* p) {
  in_range(p) ? discount_slab_object(p) : count_large(-static_cast<int64_t>(mem_usable(p)));
}
void mem_free_disowned(void* p) { in_range(p) ? return_to_owner(p) : free_large(p); }

size_t mem_usable(const void* p) {
  if (in_range(p)) return kClassSize[range.tag[slab_of(p)] & kClassMask];
  return arena().large.contains(p) ? LargeArena::usable(p) : malloc_usable_size(const_cast<void*>(p));
}

size_t mem_used() {
  const MemoryAccount& account = MemoryAccount::current();
  const Totals sum = totals_of(account);
  return non_negative(sum.small + sum.large) + account.control_plane_bytes;
}

MemStats mem_stats() {
  const Totals sum = totals_of(MemoryAccount::current());
  MemStats s;
  s.used = non_negative(sum.small + sum.large);
  s.slab_live = non_negative(sum.small);
  s.large = non_negative(sum.large);
  // Servers share the large arena. Each is charged a proportional share of its waste.
  const LargeArena::Stats large = arena().large.stats();
  const double share = s.large < large.blocks ? static_cast<double>(s.large) / large.blocks : 1;
  const auto waste = static_cast<size_t>(large.waste * share);
  s.active = non_negative(sum.active_slabs) * kSlabSize + s.large + waste;
  s.mapped = arena().chunks.mapped();
  s.held = non_negative(sum.slabs) * kSlabSize + arena().chunks.dirty_bytes() + waste + large.dirty;
  return s;
}

void mem_set_huge_pages(bool on) { SlabArena::set_huge_pages(on); }
bool mem_huge_pages() { return SlabArena::huge_pages(); }

void mem_collect() { collect_bounded(own_heap(), kCollectBatch); }

void mem_return_large() {
#if defined(__GLIBC__)
  malloc_trim(0);
#endif
}

void mem_note_work(uint64_t now_us) { worked_us.store(now_us, std::memory_order_relaxed); }

// A collapse takes 0.3 to 4 ms, during which the event loop may wait on a page fault or for a CPU that it
// shares with the background thread. Collapsing a grown heap in one go stalled the loop for 30 ms, and for
// longer when spread out. So collapse while idle, and only occasionally under load, to guarantee progress.
void mem_upkeep(uint64_t now_us) {
  static std::atomic<uint64_t> next_us{0};
  static std::atomic<uint64_t> next_collapse_us{0};  // under load
  static std::atomic<bool> full_chunks{false};
  static std::atomic<bool> collapsing{false};
  Arena& a = arena();
  uint64_t due = next_us.load(std::memory_order_relaxed);
  if (now_us >= due && next_us.compare_exchange_strong(due, now_us + kUpkeepUs) && range.size != 0) {
    a.large.schedule_sweep();
    full_chunks.store(a.chunks.upkeep() || a.large.has_chunk_to_collapse(), std::memory_order_relaxed);
  }
  if (!full_chunks.load(std::memory_order_relaxed)) return;
  const bool idle = is_quiet(now_us);
  if (!idle) {
    uint64_t next = 0;
    next_collapse_us.compare_exchange_strong(next, now_us + kCollapseIntervalUs);
    if (next == 0 || now_us < next) return;
  }
  if (collapsing.exchange(true)) return;
  run_in_background([&a, idle] {
    // Under load, collapse only one page: an event loop that is stalled by a collapse would look idle.
    bool more = true;
    do {
      more = a.chunks.collapse_next() || a.large.collapse_next();
    } while (more && idle && is_quiet(mono_us()));
    full_chunks.store(more, std::memory_order_relaxed);
    next_collapse_us.store(more ? mono_us() + kCollapseIntervalUs : 0, std::memory_order_relaxed);
    collapsing.store(false);
  });
}

size_t mem_purge() {
  Arena& a = arena();
  if (Heap* h = own_heap()) heap_purge(h);
  size_t released = a.large.release_all();
  if (range.size != 0) {
    for (size_t n = 1; n != 0; released += n) n = a.chunks.release_one();
  }
  mem_return_large();
  return released;
}

bool mem_movable(const void* p) {
  if (!in_range(p)) return arena().large.contains(p) && LargeArena::usable(p) <= LargeArena::kMaxMovable;
  return tl_heap != nullptr && (range.tag[slab_of(p)] ^ tl_heap->tag) < kClasses;
}

bool mem_in_sparse_slab(const void* p, unsigned tolerance) {
  if (!mem_movable(p)) return false;
  if (!in_range(p)) return arena().large.in_sparse_chunk(p, tolerance);
  const Slab& s = arena().slabs[slab_of(p)];
  // The first slab of its class's list never counts as sparse, because it is the slab being filled.
  return s.listed && s.prev != kNone && (s.capacity - s.live) * 100U > s.live * tolerance;
}

// Bypasses the cache, which would hand out the address that the previously moved object has just freed.
void* mem_move(void* p) {
  DCHECK(mem_movable(p));
  Arena& a = arena();
  if (!in_range(p)) return a.large.move(p);
  Heap* const h = own_heap();
  const unsigned cls = range.tag[slab_of(p)] & kClassMask;
  if (h->partial[cls] == kNone && slab_new(a, h, cls) == kNone) return p;
  void* moved = nullptr;
  const unsigned taken = slab_take(a, h, cls, h->partial[cls], &moved, 1);
  CHECK(taken == 1);  // a listed slab has room
  memcpy(moved, p, kClassSize[cls]);
  slab_put(a, h, cls, p, Release::kLater);
  return moved;
}

bool mem_flush_step() {
  Heap* const h = own_heap();
  if (h == nullptr) return false;
  collect(h, kStepBatch, Release::kLater);
  if (h->pending != nullptr) return true;
  h->kept.clear();
  for (unsigned cls = 0; cls < kClasses; cls++) flush_oldest(h, cls, h->cache[cls].count, Release::kLater);
  return false;
}

bool mem_release_step() { return range.size != 0 && arena().chunks.release_one() != 0; }

bool mem_reclaim_due() { return has_remote_frees(own_heap()) || arena().large.sweeping(); }

bool mem_reclaim_step() {
  if (!has_remote_frees(own_heap())) return arena().large.sweep_step();
  collect_bounded(own_heap(), kStepBatch);
  return true;
}

namespace {
thread_local unsigned scope_depth = 0;
}

HeapScope::HeapScope() {
  if (scope_depth++ == 0) tl_heap = heap_adopt();
}

HeapScope::~HeapScope() {
  if (--scope_depth > 0 || tl_heap == nullptr) return;
  heap_orphan(own_heap());
  tl_heap = nullptr;
}

}  // namespace kvasir

#endif  // KVASIR_SLABS
