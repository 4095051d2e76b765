#include "tls_contexts.h"

#include <strings.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <sstream>

#include "base/system/clock.h"
#include "tls_groups.h"

namespace kvasir {

namespace {

using namespace openssl;

// Large enough for a connection's input of one turn, so that one system call reads it.
constexpr size_t kReadBuffer = 36 * 1024;

const char* or_null(const std::string& s) { return s.empty() ? nullptr : s.c_str(); }

// The first error in the queue is the root cause.
std::string reason() { return tls_error(ERR_peek_error()); }

int password_callback(char* into, int size, int /*writing*/, void* data) {
  const auto& password = *static_cast<const std::string*>(data);
  if (password.size() > static_cast<size_t>(size)) return -1;
  memcpy(into, password.data(), password.size());
  return static_cast<int>(password.size());
}

// Sets *forbidden to the OpenSSL options that disable the TLS versions not listed in `wanted`. Returns false
// if `wanted` is only blanks or names an unknown version.
bool versions(const std::string& wanted, uint64_t* forbidden) {
  const std::pair<const char*, uint64_t> all[] = {
      {"TLSv1", kNoTls1}, {"TLSv1.1", kNoTls11}, {"TLSv1.2", kNoTls12}, {"TLSv1.3", kNoTls13}};
  *forbidden = kNoTls1 | kNoTls11;
  if (wanted.empty()) return true;
  *forbidden |= kNoTls12 | kNoTls13;
  std::istringstream words(wanted);
  for (std::string word; words >> word;) {
    const auto* const found = std::find_if(std::begin(all), std::end(all), [&](const auto& version) {
      return strcasecmp(version.first, word.c_str()) == 0;
    });
    if (found == std::end(all)) return false;
    *forbidden &= ~found->second;
  }
  return *forbidden != (kNoTls1 | kNoTls11 | kNoTls12 | kNoTls13);
}

// Returns an error message, or an empty string.
std::string load_identity(SSL_CTX* ctx, const TlsOptions::Identity& identity) {
  std::string error;
  SSL_CTX_set_default_passwd_cb_userdata(ctx, const_cast<std::string*>(&identity.password));
  if (SSL_CTX_use_certificate_chain_file(ctx, identity.certificate.c_str()) <= 0) {
    error = "Failed to load certificate: " + identity.certificate + ": " + reason();
  } else if (SSL_CTX_use_PrivateKey_file(ctx, identity.key.c_str(), kFilePem) <= 0) {
    error = "Failed to load private key: " + identity.key + ": " + reason();
  } else if (SSL_CTX_check_private_key(ctx) <= 0) {
    // OpenSSL keeps one certificate and key for each type of key, so loading the key did not detect that the
    // certificate is for another type of key.
    ERR_clear_error();
    error = "Failed to load private key: " + identity.key + ": it does not match " + identity.certificate;
  }
  // The password is freed with the options, so OpenSSL must not keep a pointer to it.
  SSL_CTX_set_default_passwd_cb_userdata(ctx, nullptr);
  return error;
}

// Like load_identity(), but fails if the key has the same algorithm as the first identity's, because OpenSSL
// then replaces the first.
std::string load_second_identity(SSL_CTX* ctx, const TlsOptions::Identity& identity) {
  if (std::string error = load_identity(ctx, identity); !error.empty()) return error;
  const bool has_two = SSL_CTX_ctrl(ctx, kCtrlSetCurrentCert, kCertSetFirst, nullptr) == 1 &&
                       SSL_CTX_ctrl(ctx, kCtrlSetCurrentCert, kCertSetNext, nullptr) == 1;
  return has_two ? "" : "tls-cert-file and tls-alt-cert-file must use different key algorithms.";
}

// Returns an error message, or an empty string.
std::string read_dh_parameters(SSL_CTX* ctx, const std::string& file) {
  BIO* const bio = BIO_new_file(file.c_str(), "r");
  if (bio == nullptr) {
    const int error = errno;
    ERR_clear_error();
    return "Failed to load " + file + ": " + strerror(error);
  }
  EVP_PKEY* const parameters = PEM_read_bio_Parameters(bio, nullptr);
  BIO_free(bio);
  if (parameters == nullptr) {
    ERR_clear_error();
    return file + ": failed to read DH params.";
  }
  if (SSL_CTX_set0_tmp_dh_pkey(ctx, parameters) > 0) return {};
  EVP_PKEY_free(parameters);
  return "Failed to load DH params file: " + file + ": " + reason();
}

std::string common_name(const X509* certificate) {
  const X509_NAME* subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, kNidCommonName, -1);
  if (at < 0) return {};
  unsigned char* text = nullptr;
  const int size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size < 0) return {};
  // An embedded NUL is kept, so that the name matches no user.
  std::string name(reinterpret_cast<const char*>(text), static_cast<size_t>(size));
  CRYPTO_free(text, "", 0);
  return name;
}

