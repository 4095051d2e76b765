// Where the routed ports lead, as the control plane last said (src/node/routes.ts).
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "net/routing/routed_port.h"

namespace kvasir {

struct RouteNode {
  std::string host;            // an IP address or a name
  int port = 0, tls_port = 0;  // 0: it has no port of that kind
  bool is_self = false;
  bool is_up = false;                  // neither its process nor its host is known to be lost
  std::vector<std::string> addresses;  // of `host`; empty until a name has been looked up

  [[nodiscard]] int port_for(RoutedPort routed) const { return routed.tls ? tls_port : port; }
  [[nodiscard]] bool is_same_server(const RouteNode& other, RoutedPort routed) const {
    return host == other.host && port_for(routed) == other.port_for(routed) && is_self == other.is_self;
  }
};

struct Routes {
  static constexpr int kNobody = -1;

  std::vector<RouteNode> nodes;
  // These two hold indexes into `nodes`. A group's primary owns every database.
  int primary = kNobody;
  std::unordered_map<int, int> owners;  // by database
  std::string source;                   // bind-source-addr if it is an IP address, else ""
  uint64_t patience_us = 0;             // how long a new socket waits for a node

  // nullptr: none is known.
  [[nodiscard]] const RouteNode* target_of(RoutedPort routed) const {
    const auto owner = owners.find(routed.database);
    const int index = owner == owners.end() ? primary : owner->second;
    return index == kNobody ? nullptr : &nodes.at(static_cast<size_t>(index));
  }
};

}  // namespace kvasir
