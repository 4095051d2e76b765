// A list of field names that packed hashes (packed_hash.h) share: immutable, reference-counted, and freed
// with the last of them.
//
// A list is created only after the same names have been offered several times, so names that do not repeat
// take no memory here. The tables that count offers have a bounded size: a collision costs
// sharing, never correctness or time. A list belongs to one MemoryAccount, and no other account finds it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/strings/slice.h"

namespace kvasir {

class MemoryAccount;

// Clients write hashes with the same names close together in time. A load brings them in any order: from a
// file, a full sync, a slot import or RESTORE.
enum class NameOrigin : uint8_t { kWrite, kLoad };

class SharedNames {
 public:
  static constexpr size_t kMaxCount = 64;
  static constexpr size_t kMinBytes = 16, kMaxBytes = 2048;
  // A list is created by this offer of its names, or in a load by an earlier one.
  static constexpr unsigned kOffers = 8;

  // A filter that takes constant time: whether another hash with `count` fields has recently been asked about
  // with the same `name`. `identity` tells hashes apart, so that rewriting one key does not count.
  static bool may_repeat(Slice name, size_t count, uint64_t identity);
  // Returns a new reference to the list with these encoded names, or nullptr.
  static SharedNames* find(Slice names);
  // As find(), but counts a miss, and creates the list at the last of kOffers.
  static SharedNames* offer(Slice names, size_t count, NameOrigin origin = NameOrigin::kWrite);
  // For a loaded hash that may have lost fields (name_families.h): returns a new reference to a list that has
  // these names and at most `max_more` others, or nullptr if the hash should offer its own.
  static SharedNames* offer_wider(std::span<const Slice> names, size_t max_more);
  // Frees the current account's counts of loaded names.
  static void end_load();
  // The same if they have not been used for a while, since a series of RESTOREs has no known end. Call it
  // periodically.
  static void end_idle_load(uint64_t now_us);
  // How many more bytes the current account's hashes would take with their own names.
  static size_t saved_bytes();

  void retain();
  // May be called on any thread.
  void release();

  [[nodiscard]] size_t count() const { return count_; }
  [[nodiscard]] uint32_t bytes() const { return bytes_; }
  [[nodiscard]] const uint8_t* data() const { return reinterpret_cast<const uint8_t*>(this + 1); }
  // One hash's part of the list's memory.
  [[nodiscard]] size_t footprint_per_hash() const;

 private:
  class Index;
  SharedNames(Slice names, size_t count, uint32_t fingerprint);
  static SharedNames* find(Slice names, uint32_t fingerprint);
  [[nodiscard]] uint64_t references() const { return references_.load(std::memory_order_relaxed); }

  std::atomic<uint64_t> references_{1};
  SharedNames* next_ = nullptr;  // in a chain of the Index
  const MemoryAccount* const account_;
  const uint32_t fingerprint_;
  const uint16_t count_, bytes_;
};

}  // namespace kvasir
