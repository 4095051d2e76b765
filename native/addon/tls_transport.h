// A connection encrypted with Node's OpenSSL. OpenSSL reads the socket in record-sized pieces, regardless of
// the caller's buffer. Its writes are gathered, so that many records are sent with one system call.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "net/sockets/transport.h"
#include "openssl_api.h"

namespace kvasir {

// Formats an OpenSSL error code and clears the error queue. Code 0 yields the text of errno.
std::string tls_error(unsigned long code);

class TlsTransport final : public Transport {
 public:
  // Owns ssl. refusing: while it is true nothing is sent (DEBUG FORCE-TLS-WRITE-ERROR).
  TlsTransport(SSL* ssl, int fd, const std::atomic<bool>* refusing);
  ~TlsTransport() override;
  TlsTransport(const TlsTransport&) = delete;
  TlsTransport& operator=(const TlsTransport&) = delete;

  Handshake shake_hands() override;
  ssize_t receive(const iovec* parts, int count) override;
  [[nodiscard]] bool ended() const override { return end_ != End::kNo; }
  ssize_t send(const iovec* parts, int count) override;
  [[nodiscard]] bool unsent() const override { return !unsent_.empty(); }
  [[nodiscard]] const std::string& error() const override { return error_; }
  [[nodiscard]] const SSL* ssl() const { return ssl_; }

 private:
  enum class End : uint8_t { kNo, kClosed, kFailed };
  struct Scratch;

  // The calling thread's scratch buffers.
  static Scratch& scratch();
  static const BIO_METHOD* socket_method();
  static int read_socket(BIO* bio, char* p, int size);
  static int gather(BIO* bio, const char* p, int size);
  static long control(BIO* bio, int command, long, void*);
  static void count_step(const SSL* ssl, int where, int result);

  void fail();
  // Encrypts one record for the next push(). Returns false if the connection has failed.
  bool encrypt(const char* p, size_t n);
  // Sends the encrypted bytes. False: some are unsent, and errno says why.
  bool push();

  SSL* const ssl_;
  const int fd_;
  const std::atomic<bool>& refusing_;
  bool established_ = false;
  bool drained_ = false;  // the last recv() returned less than was asked for
  bool starved_ = false;  // OpenSSL was told to retry its read
  bool at_end_ = false;   // recv() has returned EOF
  End end_ = End::kNo;
  uint32_t steps_ = 0;  // steps of OpenSSL's state machine since receive() began
  std::string error_;
  std::string unsent_;  // encrypted
};

}  // namespace kvasir
