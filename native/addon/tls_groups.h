// Steers TLS 1.3 clients away from expensive key exchange groups.
//
// OpenSSL takes the first key share that it can use. With P-384, P-521 or a finite field, the key exchange
// costs several times as much as the rest of the handshake. If both sides also allow X25519 or P-256, the
// server asks for that instead, which may take one more round trip. It never uses a group that OpenSSL's
// configuration excludes, and does not interfere if both sides have a post-quantum group.
#pragma once

#include "openssl_api.h"

namespace kvasir {

// Enables this for a server's context, which must allow TLS 1.3.
void prefer_cheap_groups(SSL_CTX* ctx);

}  // namespace kvasir
