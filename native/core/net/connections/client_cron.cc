#include "net/connections/client_cron.h"

#include <algorithm>

namespace kvasir {

namespace {

constexpr int64_t kHandshakeTimeoutSeconds = 60;
constexpr size_t kMaxLentQueryRoom = kReadSize;

void adjust_buffers(Core& core, Connection& c) {
  if (!c.parser_lent) c.parser.trim(core.mono_s - c.last_interaction_s > 2);
  core.client_peaks.note(c.query_size() + c.query_free() + c.argv_memory(),
                         c.limited_output() + c.unsent_log());
}

// An application on the server's thread may have kept it from reading a request. Input does not count if the
// next turn may leave it unread too, because the connection would then never time out.
bool has_unread_request(const Connection& c) {
  if (c.flags.close_after_reply || c.handshaking || c.writing) return false;
  return !c.buffered.empty() || unread_bytes(c.socket.fd()) > 0;
}

}  // namespace

void ClientCron::run(int64_t hz) {
  Core& core = parts_.core;
  size_t n = std::max<size_t>(5, core.clients.size() / static_cast<size_t>(hz));
  n = std::min(n, core.clients.size());
  for (; n > 0 && !core.clients.empty(); n--) {
    // No iterator is kept: closing a client runs callbacks that may close others.
    auto it = core.clients.upper_bound(cursor_);
    if (it == core.clients.end()) it = core.clients.begin();
    auto& c = static_cast<Connection&>(*it->second);
    cursor_ = it->first;
    if (close_if_timed_out(c)) continue;
    // Recalling the connection from its I/O thread frees the IoChannel's buffers, and allows the parser's
    // buffer to be trimmed.
    if (core.mono_s - c.last_interaction_s > 1 || c.query_free() > kMaxLentQueryRoom) io_threads_.recall(c);
    adjust_buffers(core, c);
    core.client_memory.update(c);
    parts_.client_limits.enforce_output_limit(c);
  }
}

bool ClientCron::close_if_timed_out(Connection& c) {
  Core& core = parts_.core;
  // The main channel of a dual-channel sync waits until the snapshot begins.
  if (c.flags.in_reserve && !c.flags.replica && (c.replica == nullptr || !c.replica->capa_dual_channel) &&
      core.mono_ms - c.created_ms > ReplicaReserve::kHandshakeMs) {
    connections_.dismiss_from_reserve(c);
    return true;
  }
  const int64_t idle_s = core.mono_s - c.last_interaction_s;
  if (c.handshaking && idle_s > kHandshakeTimeoutSeconds) {
    core.log(LogLevel::kVerbose, "Closing client that did not finish its TLS handshake");
  } else if (core.settings.timeout_s > 0 && !c.suspended && !c.has_backlog && !c.in_process &&
             c.client_class() == ClientClass::kNormal && !c.flags.monitor && c.held.parts.empty() &&
             idle_s > core.settings.timeout_s && !has_unread_request(c)) {
    core.log(LogLevel::kVerbose, "Closing idle client");
    // A group's relay would learn of a FIN only after its client had read all replies.
    if (core.commits.enabled) reset_if_unsent(c.socket.fd());
  } else {
    return false;
  }
  connections_.close(c);
  return true;
}

}  // namespace kvasir
