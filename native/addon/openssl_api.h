// The part of OpenSSL 3 that we use, as the Node binary exports it (Node 18 and later, whether built in or
// shared). Declared here because Node's headers do not always come with OpenSSL's.
// native/test/openssl_api_test.cc compares this with the real headers where they exist.
//
// Never take the address of these functions. With lazy binding, a Node without OpenSSL can still load the
// addon as long as none is called.
#pragma once

#include <cstddef>
#include <cstdint>

extern "C" {

using SSL = struct ssl_st;
using SSL_CTX = struct ssl_ctx_st;
using SSL_METHOD = struct ssl_method_st;
using BIO = struct bio_st;
using BIO_METHOD = struct bio_method_st;
using X509 = struct x509_st;
using X509_NAME = struct X509_name_st;
using X509_NAME_ENTRY = struct X509_name_entry_st;
using X509_STORE = struct x509_store_st;
using X509_STORE_CTX = struct x509_store_ctx_st;
using ASN1_STRING = struct asn1_string_st;
using EVP_PKEY = struct evp_pkey_st;
using GENERAL_NAMES = struct stack_st_GENERAL_NAME;
using X509_STACK = struct stack_st_X509;
using OPENSSL_STACK = struct stack_st;

// Errors
unsigned long ERR_peek_error(void);
unsigned long ERR_peek_last_error(void);
void ERR_clear_error(void);
void ERR_error_string_n(unsigned long code, char* text, size_t size);

// Contexts
const SSL_METHOD* TLS_method(void);
SSL_CTX* SSL_CTX_new(const SSL_METHOD* method);
void SSL_CTX_free(SSL_CTX* ctx);
long SSL_CTX_ctrl(SSL_CTX* ctx, int command, long number, void* pointer);
uint64_t SSL_CTX_set_options(SSL_CTX* ctx, uint64_t options);
void SSL_CTX_set_verify(SSL_CTX* ctx, int mode, int (*callback)(int, X509_STORE_CTX*));
void SSL_CTX_set_default_passwd_cb(SSL_CTX* ctx, int (*callback)(char*, int, int, void*));
void SSL_CTX_set_default_passwd_cb_userdata(SSL_CTX* ctx, void* data);
int SSL_CTX_use_certificate_chain_file(SSL_CTX* ctx, const char* file);
int SSL_CTX_use_PrivateKey_file(SSL_CTX* ctx, const char* file, int type);
int SSL_CTX_check_private_key(const SSL_CTX* ctx);
int SSL_CTX_load_verify_locations(SSL_CTX* ctx, const char* file, const char* directory);
int SSL_CTX_set_cipher_list(SSL_CTX* ctx, const char* list);
int SSL_CTX_set_ciphersuites(SSL_CTX* ctx, const char* list);
int SSL_CTX_set_session_id_context(SSL_CTX* ctx, const unsigned char* id, unsigned int size);
int SSL_CTX_set_num_tickets(SSL_CTX* ctx, size_t count);
long SSL_CTX_get_timeout(const SSL_CTX* ctx);
long SSL_CTX_set_timeout(SSL_CTX* ctx, long seconds);
void SSL_CTX_set_default_read_buffer_len(SSL_CTX* ctx, size_t size);
void SSL_CTX_set_client_hello_cb(SSL_CTX* ctx, int (*callback)(SSL*, int*, void*), void* argument);
X509_STORE* SSL_CTX_get_cert_store(const SSL_CTX* ctx);
int SSL_CTX_set0_tmp_dh_pkey(SSL_CTX* ctx, EVP_PKEY* parameters);
EVP_PKEY* PEM_read_bio_Parameters(BIO* bio, EVP_PKEY** into);
void EVP_PKEY_free(EVP_PKEY* key);

// Connections
SSL* SSL_new(SSL_CTX* ctx);
void SSL_free(SSL* ssl);
long SSL_ctrl(SSL* ssl, int command, long number, void* pointer);
SSL_CTX* SSL_get_SSL_CTX(const SSL* ssl);
int SSL_client_hello_get0_ext(SSL* ssl, unsigned int type, const unsigned char** body, size_t* size);
void SSL_set_bio(SSL* ssl, BIO* read, BIO* write);
void SSL_set_verify(SSL* ssl, int mode, int (*callback)(int, X509_STORE_CTX*));
int SSL_set_num_tickets(SSL* ssl, size_t count);
int SSL_set_session_id_context(SSL* ssl, const unsigned char* context, unsigned int length);
void SSL_set_accept_state(SSL* ssl);
void SSL_set_connect_state(SSL* ssl);
void SSL_set_info_callback(SSL* ssl, void (*callback)(const SSL*, int, int));
BIO* SSL_get_rbio(const SSL* ssl);
int SSL_do_handshake(SSL* ssl);
int SSL_read(SSL* ssl, void* data, int size);
int SSL_write(SSL* ssl, const void* data, int size);
int SSL_has_pending(const SSL* ssl);
int SSL_get_error(const SSL* ssl, int result);
int SSL_shutdown(SSL* ssl);

// I/O (BIO)
BIO* BIO_new(const BIO_METHOD* method);
BIO* BIO_new_file(const char* file, const char* mode);
const BIO_METHOD* BIO_s_mem(void);
int BIO_read(BIO* bio, void* data, int size);
int BIO_free(BIO* bio);
BIO_METHOD* BIO_meth_new(int type, const char* name);
int BIO_meth_set_read(BIO_METHOD* method, int (*read)(BIO*, char*, int));
int BIO_meth_set_write(BIO_METHOD* method, int (*write)(BIO*, const char*, int));
int BIO_meth_set_ctrl(BIO_METHOD* method, long (*ctrl)(BIO*, int, long, void*));
void BIO_set_data(BIO* bio, void* data);
void* BIO_get_data(BIO* bio);
void BIO_set_init(BIO* bio, int init);
void BIO_set_flags(BIO* bio, int flags);
void BIO_clear_flags(BIO* bio, int flags);

// Certificates
X509* SSL_get0_peer_certificate(const SSL* ssl);
X509_STACK* SSL_get_peer_cert_chain(const SSL* ssl);
X509_STORE_CTX* X509_STORE_CTX_new(void);
void X509_STORE_CTX_free(X509_STORE_CTX* ctx);
int X509_STORE_CTX_init(X509_STORE_CTX* ctx, X509_STORE* trusted, X509* certificate, X509_STACK* untrusted);
int X509_STORE_CTX_set_default(X509_STORE_CTX* ctx, const char* purpose);
int X509_verify_cert(X509_STORE_CTX* ctx);
X509* d2i_X509(X509** into, const unsigned char** der, long size);
unsigned long X509_subject_name_hash(X509* certificate);
void X509_free(X509* certificate);
X509_NAME* X509_get_subject_name(const X509* certificate);
int X509_NAME_get_index_by_NID(const X509_NAME* name, int nid, int after);
X509_NAME_ENTRY* X509_NAME_get_entry(const X509_NAME* name, int index);
ASN1_STRING* X509_NAME_ENTRY_get_data(const X509_NAME_ENTRY* entry);
int ASN1_STRING_to_UTF8(unsigned char** out, const ASN1_STRING* in);
const unsigned char* ASN1_STRING_get0_data(const ASN1_STRING* s);
int ASN1_STRING_length(const ASN1_STRING* s);
void* X509_get_ext_d2i(const X509* certificate, int nid, int* critical, int* index);
void* GENERAL_NAME_get0_value(const struct GENERAL_NAME_st* name, int* type);
void GENERAL_NAMES_free(GENERAL_NAMES* names);
int OPENSSL_sk_num(const OPENSSL_STACK* stack);
void* OPENSSL_sk_value(const OPENSSL_STACK* stack, int index);
void CRYPTO_free(void* memory, const char* file, int line);

}  // extern "C"

