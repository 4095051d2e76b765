// The slot owners as published by the control plane (src/cluster), so that requests are routed without
// calling into JavaScript.
#pragma once

#include <bitset>
#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/hashing/crc16.h"

namespace kvasir {

// A node's "host:port" for redirections. The form depends on whether the client uses TLS and IPv6.
struct NodeEndpoints {
  std::string plain, plain_ipv6, tls, tls_ipv6;
  [[nodiscard]] const std::string& of(bool over_tls, bool over_ipv6) const {
    if (over_tls) return over_ipv6 ? tls_ipv6 : tls;
    return over_ipv6 ? plain_ipv6 : plain;
  }
};

class ClusterMap {
 public:
  static constexpr int kNobody = -1;

  // Nodes are indexes into `nodes`. `owners` has kSlotCount entries, each a node or kNobody. `primary` is our
  // primary, or this node if it is not a replica. Slots in a manual migration map to their target or source.
  struct State {
    std::vector<NodeEndpoints> nodes;
    std::vector<int16_t> owners = std::vector<int16_t>(kSlotCount, kNobody);
    std::unordered_map<int, int> migrating, importing;
    int myself = kNobody;
    int primary = kNobody;
    bool up = false;  // this node's view of the cluster state
    // Whole databases below this number are served whatever `up` says. 0 while this node's shard is down.
    int served_databases = 0;
  };

  // served() is false for the `withheld` slots, whose requests need a closer look.
  void set(State state, std::vector<int> withheld = {});
  [[nodiscard]] const State& state() const { return state_; }
  [[nodiscard]] bool up() const { return state_.up; }
  [[nodiscard]] bool primary() const { return state_.primary == state_.myself; }
  [[nodiscard]] int owner(int slot) const { return state_.owners[static_cast<size_t>(slot)]; }
  // Whether our shard owns the slot.
  [[nodiscard]] bool in_shard(int slot) const {
    return owner(slot) != kNobody && owner(slot) == state_.primary;
  }
  // Whether every request for the slot is served here: we own it, it is not being migrated, and the cluster
  // is up.
  [[nodiscard]] bool served(int slot) const { return served_[static_cast<size_t>(slot)]; }
  // The same for a whole database, which does not need the other shards.
  [[nodiscard]] bool serves_whole_database(int db) const {
    return db < state_.served_databases && primary() && owner(slot_of_whole_database(db)) == state_.myself;
  }
  [[nodiscard]] bool migrating(int slot) const { return state_.migrating.contains(slot); }
  [[nodiscard]] bool importing(int slot) const { return state_.importing.contains(slot); }
  [[nodiscard]] int target(int slot) const { return state_.migrating.at(slot); }
  [[nodiscard]] const NodeEndpoints& endpoints(int node) const {
    return state_.nodes[static_cast<size_t>(node)];
  }

 private:
  State state_;
  std::vector<int> withheld_;
  std::bitset<kSlotCount> served_;
};

}  // namespace kvasir
