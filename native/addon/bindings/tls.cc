// Implements src/native/tls.ts.
#include <cstdio>

#include "generated.h"

namespace kvasir::js {

namespace {

std::string configure_contexts(TlsContexts& contexts, const TlsOptions& options) {
  return contexts.configure({
      .server = {options.server.certificate, options.server.key, options.server.password},
      .alternative = {options.alternative.certificate, options.alternative.key, options.alternative.password},
      .client = {options.client.certificate, options.client.key, options.client.password},
      .ca_file = options.ca_file,
      .ca_directory = options.ca_directory,
      .dh_parameters = options.dh_parameters,
      .protocols = options.protocols,
      .ciphers = options.ciphers,
      .ciphersuites = options.ciphersuites,
      .groups = options.groups,
      .prefer_server_ciphers = options.prefer_server_ciphers,
      .session_caching = options.session_caching,
      .session_cache_size = options.session_cache_size,
      .session_cache_timeout_s = options.session_cache_timeout,
  });
}

}  // namespace

std::string TlsBinding::configure(const TlsOptions& options) { return configure_contexts(kept.tls, options); }

std::string TlsBinding::check(const TlsOptions& options) {
  TlsContexts trial;
  return configure_contexts(trial, options);
}

std::string TlsBinding::subject_hash(const std::string& certificate) {
  const auto* der = reinterpret_cast<const unsigned char*>(certificate.data());
  X509* const parsed = d2i_X509(nullptr, &der, static_cast<long>(certificate.size()));
  char name[24] = "";
  if (parsed != nullptr) snprintf(name, sizeof name, "%08lx", X509_subject_name_hash(parsed));
  X509_free(parsed);
  ERR_clear_error();
  return name;
}

void TlsBinding::set_client_auth(const TlsAuthClients& certificate, const TlsAuthClientsUser& user) {
  using Certificate = TlsContexts::ClientCertificate;
  kept.tls.expect(certificate == TlsAuthClients::kNo         ? Certificate::kNone
                  : certificate == TlsAuthClients::kOptional ? Certificate::kOptional
                                                             : Certificate::kRequired,
                  user == TlsAuthClientsUser::kCn    ? CertificateNames::kCommonName
                  : user == TlsAuthClientsUser::kUri ? CertificateNames::kUri
                                                     : CertificateNames::kNone);
}

}  // namespace kvasir::js
