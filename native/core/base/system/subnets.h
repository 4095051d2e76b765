// A list of IPv4 and IPv6 subnets.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace kvasir {

class Subnets {
 public:
  // False if the address is invalid or shorter than the prefix.
  bool add(const std::string& address, int prefix_bits);
  [[nodiscard]] bool empty() const { return subnets_.empty(); }
  // False for text that is not an address. An IPv4-mapped IPv6 address counts as IPv4.
  [[nodiscard]] bool contains(const std::string& address) const;

 private:
  struct Subnet {
    std::array<uint8_t, 16> bytes{};
    bool ipv4 = false;
    int prefix_bits = 0;
  };
  static bool parse(const std::string& address, Subnet* out);

  std::vector<Subnet> subnets_;
};

}  // namespace kvasir
