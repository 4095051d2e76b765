// The memory of clients, for INFO and maxmemory-clients. A client is measured at the end of each event loop
// turn in which its memory may have changed, and under maxmemory-clients also after each command,
// unless that is plain (engine/dispatcher.h) and leaves little output.
//
// Each client's last measured size is part of the sum for its group. An evictable client is also in one of
// several lists, one for each power of two in size. So reading a sum, updating a client and finding one of
// the largest (within a factor of two) take constant time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>

namespace kvasir {

struct Client;

// kNormal includes Pub/Sub clients.
enum class ClientGroup : uint8_t { kNormal, kPrimary, kReplica, kSlotImport, kSlotExport };

// A client's last measured size and its place in the lists.
struct ClientAccount {
  size_t bytes = 0;
  ClientGroup group = ClientGroup::kNormal;
  bool unauthenticated = false;
  int8_t list = -1;  // -1: none
  Client* before = nullptr;
  Client* after = nullptr;
};

class ClientMemory {
 public:
  // Measures the client. Does nothing once it is closed.
  void update(Client& c);
  // Removes the client from the sums and lists.
  void forget(Client& c);
  [[nodiscard]] size_t bytes(ClientGroup group) const { return sums_[static_cast<size_t>(group)]; }
  // The memory that counts against maxmemory-clients: normal and Pub/Sub clients, whether or not they may be
  // evicted.
  [[nodiscard]] size_t limited_bytes() const;
  // The part of the sums that belongs to clients that have not authenticated.
  [[nodiscard]] size_t unauthenticated_bytes() const { return unauthenticated_; }
  // The first client in the highest non-empty size list, or nullptr if no client is evictable.
  [[nodiscard]] Client* largest() const;
  // Aborts unless the sums and lists match the accounts of exactly these clients.
  void verify(const std::map<uint64_t, Client*>& clients) const;

 private:
  static constexpr int kLists = 64;
  static constexpr int kGroups = 5;
  struct List {
    Client* first = nullptr;
    Client* last = nullptr;
  };
  void link(Client& c, int list);
  void unlink(Client& c);

  std::array<size_t, kGroups> sums_{};
  size_t unauthenticated_ = 0;
  std::array<List, kLists> lists_{};
  uint64_t filled_ = 0;  // bit i: list i has a client
};

// Converts maxmemory-clients to bytes; a negative value is a percentage of maxmemory. Returns 0 for no limit.
size_t client_memory_limit(int64_t maxmemory_clients, int64_t maxmemory);

}  // namespace kvasir
