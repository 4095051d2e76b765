#include "net/outbound/outbound_links.h"

#include <algorithm>

#include "base/system/clock.h"
#include "state/events.h"

namespace kvasir {

std::string OutboundLinks::open(OutboundLink::Target target, int* id) {
  auto link = std::make_unique<OutboundLink>(next_link_id_, static_cast<LinkOwner*>(this), poller_);
  std::string error = link->open(std::move(target));
  if (!error.empty()) return error;
  *id = next_link_id_++;
  links_.push_back(std::move(link));
  return {};
}

OutboundLink* OutboundLinks::find(int id) const {
  const auto at =
      std::find_if(links_.begin(), links_.end(), [id](const auto& link) { return link->id() == id; });
  return at == links_.end() || (*at)->closed() ? nullptr : at->get();
}

void OutboundLinks::close(int id) {
  if (OutboundLink* l = find(id)) l->close();
}

uint64_t OutboundLinks::convert_to_client(int id, const std::function<void(Client&)>& prepare) {
  OutboundLink* link = find(id);
  if (link == nullptr) return 0;
  std::deque<std::string> received;
  Socket socket = link->release(&received);
  const Connection* c = connections_.adopt(std::move(socket), std::move(received), prepare);
  return c == nullptr ? 0 : c->id;
}

uint64_t OutboundLinks::convert_to_primary(int id, int db) {
  const bool db_exists = db < core_.keyspace.databases();
  core_.replication.missing_db = db_exists ? std::nullopt : std::optional(db);
  Client* primary = nullptr;
  const uint64_t client = convert_to_client(id, [&](Client& c) {
    c.flags.primary = true;
    c.db = db_exists ? db : 0;
    primary = &c;
  });
  if (client == 0) return 0;
  core_.replication.primary = primary;
  core_.primary_alive = true;
  return client;
}

void OutboundLinks::run() {
  // An event handler may open more links.
  for (size_t i = 0; i < links_.size(); i++) {
    OutboundLink& link = *links_[i];
    if (!link.closed() && link.turn(core_.mono_s)) poller_->wake();
    core_.counters.net_repl_input += link.take_received();
  }
  std::erase_if(links_, [](const auto& link) { return link->closed(); });
}

uint64_t OutboundLinks::due_us() const {
  // A full sink does not signal when it has room again.
  constexpr uint64_t kSinkPollUs = 2000;
  const bool waiting =
      std::any_of(links_.begin(), links_.end(), [](const auto& link) { return link->waits_for_sink(); });
  return waiting ? mono_us() + kSinkPollUs : 0;
}

void OutboundLinks::report(const OutboundLink& link, LinkStatus status, Slice text) {
  core_.hooks->emit(LinkEvent{link.id(), status, text});
}

void OutboundLinks::link_connected(OutboundLink& link) {
  if (link.lacks_mptcp()) {
    core_.log(LogLevel::kWarning,
              "WARNING: repl-mptcp is enabled, but this kernel has no Multipath TCP, or sysctl "
              "net.mptcp.enabled is 0. The link uses plain TCP.");
  }
  report(link, LinkStatus::kConnected, {});
}

void OutboundLinks::link_line(OutboundLink& link, Slice line) { report(link, LinkStatus::kLine, line); }

void OutboundLinks::link_received(OutboundLink& link) { report(link, LinkStatus::kReceived, {}); }

void OutboundLinks::link_unwritable(OutboundLink& link, const std::string& error) {
  report(link, LinkStatus::kUnwritable, error);
}

void OutboundLinks::link_full(OutboundLink& link) { report(link, LinkStatus::kFull, {}); }

void OutboundLinks::link_failed(OutboundLink& link, const std::string& error) {
  report(link, LinkStatus::kFailed, error);
}

}  // namespace kvasir