// Constants that OpenSSL defines as macros.
namespace kvasir::openssl {

constexpr int kCtrlSetCurrentCert = 117, kCertSetFirst = 1, kCertSetNext = 2;
constexpr int kCtrlTmpDhAuto = 118, kCtrlMode = 33, kCtrlReadAhead = 41;
constexpr int kCtrlSessionCacheSize = 42, kCtrlSessionCacheMode = 44;
constexpr int kCtrlGroupsList = 92;
constexpr int kClientHelloSuccess = 1;
constexpr long kModeReleaseBuffers = 0x10;
constexpr long kSessionCacheOff = 0, kSessionCacheServer = 2;

constexpr uint64_t kNoCompression = uint64_t{1} << 17, kNoRenegotiation = uint64_t{1} << 30;
constexpr uint64_t kCipherServerPreference = uint64_t{1} << 22, kNoTicket = uint64_t{1} << 14;
constexpr uint64_t kNoSsl3 = uint64_t{1} << 25, kNoTls1 = uint64_t{1} << 26, kNoTls11 = uint64_t{1} << 28;
constexpr uint64_t kNoTls12 = uint64_t{1} << 27, kNoTls13 = uint64_t{1} << 29;

constexpr int kVerifyNone = 0, kVerifyPeer = 1, kVerifyFailIfNoPeerCert = 2;
constexpr int kFilePem = 1;
constexpr int kErrorZeroReturn = 6;

constexpr int kBioSourceSink = 0x0400;
constexpr int kBioRetryRead = 0x01 | 0x08, kBioRetry = 0x07 | 0x08;
constexpr int kBioCtrlEof = 2, kBioCtrlFlush = 11;

constexpr int kNidCommonName = 13, kNidSubjectAltName = 85;
constexpr int kGeneralNameUri = 6;

}  // namespace kvasir::openssl
