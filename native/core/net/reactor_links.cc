// Connections that we open ourselves: their share of a turn, and how one becomes the connection of a client
// that we obey. See outbound_link.h.
#include <algorithm>
#include <cerrno>
#include <cstring>

#include "net/reactor.h"

namespace kvasir {

std::string Reactor::open_link(OutboundLink::Target target, int* id) {
  auto link = std::make_unique<OutboundLink>(next_link_id_, static_cast<LinkOwner*>(this), poller_);
  std::string error = link->open(std::move(target));
  if (!error.empty()) return error;
  *id = next_link_id_++;
  links_.push_back(std::move(link));
  return {};
}

OutboundLink* Reactor::link(int id) const {
  const auto at =
      std::find_if(links_.begin(), links_.end(), [id](const auto& link) { return link->id() == id; });
  return at == links_.end() || (*at)->closed() ? nullptr : at->get();
}

void Reactor::close_link(int id) {
  if (OutboundLink* l = link(id)) l->close();
}

void Reactor::run_links() {
  Core& core = engine_->core;
  // What a link tells may open others.
  for (size_t i = 0; i < links_.size(); i++) {
    OutboundLink& link = *links_[i];
    if (!link.closed() && link.turn(core.mono_s)) poller_->wake();
    core.counters.net_repl_input += link.take_received();
  }
  std::erase_if(links_, [](const auto& link) { return link->closed(); });
}

void Reactor::tell_of_link(const OutboundLink& link, const char* event, Slice detail) {
  engine_->core.hooks->control("link", std::to_string(link.id()) + ' ' + event + ' ' + detail.str());
}

void Reactor::link_connected(OutboundLink& link) { tell_of_link(link, "connected", {}); }
void Reactor::link_line(OutboundLink& link, Slice line) { tell_of_link(link, "line", line); }
void Reactor::link_received(OutboundLink& link) { tell_of_link(link, "received", {}); }
void Reactor::link_unwritable(OutboundLink& link, const std::string& error) {
  tell_of_link(link, "unwritable", error);
}
void Reactor::link_full(OutboundLink& link) { tell_of_link(link, "full", {}); }
void Reactor::link_failed(OutboundLink& link, const std::string& error) {
  tell_of_link(link, "failed", error);
}

uint64_t Reactor::take_link(int id, const std::function<void(Client&)>& prepare) {
  OutboundLink* l = link(id);
  if (l == nullptr) return 0;
  Core& core = engine_->core;
  std::deque<std::string> rest;
  auto owned = std::make_unique<Connection>(this, core.next_client_id++, l->release(&rest), &replies_);
  Connection& c = *owned;
  for (const std::string& piece : rest) c.ahead_bytes += piece.size();
  c.ahead = std::move(rest);
  // Nobody's: it may do everything.
  c.flags.authenticated = c.flags.ever_authenticated = true;
  prepare(c);
  c.created_ms = c.output_peak_reset_ms = core.mono_ms;
  c.last_interaction_s = core.mono_s;
  c.handle = poller_->add(c.socket.fd(), &c, true);
  if (c.handle == nullptr) {
    core.log(LogLevel::kWarning, "Error registering fd event for the new client connection: %s",
             strerror(errno));
    return 0;
  }
  core.clients.emplace(c.id, &c);
  connections_.emplace(c.id, std::move(owned));
  // What a transport has read already is reported by nobody.
  if (!c.ahead.empty() || c.socket.transport() != nullptr) {
    remember_unread(c);
    poller_->wake();
  }
  return c.id;
}

uint64_t Reactor::obey_link(int id, int db) {
  Core& core = engine_->core;
  Client* primary = nullptr;
  const uint64_t client = take_link(id, [&](Client& c) {
    c.flags.primary = true;
    c.db = db;
    primary = &c;
  });
  if (client == 0) return 0;
  core.replication.primary = primary;
  core.primary_alive = true;
  return client;
}

}  // namespace kvasir
