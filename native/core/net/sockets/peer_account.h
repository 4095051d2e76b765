// Asks the kernel which account has the far end of a TCP connection within this host.
#pragma once

#include <cstdint>

#include "net/sockets/address.h"

namespace kvasir {

enum class PeerAccount : uint8_t {
  kOwn,      // that of this process, or root
  kOther,    // also if the far end is closed, because the kernel then forgets its account
  kUnknown,  // the kernel does not answer such questions
};

PeerAccount account_of_peer(const SocketAddress& peer, const SocketAddress& local);

}  // namespace kvasir
