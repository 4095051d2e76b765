// The core's interface to TLS, a layer between a connection and its socket. The addon implements it
// (native/addon/tls_transport.cc).
#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include <memory>
#include <string>
#include <vector>

namespace kvasir {

// Uses a non-blocking socket that it does not own and that must outlive it. The destructor sends close_notify
// to the peer.
class Transport {
 public:
  enum class Handshake : uint8_t { kGoesOn, kDone, kFailed };

  virtual ~Transport() = default;

  // Advances the handshake as far as the received input allows. Until the handshake is done, the only other
  // call allowed is send() without parts. Any thread may call it, as long as no other thread uses the
  // transport.
  virtual Handshake shake_hands() = 0;

  // Like readv(). A short read means that the socket is drained.
  virtual ssize_t receive(const iovec* parts, int count) = 0;
  // The next receive() will report EOF or an error, for which the socket will raise no further event.
  [[nodiscard]] virtual bool ended() const = 0;

  // Like writev(), but accepted bytes may stay buffered here: see unsent(). Without parts, it flushes that
  // buffer and returns 0 once it is empty.
  virtual ssize_t send(const iovec* parts, int count) = 0;
  // Buffered output is waiting for the socket to become writable.
  [[nodiscard]] virtual bool unsent() const = 0;

  // The last TLS error, valid when errno is EPROTO.
  [[nodiscard]] virtual const std::string& error() const = 0;
};

struct PeerIdentity {
  std::string refusal;  // why the peer is not trusted; empty if it is
  // The names in the peer's certificate that may map to an ACL user, in order.
  std::vector<std::string> names;
};

// Makes transports with the current certificates.
class TransportSource {
 public:
  virtual ~TransportSource() = default;
  // For an inbound or an outbound connection. Returns nullptr if TLS is not configured for it.
  virtual std::unique_ptr<Transport> accept(int fd) = 0;
  virtual std::unique_ptr<Transport> connect(int fd) = 0;
  // Checks the peer of an accepted transport, after its handshake, against the current settings, which may
  // have changed since accept().
  [[nodiscard]] virtual PeerIdentity identify(const Transport& accepted) const = 0;
};

}  // namespace kvasir
