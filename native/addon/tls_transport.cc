#include "tls_transport.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>
#include <vector>

namespace kvasir {

namespace {

constexpr size_t kRecord = 16 * 1024;  // the maximum plaintext size of a record
// Bytes encrypted per send(), few enough to stay in the CPU cache until the kernel has copied them.
constexpr size_t kBatch = 4 * kRecord;
// The limit on unsent encrypted bytes. send() leaves about one batch at most; anything more is OpenSSL's own
// protocol responses, such as refusals to renegotiate.
constexpr size_t kMaxUnsentTlsBytes = 4 * kBatch;
// The limit on steps of OpenSSL's state machine in one receive(). A key update or a session ticket takes a
// few steps; data takes none.
constexpr uint32_t kMaxProtocolSteps = 1024;

// SSL_get_error() needs an empty error queue. The thread's queue is shared with Node, which leaves entries in
// it.
void clear_stale_errors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

}  // namespace

std::string tls_error(unsigned long code) {
  if (code == 0) return strerror(errno);
  char text[256];
  ERR_error_string_n(code, text, sizeof text);
  ERR_clear_error();
  return text;
}

// Buffers shared by the transports of one thread. They hold no data between calls.
struct TlsTransport::Scratch {
  char plain[kRecord];
  std::vector<char> wire;
  size_t written = 0;  // bytes in wire
};

TlsTransport::Scratch& TlsTransport::scratch() {
  // On the heap, because a dlopen()ed library has little thread-local storage.
  static thread_local std::unique_ptr<Scratch> scratch;
  if (scratch == nullptr) scratch = std::make_unique<Scratch>();
  return *scratch;
}

// ------------------------------------------------------------------ the BIO between OpenSSL and the socket

const BIO_METHOD* TlsTransport::socket_method() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* m = BIO_meth_new(openssl::kBioSourceSink, "kvasir");
    BIO_meth_set_read(m, read_socket);
    BIO_meth_set_write(m, gather);
    BIO_meth_set_ctrl(m, control);
    return m;
  }();
  return method;
}

int TlsTransport::read_socket(BIO* bio, char* p, int size) {
  auto& self = *static_cast<TlsTransport*>(BIO_get_data(bio));
  BIO_clear_flags(bio, openssl::kBioRetry);
  // Checked here, because SSL_read() does not return while messages other than data keep arriving.
  if (self.established_ &&
      (self.steps_ > kMaxProtocolSteps || self.unsent_.size() + scratch().written > kMaxUnsentTlsBytes)) {
    errno = ENOBUFS;
    return -1;
  }
  ssize_t n = 0;
  do {
    n = ::recv(self.fd_, p, static_cast<size_t>(size), 0);
  } while (n < 0 && errno == EINTR);
  self.drained_ = n < size;
  self.at_end_ = n == 0;
  // After the handshake receive() reports EOF itself. OpenSSL would treat an EOF without close_notify as
  // fatal, and refuse to send the replies that are still due.
  const bool retry = n < 0 ? errno == EAGAIN : n == 0 && self.established_;
  if (!retry) return static_cast<int>(n);
  self.starved_ = true;
  BIO_set_flags(bio, openssl::kBioRetryRead);
  return -1;
}

int TlsTransport::gather(BIO* /*bio*/, const char* p, int size) {
  Scratch& scratch = TlsTransport::scratch();
  const auto n = static_cast<size_t>(size);
  if (scratch.wire.size() < scratch.written + n) scratch.wire.resize(scratch.written + n);
  memcpy(scratch.wire.data() + scratch.written, p, n);
  scratch.written += n;
  return size;
}

long TlsTransport::control(BIO* bio, int command, long, void*) {
  if (command == openssl::kBioCtrlEof) {
    const auto& self = *static_cast<TlsTransport*>(BIO_get_data(bio));
    return self.at_end_ && !self.established_ ? 1 : 0;
  }
  return command == openssl::kBioCtrlFlush ? 1 : 0;
}

void TlsTransport::count_step(const SSL* ssl, int /*where*/, int /*result*/) {
  static_cast<TlsTransport*>(BIO_get_data(SSL_get_rbio(ssl)))->steps_++;
}

// ------------------------------------------------------------------ the connection

TlsTransport::TlsTransport(SSL* ssl, int fd, const std::atomic<bool>* refusing)
    : ssl_(ssl), fd_(fd), refusing_(*refusing) {
  BIO* const bio = BIO_new(socket_method());
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_, bio, bio);
  SSL_set_info_callback(ssl_, count_step);
}

TlsTransport::~TlsTransport() {
  // close_notify cannot be sent in the middle of a partly sent record.
  if (established_ && end_ != End::kFailed && unsent_.empty()) {
    SSL_shutdown(ssl_);
    clear_stale_errors();
    static_cast<void>(push());
  }
  SSL_free(ssl_);
}

