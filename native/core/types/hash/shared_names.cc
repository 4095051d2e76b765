#include "types/hash/shared_names.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <mutex>
#include <new>

#include "base/alloc.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/memory_account.h"

namespace kvasir {

namespace {

// Remembers a 16-bit note for each of the recent fingerprints. Servers on different threads may overwrite
// each other's notes.
class RecentFingerprints {
 public:
  // 0 for a fingerprint without a note.
  [[nodiscard]] unsigned get(uint32_t fingerprint) const {
    const uint32_t note = slots_[fingerprint % kSlots].load(std::memory_order_relaxed) ^ (fingerprint & kTag);
    return (note & kTag) == 0 ? note : 0;
  }
  void set(uint32_t fingerprint, unsigned note) {
    slots_[fingerprint % kSlots].store((fingerprint & kTag) | note, std::memory_order_relaxed);
  }

 private:
  static constexpr uint32_t kSlots = 4096, kTag = 0xffff0000;
  std::array<std::atomic<uint32_t>, kSlots> slots_{};
};

// A set-associative cache of the lists. It holds no references: a list leaves it before it is freed.
struct NameListCache {
  using Ways = std::array<SharedNames*, 4>;
  Ways& ways_of(uint32_t fingerprint) { return sets[fingerprint % sets.size()]; }

  std::mutex mutex;
  std::array<Ways, 2048> sets{};
};

constinit RecentFingerprints recent_field_names, recent_name_lists;
constinit NameListCache name_lists;

uint64_t fold_product(uint64_t v) {
  const unsigned __int128 product = static_cast<unsigned __int128>(v) * 0x9e3779b97f4a7c15U;
  return static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64);
}

uint32_t name_fingerprint(Slice text, uint64_t seed) {
  uint64_t h = fold_product(seed);
  size_t at = 0;
  for (; at + 8 <= text.size; at += 8) h = fold_product(h ^ hash_detail::load64(text.data + at));
  return static_cast<uint32_t>(fold_product(h ^ hash_detail::load_tail(text.data + at, text.size - at)));
}

uint32_t name_list_fingerprint(Slice names) {
  return name_fingerprint(names, reinterpret_cast<uintptr_t>(&MemoryAccount::current()));
}

}  // namespace

SharedNames::SharedNames(Slice names, size_t count, uint32_t fingerprint)
    : account_(&MemoryAccount::current()),
      fingerprint_(fingerprint),
      count_(static_cast<uint16_t>(count)),
      bytes_(static_cast<uint16_t>(names.size)) {
  DCHECK(count <= kMaxCount && names.size <= kMaxBytes);
  memcpy(const_cast<uint8_t*>(data()), names.data, names.size);
}

bool SharedNames::may_repeat(Slice name, size_t count, uint64_t identity) {
  // The note is an odd number that stands for the only hash so far, or kSeveralHashes.
  constexpr unsigned kSeveralHashes = 2;
  const uint32_t fingerprint = name_fingerprint(name, count);
  const unsigned note = recent_field_names.get(fingerprint);
  if (note == kSeveralHashes) return true;
  const unsigned own = static_cast<uint16_t>(identity) | 1U;
  const bool repeats = note != 0 && note != own;
  recent_field_names.set(fingerprint, repeats ? kSeveralHashes : own);
  return repeats;
}

SharedNames* SharedNames::find(Slice names) { return find(names, name_list_fingerprint(names)); }

SharedNames* SharedNames::find(Slice names, uint32_t fingerprint) {
  const std::scoped_lock lock(name_lists.mutex);
  for (SharedNames* list : name_lists.ways_of(fingerprint)) {
    if (list == nullptr || list->fingerprint_ != fingerprint || list->account_ != &MemoryAccount::current() ||
        list->bytes_ != names.size || memcmp(list->data(), names.data, names.size) != 0) {
      continue;
    }
    // A list without references is about to be freed by another thread.
    for (uint64_t n = list->references(); n != 0;) {
      if (list->references_.compare_exchange_weak(n, n + 1, std::memory_order_relaxed)) return list;
    }
  }
  return nullptr;
}

SharedNames* SharedNames::offer(Slice names, size_t count) {
  const uint32_t fingerprint = name_list_fingerprint(names);
  if (SharedNames* const known = find(names, fingerprint)) return known;
  const unsigned offers = recent_name_lists.get(fingerprint) + 1;
  recent_name_lists.set(fingerprint, offers % kOffers);
  if (offers < kOffers) return nullptr;

  auto* const list = new (mem_alloc(sizeof(SharedNames) + names.size)) SharedNames(names, count, fingerprint);
  const std::scoped_lock lock(name_lists.mutex);
  // Takes a free way, or that of the least used list, which its hashes keep.
  NameListCache::Ways& ways = name_lists.ways_of(fingerprint);
  *std::ranges::min_element(
      ways, {}, [](const SharedNames* other) { return other == nullptr ? 0 : other->references(); }) = list;
  return list;
}

void SharedNames::release() {
  if (references_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  {
    const std::scoped_lock lock(name_lists.mutex);
    for (SharedNames*& way : name_lists.ways_of(fingerprint_)) {
      if (way == this) way = nullptr;
    }
  }
  mem_free(this);
}

size_t SharedNames::footprint_per_hash() const { return mem_usable(this) / references(); }

}  // namespace kvasir
