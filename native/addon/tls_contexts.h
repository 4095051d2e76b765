// Certificates, keys and options of TLS connections, as set by the tls-* parameters.
#pragma once

#include <memory>
#include <string>

#include "net/sockets/transport.h"
#include "tls_transport.h"

namespace kvasir {

// Which names in a client's certificate may map to an ACL user.
enum class CertificateNames : uint8_t { kNone, kCommonName, kUri };

struct TlsOptions {
  struct Identity {
    std::string certificate, key, password;
  };
  Identity server;
  Identity alternative;  // optional: a second one for accepted connections, with another type of key
  Identity client;       // for outbound connections; if either file is unset, `server` is used
  std::string ca_file, ca_directory, dh_parameters;
  std::string protocols;  // for example "TLSv1.3"; empty means TLSv1.2 and TLSv1.3
  std::string ciphers, ciphersuites, groups;
  bool prefer_server_ciphers = false;
  bool session_caching = true;
  int64_t session_cache_size = 0;  // 0: unlimited
  int64_t session_cache_timeout_s = 0;
};

class TlsContexts final : public TransportSource {
 public:
  enum class ClientCertificate : uint8_t { kNone, kOptional, kRequired };

  // Reloads the files; existing connections keep their old context. Returns an empty string, or an error
  // message if nothing was changed.
  std::string configure(const TlsOptions& options);
  // Sets whether clients need a certificate, and which of its names map to an ACL user. Applies to the
  // handshakes that complete from now on. After a change, clients cannot resume earlier sessions.
  void expect(ClientCertificate certificate, CertificateNames names) {
    if (certificate != certificate_ || names != names_) sessions_end_us_ = 0;
    certificate_ = certificate;
    names_ = names;
  }

  // For tests: behaves as if every socket were full.
  void refuse_writes(bool refusing) { refusing_ = refusing; }

  std::unique_ptr<Transport> accept(int fd) override;
  std::unique_ptr<Transport> connect(int fd) override;
  // For a link between nodes. It requires the peer's certificate, whatever expect() says.
  std::unique_ptr<Transport> for_bus(int fd, bool inbound);
  [[nodiscard]] PeerIdentity identify(const Transport& accepted) const override;

 private:
  struct Free {
    void operator()(SSL_CTX* ctx) const { SSL_CTX_free(ctx); }
  };
  using Context = std::unique_ptr<SSL_CTX, Free>;
  static Context create(const TlsOptions& options, const TlsOptions::Identity& identity, std::string* error);
  void end_sessions_if_due();

  Context server_, client_;
  Context bus_;  // accepts without the alternative certificate, if there is one
  uint64_t bus_links_ = 0;
  uint64_t session_generation_ = 0;
  uint64_t sessions_end_us_ = 0;  // on the monotonic clock
  ClientCertificate certificate_ = ClientCertificate::kRequired;
  CertificateNames names_ = CertificateNames::kNone;
  std::atomic<bool> refusing_ = false;
};

}  // namespace kvasir
