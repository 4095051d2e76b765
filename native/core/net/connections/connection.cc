#include "net/connections/connection.h"

#include <algorithm>
#include <cstring>

#include "net/sockets/address.h"

namespace kvasir {

Connection::Connection(ConnectionHandler* handler, ConnectionSlot* free_slot, uint64_t id, Socket accepted,
                       ReplyArena* arena)
    : Client(id, arena),
      slot(*free_slot = {id, this}),
      handle(slot),
      socket(std::move(accepted)),
      handler_(handler) {}

void Connection::on_ready(Readiness ready) { handler_->on_ready(*this, ready); }

size_t Connection::postponed_size() const { return parser_sizes().parsed + saved.bytes(); }

uint64_t Connection::unexecuted_bytes() const {
  return parser_sizes().held + (turn_requests > 0 ? turn_bytes : 0) + buffered_bytes + saved.wire_bytes();
}

void Connection::add_buffered(Slice bytes) {
  if (buffered.empty() || buffered.back().size() + bytes.size > kReadSize) buffered.emplace_back();
  buffered.back().append(bytes.data, bytes.size);
  buffered_bytes += bytes.size;
}

size_t Connection::take_buffered(char* to, size_t room) {
  const std::string& piece = buffered.front();
  const size_t n = std::min(room, piece.size() - buffered_at);
  memcpy(to, piece.data() + buffered_at, n);
  buffered_at += n;
  buffered_bytes -= n;
  if (buffered_at == piece.size()) {
    buffered.pop_front();
    buffered_at = 0;
  }
  return n;
}

void Connection::output_added() { handler_->on_output(*this); }
void Connection::rerun() { handler_->on_rerun(*this); }
void Connection::unblocked() { handler_->on_unblocked(*this); }

const std::string& Connection::peer_address() const {
  if (peer_.empty()) peer_ = flags.unix_socket ? local_address() : peer_of(socket.fd()).text();
  return peer_;
}
std::string Connection::local_address() const {
  if (local_.empty()) local_ = (in_process ? SocketAddress() : local_of(socket.fd())).text();
  return local_;
}
std::string Connection::peer_ip() const {
  return flags.unix_socket ? local_of(socket.fd()).path : peer_of(socket.fd()).ip;
}
std::string Connection::local_ip() const {
  return flags.unix_socket ? local_of(socket.fd()).path : local_of(socket.fd()).ip;
}
bool Connection::over_ipv6() const {
  if (ipv6_ < 0) ipv6_ = !flags.unix_socket && peer_ip().find(':') != std::string::npos ? 1 : 0;
  return ipv6_ == 1;
}

}  // namespace kvasir