void TlsTransport::fail() {
  end_ = End::kFailed;
  error_ = tls_error(ERR_peek_last_error());
}

bool TlsTransport::push() {
  Scratch& scratch = TlsTransport::scratch();
  const size_t fresh = std::exchange(scratch.written, 0);
  if (!unsent_.empty()) unsent_.append(scratch.wire.data(), fresh);
  const char* p = unsent_.empty() ? scratch.wire.data() : unsent_.data();
  const size_t size = unsent_.empty() ? fresh : unsent_.size();
  size_t sent = 0;
  int error = 0;
  while (sent < size && error == 0) {
    const ssize_t n = ::send(fd_, p + sent, size - sent, MSG_NOSIGNAL);
    if (n >= 0) {
      sent += static_cast<size_t>(n);
    } else if (errno != EINTR) {
      error = errno;
    }
  }
  if (!unsent_.empty()) {
    unsent_.erase(0, sent);
  } else if (sent < size) {
    unsent_.assign(p + sent, size - sent);
  }
  errno = error;
  return error == 0;
}

Transport::Handshake TlsTransport::shake_hands() {
  drained_ = starved_ = false;
  clear_stale_errors();
  const int result = SSL_do_handshake(ssl_);
  const bool in_progress = result != 1 && starved_;
  if (result != 1 && !in_progress) fail();
  // Pushes even after a failure, so that the peer gets the TLS alert.
  if (!push() && errno != EAGAIN && end_ == End::kNo) fail();
  if (end_ == End::kFailed) {
    errno = EPROTO;
    return Handshake::kFailed;
  }
  established_ = !in_progress;
  return in_progress ? Handshake::kGoesOn : Handshake::kDone;
}

ssize_t TlsTransport::receive(const iovec* parts, int count) {
  drained_ = starved_ = false;
  clear_stale_errors();
  steps_ = 0;
  size_t total = 0;
  for (int i = 0; i < count && end_ == End::kNo && !starved_; i++) {
    auto* p = static_cast<char*>(parts[i].iov_base);
    for (size_t room = parts[i].iov_len; room > 0;) {
      // No input is left. Skip the SSL_read() that would report this, since it costs as much as a short
      // request.
      if (total > 0 && drained_ && SSL_has_pending(ssl_) == 0) {
        starved_ = true;
        break;
      }
      const int n = SSL_read(ssl_, p, static_cast<int>(std::min<size_t>(room, 1 << 30)));
      if (n > 0) {
        p += n;
        room -= static_cast<size_t>(n);
        total += static_cast<size_t>(n);
        continue;
      }
      if (starved_ && !at_end_) break;
      if (at_end_ || SSL_get_error(ssl_, n) == openssl::kErrorZeroReturn) {
        end_ = End::kClosed;
      } else {
        fail();
      }
      break;
    }
  }
  // Sends OpenSSL's own protocol responses.
  if (scratch().written > 0) static_cast<void>(push());
  if (total > 0) return static_cast<ssize_t>(total);
  if (end_ == End::kClosed) return 0;
  errno = end_ == End::kFailed ? EPROTO : EAGAIN;
  return -1;
}

bool TlsTransport::encrypt(const char* p, size_t n) {
  if (SSL_write(ssl_, p, static_cast<int>(n)) > 0) return true;
  fail();
  return false;
}

ssize_t TlsTransport::send(const iovec* parts, int count) {
  if (!unsent_.empty() && !push()) return -1;
  if (!established_ || refusing_) {
    errno = EAGAIN;
    return count == 0 ? 0 : -1;
  }
  Scratch& scratch = TlsTransport::scratch();
  size_t taken = 0, held = 0;
  bool succeeded = end_ != End::kFailed;
  for (int i = 0; i < count && succeeded && taken < kBatch; i++) {
    const auto* p = static_cast<const char*>(parts[i].iov_base);
    for (size_t left = parts[i].iov_len; left > 0 && succeeded && taken < kBatch;) {
      const size_t n = std::min(left, kRecord - held);
      if (held == 0 && (n == kRecord || i + 1 == count)) {
        succeeded = encrypt(p, n);
      } else {
        memcpy(scratch.plain + held, p, n);
        held += n;
        if (held == kRecord) succeeded = encrypt(scratch.plain, std::exchange(held, 0));
      }
      p += n;
      left -= n;
      taken += n;
    }
  }
  if (succeeded && held > 0) succeeded = encrypt(scratch.plain, held);
  if (!succeeded) {
    scratch.written = 0;
    errno = EPROTO;
    return -1;
  }
  return push() || errno == EAGAIN ? static_cast<ssize_t>(taken) : -1;
}

}  // namespace kvasir
