// Lets I/O threads send a turn's replies from where they were written. The memory of the turn's ReplyArena is
// exchanged with that of a spare one, which nothing writes or frees until its last reader is done. Only the
// counts of readers are shared between threads.
#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <vector>

#include "resp/output.h"

namespace kvasir {

class IoArenas {
  struct Spare {
    // As in Reactor: an eviction's message must not be the first to allocate this.
    Spare() { arena.shared(); }
    std::atomic<uint32_t> readers{0};
    bool used = false;  // since the last trim()
    ReplyArena arena;
  };
  struct EndLease {
    void operator()(Spare* spare) const { spare->readers--; }
  };

 public:
  // Keeps the replies valid. Any thread may end it.
  using Lease = std::unique_ptr<Spare, EndLease>;

  // Allows leases of `replies` until end(). `maxmemory` is 0 for no limit.
  void begin(ReplyArena* replies, uint64_t maxmemory) {
    const size_t bytes = replies->used();
    if (bytes > kMinLeasedBytes && bytes <= kMaxLeasedBytes) replies_ = replies;
    max_spares_ = maxmemory == 0 ? kMaxSpares : std::min(kMaxSpares, maxmemory / kMaxmemoryPerSpare);
  }
  // Returns no lease if the caller has to copy its replies.
  Lease lease() {
    if (replies_ != nullptr && current_ == nullptr) current_ = find_spare();
    if (current_ == nullptr) return nullptr;
    current_->used = true;
    current_->readers++;
    return Lease(current_);
  }
  // The arena must be reset next.
  void end() {
    if (current_ != nullptr) current_->arena.swap_memory(*replies_);
    current_ = nullptr;
    replies_ = nullptr;
  }
  // Frees the spares that were not needed since the last call.
  void trim() {
    std::erase_if(spares_, [](const auto& spare) { return !spare->used && spare->readers == 0; });
    for (const auto& spare : spares_) spare->used = false;
  }

 private:
  // Fewer bytes are not worth a whole arena, and more would stay allocated for too long.
  static constexpr size_t kMinLeasedBytes = 32 * 1024, kMaxLeasedBytes = 512 * 1024;
  // Spares count as used memory, so a small maxmemory allows fewer.
  static constexpr uint64_t kMaxSpares = 8, kMaxmemoryPerSpare = uint64_t{64} << 20;

  Spare* find_spare() {
    for (const auto& spare : spares_) {
      if (spare->readers == 0) return spare.get();
    }
    return spares_.size() < max_spares_ ? spares_.emplace_back(std::make_unique<Spare>()).get() : nullptr;
  }

  std::vector<std::unique_ptr<Spare>> spares_;
  uint64_t max_spares_ = 0;
  ReplyArena* replies_ = nullptr;
  Spare* current_ = nullptr;  // gets the memory of replies_
};

}  // namespace kvasir
