#include "base/system/subnets.h"

#include <arpa/inet.h>

#include <algorithm>

namespace kvasir {

bool Subnets::parse(const std::string& address, Subnet* out) {
  out->ipv4 = address.find(':') == std::string::npos;
  return inet_pton(out->ipv4 ? AF_INET : AF_INET6, address.c_str(), out->bytes.data()) == 1;
}

bool Subnets::add(const std::string& address, int prefix_bits) {
  Subnet subnet;
  if (!parse(address, &subnet) || prefix_bits < 0 || prefix_bits > (subnet.ipv4 ? 32 : 128)) return false;
  subnet.prefix_bits = prefix_bits;
  subnets_.push_back(subnet);
  return true;
}

bool Subnets::contains(const std::string& address) const {
  const bool mapped = address.starts_with("::ffff:") && address.find('.') != std::string::npos;
  Subnet host;
  if (!parse(mapped ? address.substr(address.rfind(':') + 1) : address, &host)) return false;
  return std::any_of(subnets_.begin(), subnets_.end(), [&](const Subnet& subnet) {
    if (subnet.ipv4 != host.ipv4) return false;
    for (int bit = 0; bit < subnet.prefix_bits; bit += 8) {
      const auto at = static_cast<size_t>(bit / 8);
      const int ignored_bits = std::max(0, bit + 8 - subnet.prefix_bits);
      if ((subnet.bytes[at] ^ host.bytes[at]) >> ignored_bits != 0) return false;
    }
    return true;
  });
}

}  // namespace kvasir
