// Why clients are postponed, and how much input they hold. See docs/internals/waiting.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace kvasir {

enum class Delay : uint8_t {
  kNone,
  kPause,
  kHandover,  // of the request's slot
  kSlices,    // a long command holds a key
  kSearch,    // a search reads what the request would flush or redefine
  kThrottle,  // of replication or of a slot export
  kMigrate,
  kMemory,
  kEndedClient,  // see Delays::first_ended_client
  kDisk,         // see net/tier/cold_reads.h
};
// The names in INFO, by Delay.
inline constexpr std::array kDelayNames = {"none",     "pause",   "handover", "slices",       "search",
                                           "throttle", "migrate", "memory",   "ended_client", "disk"};

// A client's entry, from the time that its request is postponed until that is tried again.
struct ClientDelay {
  Delay reason = Delay::kNone;
  size_t input_bytes = 0;
};

class Delays {
 public:
  void set(ClientDelay* entry, ClientDelay value) {
    if (entry->reason != Delay::kNone) clients_[static_cast<size_t>(entry->reason)]--;
    if (value.reason != Delay::kNone) clients_[static_cast<size_t>(value.reason)]++;
    input_bytes_ = input_bytes_ - entry->input_bytes + value.input_bytes;
    *entry = value;
  }
  [[nodiscard]] size_t clients(Delay reason) const { return clients_[static_cast<size_t>(reason)]; }
  [[nodiscard]] size_t input_bytes() const { return input_bytes_; }

  // The id of the first client in net/connections/ended_connections.h; 0: none. Its requests wait for no
  // slices and no throttle, and the writes of other clients wait for them.
  uint64_t first_ended_client = 0;

 private:
  std::array<size_t, kDelayNames.size()> clients_{};
  size_t input_bytes_ = 0;
};

}  // namespace kvasir
