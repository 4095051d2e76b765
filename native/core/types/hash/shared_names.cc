#include "types/hash/shared_names.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <mutex>
#include <new>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/hashing/hash.h"
#include "base/memory/alloc.h"
#include "base/memory/memory_account.h"
#include "types/hash/name_census.h"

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

constinit RecentFingerprints recent_field_names, recent_name_lists;
// Guards the index of lists and each account's NameCensus.
constinit std::mutex names_mutex;

constexpr uint64_t kCensusIdleUs = 60'000'000;

// These two count an offer, and return whether it creates the list.
bool count_written_names(uint32_t fingerprint) {
  const unsigned offers = recent_name_lists.get(fingerprint) + 1;
  recent_name_lists.set(fingerprint, offers % SharedNames::kOffers);
  return offers >= SharedNames::kOffers;
}

// The caller holds names_mutex.
NameCensus& census_in_use() {
  std::shared_ptr<NameCensus>& census = MemoryAccount::current().name_census;
  if (census == nullptr) census = std::make_shared<NameCensus>();
  census->idle_since_us = 0;
  return *census;
}

// All of these hashes may have shared their names before the load. So the list is created as soon as its
// header is at most a tenth of the names seen, which is the loss if no more follow.
bool count_loaded_names(uint32_t fingerprint, size_t bytes) {
  static_assert(SharedNames::kOffers <= NameCensus::kMaxCount);
  const size_t enough = std::clamp<size_t>(10 * sizeof(SharedNames) / bytes + 1, 2, SharedNames::kOffers);
  return census_in_use().count(fingerprint, static_cast<unsigned>(enough));
}

void add_saved_bytes(int64_t bytes) {
  MemoryAccount::current().shared_names_saved.fetch_add(bytes, std::memory_order_relaxed);
}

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

// One shard of a chained hash table of all lists. Sharding keeps each resize short. The table holds no
// references: a list leaves it before it is freed.
class SharedNames::Index {
 public:
  static Index& of(uint32_t fingerprint) {
    // Never destroyed: other threads may release lists while the process exits.
    static auto* const shards = new std::array<Index, 256>;
    return (*shards)[fingerprint >> 24];
  }

  SharedNames*& chain(uint32_t fingerprint) { return chains_[fingerprint & (chains_.size() - 1)]; }
  // Bounds the cost of names that were chosen to collide.
  bool has_room(uint32_t fingerprint) {
    constexpr size_t kMaxChain = 16;
    size_t length = 0;
    for (const SharedNames* list = chain(fingerprint); list != nullptr; list = list->next_) length++;
    return length < kMaxChain;
  }
  void add(SharedNames* list) {
    if (++size_ > chains_.size()) resize(2 * chains_.size());
    link(list);
  }
  void remove(const SharedNames* list) {
    SharedNames** at = &chain(list->fingerprint_);
    while (*at != list) at = &(*at)->next_;
    *at = list->next_;
    if (--size_ < chains_.size() / 8) resize(chains_.size() / 2);
  }

 private:
  void link(SharedNames* list) { list->next_ = std::exchange(chain(list->fingerprint_), list); }
  void resize(size_t chains) {
    for (SharedNames* list : std::exchange(chains_, std::vector<SharedNames*>(chains))) {
      while (list != nullptr) link(std::exchange(list, list->next_));
    }
  }

  std::vector<SharedNames*> chains_ = {nullptr};
  size_t size_ = 0;
};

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

SharedNames* SharedNames::find(Slice names) {
  const uint32_t fingerprint = name_list_fingerprint(names);
  const std::scoped_lock lock(names_mutex);
  return find(names, fingerprint);
}

// The caller holds names_mutex.
SharedNames* SharedNames::find(Slice names, uint32_t fingerprint) {
  for (SharedNames* list = Index::of(fingerprint).chain(fingerprint); list != nullptr; list = list->next_) {
    if (list->fingerprint_ != fingerprint || list->account_ != &MemoryAccount::current() ||
        list->bytes_ != names.size || memcmp(list->data(), names.data, names.size) != 0) {
      continue;
    }
    // A list without references is about to be freed by another thread.
    for (uint64_t n = list->references(); n != 0;) {
      if (!list->references_.compare_exchange_weak(n, n + 1, std::memory_order_relaxed)) continue;
      add_saved_bytes(list->bytes_);
      return list;
    }
  }
  return nullptr;
}

SharedNames* SharedNames::offer(Slice names, size_t count, NameOrigin origin) {
  const uint32_t fingerprint = name_list_fingerprint(names);
  const std::scoped_lock lock(names_mutex);
  if (SharedNames* const known = find(names, fingerprint)) return known;
  const bool repeats = origin == NameOrigin::kLoad ? count_loaded_names(fingerprint, names.size)
                                                   : count_written_names(fingerprint);
  Index& index = Index::of(fingerprint);
  if (!repeats || !index.has_room(fingerprint)) return nullptr;
  auto* const list = new (mem_alloc(sizeof(SharedNames) + names.size)) SharedNames(names, count, fingerprint);
  index.add(list);
  add_saved_bytes(-int64_t{sizeof(SharedNames)});
  return list;
}

SharedNames* SharedNames::offer_wider(std::span<const Slice> names, size_t max_more) {
  // A list of exactly these names is better if very many hashes have them, so some still offer their own.
  constexpr unsigned kWiderOffersPerOwn = 128;
  static_assert(kMaxCount == NameFamily::kMaxNames);
  std::unique_lock lock(names_mutex);
  NameCensus& census = census_in_use();
  const NameFamily* const family = census.families.learn(names);
  if (family == nullptr || !family->is_settled() || family->list().size() > kMaxBytes) return nullptr;
  const size_t count = family->count();
  if (count == names.size() || count - names.size() > max_more) return nullptr;
  if (++census.wider_offers % kWiderOffersPerOwn == 0) return nullptr;
  const std::string list = family->list();
  lock.unlock();
  return offer(list, count, NameOrigin::kLoad);
}

void SharedNames::end_load() {
  const std::scoped_lock lock(names_mutex);
  MemoryAccount::current().name_census.reset();
}

void SharedNames::end_idle_load(uint64_t now_us) {
  const std::scoped_lock lock(names_mutex);
  std::shared_ptr<NameCensus>& census = MemoryAccount::current().name_census;
  if (census == nullptr) return;
  if (census->idle_since_us == 0) census->idle_since_us = now_us;
  if (now_us - census->idle_since_us >= kCensusIdleUs) census.reset();
}

size_t SharedNames::saved_bytes() {
  return static_cast<size_t>(std::max<int64_t>(0, MemoryAccount::current().shared_names_saved));
}

void SharedNames::retain() {
  references_.fetch_add(1, std::memory_order_relaxed);
  add_saved_bytes(bytes_);
}

void SharedNames::release() {
  // Read first: without this reference, another thread may free the list.
  const int64_t saved = bytes_;
  if (references_.fetch_sub(1, std::memory_order_acq_rel) != 1) return add_saved_bytes(-saved);
  add_saved_bytes(sizeof(SharedNames));
  {
    const std::scoped_lock lock(names_mutex);
    Index::of(fingerprint_).remove(this);
  }
  mem_free(this);
}

size_t SharedNames::footprint_per_hash() const { return mem_usable(this) / references(); }

}  // namespace kvasir