std::vector<std::string> uris(const X509* certificate) {
  std::vector<std::string> found;
  auto* const names =
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, kNidSubjectAltName, nullptr, nullptr));
  if (names == nullptr) return found;
  const auto* const list = reinterpret_cast<const OPENSSL_STACK*>(names);
  for (int i = 0; i < OPENSSL_sk_num(list); i++) {
    int type = 0;
    const void* value =
        GENERAL_NAME_get0_value(static_cast<const GENERAL_NAME_st*>(OPENSSL_sk_value(list, i)), &type);
    if (type != kGeneralNameUri) continue;
    const auto* uri = static_cast<const ASN1_STRING*>(value);
    found.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                       static_cast<size_t>(ASN1_STRING_length(uri)));
  }
  GENERAL_NAMES_free(names);
  return found;
}

bool trusts_client(const SSL_CTX* ctx, const SSL* ssl) {
  X509_STORE_CTX* const check = X509_STORE_CTX_new();
  const bool trusted = check != nullptr &&
                       X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(ctx), SSL_get0_peer_certificate(ssl),
                                           SSL_get_peer_cert_chain(ssl)) == 1 &&
                       X509_STORE_CTX_set_default(check, "ssl_client") == 1 && X509_verify_cert(check) == 1;
  X509_STORE_CTX_free(check);
  ERR_clear_error();
  return trusted;
}

}  // namespace

TlsContexts::Context TlsContexts::create(const TlsOptions& options, const TlsOptions::Identity& identity,
                                         std::string* error) {
  const auto failed = [error](std::string why) {
    *error = std::move(why);
    return Context();
  };
  uint64_t forbidden = 0;
  if (!versions(options.protocols, &forbidden)) {
    return failed(
        "Invalid tls-protocols specified. Use a combination of 'TLSv1', 'TLSv1.1', 'TLSv1.2' and 'TLSv1.3'.");
  }
  ERR_clear_error();
  Context context(SSL_CTX_new(TLS_method()));
  SSL_CTX* const ctx = context.get();
  if (ctx == nullptr) return failed("Failed to create a TLS context: " + reason());
  SSL_CTX_set_options(ctx, kNoSsl3 | kNoCompression | kNoRenegotiation | forbidden);
  // Only if TLS 1.3 is allowed: in earlier versions, restricting the key exchange groups would also restrict
  // the curves of client certificates.
  if ((forbidden & kNoTls13) == 0 && options.groups.empty()) prefer_cheap_groups(ctx);
  // Idle connections need no buffers.
  SSL_CTX_ctrl(ctx, kCtrlMode, kModeReleaseBuffers, nullptr);
  SSL_CTX_ctrl(ctx, kCtrlReadAhead, 1, nullptr);
  SSL_CTX_set_default_read_buffer_len(ctx, kReadBuffer);
  SSL_CTX_set_verify(ctx, kVerifyPeer | kVerifyFailIfNoPeerCert, nullptr);
  SSL_CTX_set_default_passwd_cb(ctx, password_callback);
  if (std::string why = load_identity(ctx, identity); !why.empty()) return failed(std::move(why));
  const bool authorities = !options.ca_file.empty() || !options.ca_directory.empty();
  if (authorities &&
      SSL_CTX_load_verify_locations(ctx, or_null(options.ca_file), or_null(options.ca_directory)) <= 0) {
    return failed("Failed to configure CA certificate(s) file/directory: " + reason());
  }
  if (!options.ciphers.empty() && SSL_CTX_set_cipher_list(ctx, options.ciphers.c_str()) <= 0) {
    ERR_clear_error();
    return failed("Failed to configure ciphers: " + options.ciphers);
  }
  if (!options.ciphersuites.empty() && SSL_CTX_set_ciphersuites(ctx, options.ciphersuites.c_str()) <= 0) {
    ERR_clear_error();
    return failed("Failed to configure ciphersuites: " + options.ciphersuites);
  }
  if (!options.groups.empty() &&
      SSL_CTX_ctrl(ctx, openssl::kCtrlGroupsList, 0, const_cast<char*>(options.groups.c_str())) <= 0) {
    ERR_clear_error();
    return failed("Failed to configure TLS groups: " + options.groups);
  }
  return context;
}

