#include "base/memory/large_arena.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <random>
#include <thread>
#include <vector>

#include "base/memory/alloc.h"
#include "check.h"

using namespace kvasir;
using alloc_detail::LargeArena;

namespace {

constexpr size_t kMb = 1 << 20;

struct Arena : LargeArena {
  explicit Arena(size_t bytes = 256 * kMb) { reserve(bytes); }
  ~Arena() { release_all(); }
  // Allocates an object and fills it with a nonzero byte, since a released page reads as 0.
  void* make(size_t size, uint64_t seed = 0) {
    void* const p = allocate(size);
    return memset(p, static_cast<int>(seed % 255 + 1), usable(p));
  }
  void sweep() {
    schedule_sweep();
    while (sweep_step()) {
    }
  }
};

bool intact(const void* p, size_t size) {
  const auto* const bytes = static_cast<const char*>(p);
  return bytes[0] != 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
}

// Resident bytes from the page of `first` on.
size_t resident_bytes(const void* first, size_t bytes) {
  const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  std::vector<unsigned char> pages(bytes / page);
  CHECK_EQ(
      mincore(reinterpret_cast<void*>(reinterpret_cast<uintptr_t>(first) / page * page), bytes, pages.data()),
      0);
  return page * std::ranges::count_if(pages, [](unsigned char p) { return (p & 1) != 0; });
}

void random_operations(Arena* arena, uint64_t seed) {
  std::mt19937_64 rng(seed);
  std::vector<void*> objects(200);
  for (int i = 0; i < 6000; i++) {
    const size_t size = kMaxSlabObject + 1 + rng() % (rng() % 300 == 0 ? 5 * kMb : 30'000);
    void*& p = objects[rng() % objects.size()];
    if (p == nullptr) p = arena->make(size, rng());
    const size_t had = Arena::usable(p);
    CHECK(intact(p, had));
    CHECK_EQ(reinterpret_cast<uintptr_t>(p) % 16, 0U);
    const uint64_t choice = rng() % 16;
    if (choice < 6) {
      arena->free(p);
      p = nullptr;
    } else if (choice < 10 && arena->resize(p, size)) {
      CHECK(Arena::usable(p) >= size && intact(p, std::min(had, size)));
      memset(p, i % 255 + 1, Arena::usable(p));
    } else if (choice < 13 && had <= Arena::kMaxMovable) {
      p = arena->move(p);
    } else if (choice == 13) {
      arena->release_all();
    } else if (choice == 14) {
      arena->sweep();
    }
  }
  for (void* p : objects) {
    if (p != nullptr) arena->free(p);
  }
}

}  // namespace

TEST(concurrent_operations_keep_contents_and_counters) {
  Arena arena;
  const Arena::Stats empty = arena.stats();
  std::thread other(random_operations, &arena, 1);
  random_operations(&arena, 2);
  other.join();
  arena.release_all();
  CHECK_EQ(arena.stats().blocks, empty.blocks);
  CHECK_EQ(arena.stats().waste, empty.waste);
  CHECK_EQ(arena.stats().dirty, 0U);
}

TEST(moves_pack_objects_and_the_statistics_match_the_kernel) {
  Arena arena;
  std::vector<void*> objects(4000);
  for (void*& p : objects) p = arena.make(9000);
  const void* const first = objects[0];
  CHECK(!arena.in_sparse_chunk(first, 5));
  for (size_t i = 0; i < objects.size(); i++) {
    if (i % 10 != 0) arena.free(objects[i]);
  }
  CHECK(arena.stats().waste > arena.stats().blocks / 3);
  for (size_t i = 0; i < objects.size(); i += 10) {
    if (arena.in_sparse_chunk(objects[i], 5)) objects[i] = arena.move(objects[i]);
  }
  CHECK(arena.stats().waste < arena.stats().blocks / 4);
  arena.release_all();
  CHECK(resident_bytes(first, 34 * kMb) <= arena.stats().blocks + arena.stats().waste);
  for (size_t i = 0; i < objects.size(); i += 10) CHECK(intact(objects[i], 9000));
}

TEST(only_pages_that_stay_unused_are_swept) {
  Arena arena;
  for (int i = 0; i < 3; i++) {
    arena.free(arena.make(10 * kMb));
    arena.sweep();
    CHECK(arena.stats().dirty >= 10 * kMb);
  }
  arena.sweep();
  CHECK_EQ(arena.stats().dirty, 0U);
}

TEST(a_full_range_refuses_and_reuses_merged_gaps) {
  Arena arena(4 * kMb);
  void* const a = arena.make(kMb);
  void* const b = arena.make(kMb);
  void* const c = arena.make(kMb);
  CHECK(arena.allocate(kMb) == nullptr);
  CHECK(!arena.resize(c, 2 * kMb));
  arena.free(a);
  arena.free(b);
  CHECK(arena.allocate(2 * kMb) == a);
}

TEST_MAIN()