std::string TlsContexts::configure(const TlsOptions& options) {
  std::string error;
  Context server = create(options, options.server, &error);
  if (server == nullptr) return error;
  SSL_CTX* const ctx = server.get();
  const bool has_alternative = !options.alternative.certificate.empty();
  if (has_alternative) error = load_second_identity(ctx, options.alternative);
  if (!error.empty()) return error;
  if (options.session_caching) {
    SSL_CTX_ctrl(ctx, kCtrlSessionCacheMode, kSessionCacheServer, nullptr);
    SSL_CTX_ctrl(ctx, kCtrlSessionCacheSize, options.session_cache_size, nullptr);
    SSL_CTX_set_timeout(ctx, options.session_cache_timeout_s);
  } else {
    SSL_CTX_ctrl(ctx, kCtrlSessionCacheMode, kSessionCacheOff, nullptr);
    // Session tickets would allow resumption even with the cache off.
    SSL_CTX_set_options(ctx, kNoTicket);
    SSL_CTX_set_num_tickets(ctx, 0);
  }
  Context bus = has_alternative ? create(options, options.server, &error) : nullptr;
  if (!error.empty()) return error;
  for (SSL_CTX* const accepting : {ctx, bus.get()}) {
    if (accepting == nullptr) continue;
    if (options.prefer_server_ciphers) SSL_CTX_set_options(accepting, kCipherServerPreference);
    if (options.dh_parameters.empty()) {
      SSL_CTX_ctrl(accepting, kCtrlTmpDhAuto, 1, nullptr);
    } else if (error = read_dh_parameters(accepting, options.dh_parameters); !error.empty()) {
      return error;
    }
  }
  Context client;
  const bool has_client = !options.client.certificate.empty() && !options.client.key.empty();
  // Outgoing connections never present the alternative certificate.
  if (has_client || has_alternative) {
    client = create(options, has_client ? options.client : options.server, &error);
    if (client == nullptr) return error;
  }
  server_ = std::move(server);
  client_ = std::move(client);
  bus_ = std::move(bus);
  sessions_end_us_ = 0;
  return {};
}

// OpenSSL resumes a session only under the id context that created it, and does not verify the certificate
// again. In TLS 1.3 each resumption also yields a fresh ticket, so without a new id context a client could
// outlast the expiry of its certificate.
void TlsContexts::end_sessions_if_due() {
  const uint64_t now = mono_us();
  if (now < sessions_end_us_) return;
  constexpr long kOpenSslDefaultSeconds = 7200;
  const long seconds = SSL_CTX_get_timeout(server_.get());
  sessions_end_us_ = now + static_cast<uint64_t>(seconds > 0 ? seconds : kOpenSslDefaultSeconds) * 1000000;
  session_generation_++;
  SSL_CTX_set_session_id_context(server_.get(), reinterpret_cast<const unsigned char*>(&session_generation_),
                                 sizeof session_generation_);
}

std::unique_ptr<Transport> TlsContexts::accept(int fd) {
  if (server_ == nullptr) return nullptr;
  end_sessions_if_due();
  SSL* const ssl = SSL_new(server_.get());
  if (ssl == nullptr) return nullptr;
  if (certificate_ != ClientCertificate::kRequired) {
    SSL_set_verify(ssl, certificate_ == ClientCertificate::kNone ? kVerifyNone : kVerifyPeer, nullptr);
  }
  SSL_set_accept_state(ssl);
  return std::make_unique<TlsTransport>(ssl, fd, &refusing_);
}

std::unique_ptr<Transport> TlsContexts::connect(int fd) {
  SSL_CTX* const ctx = client_ == nullptr ? server_.get() : client_.get();
  SSL* const ssl = ctx == nullptr ? nullptr : SSL_new(ctx);
  if (ssl == nullptr) return nullptr;
  SSL_set_connect_state(ssl);
  return std::make_unique<TlsTransport>(ssl, fd, &refusing_);
}

std::unique_ptr<Transport> TlsContexts::for_bus(int fd, bool inbound) {
  static const std::atomic<bool> kNeverRefusing = false;
  const Context& own = inbound ? bus_ : client_;
  SSL* const ssl = server_ == nullptr ? nullptr : SSL_new((own == nullptr ? server_ : own).get());
  if (ssl == nullptr) return nullptr;
  if (inbound) {
    // No session has this id context, so a client of tls-port cannot resume its way past the verification.
    const uint64_t context[2] = {++bus_links_, 0};
    SSL_set_session_id_context(ssl, reinterpret_cast<const unsigned char*>(context), sizeof context);
    SSL_set_num_tickets(ssl, 0);
    SSL_set_accept_state(ssl);
  } else {
    SSL_set_connect_state(ssl);
  }
  return std::make_unique<TlsTransport>(ssl, fd, &kNeverRefusing);
}

PeerIdentity TlsContexts::identify(const Transport& accepted) const {
  PeerIdentity peer;
  if (certificate_ == ClientCertificate::kNone) return peer;
  const SSL* const ssl = static_cast<const TlsTransport&>(accepted).ssl();
  const X509* const certificate = SSL_get0_peer_certificate(ssl);
  if (certificate == nullptr) {
    if (certificate_ == ClientCertificate::kRequired) peer.refusal = "a client certificate is required";
  } else if (SSL_get_SSL_CTX(ssl) != server_.get() && !trusts_client(server_.get(), ssl)) {
    peer.refusal = "the client certificate is no longer trusted";
  } else if (names_ == CertificateNames::kUri) {
    peer.names = uris(certificate);
  } else if (names_ == CertificateNames::kCommonName) {
    if (std::string name = common_name(certificate); !name.empty()) peer.names.push_back(std::move(name));
  }
  return peer;
}

}  // namespace kvasir
