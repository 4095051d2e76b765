#include "net/outbound/migrate_links.h"

#include <unistd.h>

#include <algorithm>

#include "base/system/clock.h"
#include "commands/generic/migrate_keys.h"
#include "persist/aof/aof_object.h"

namespace kvasir {

namespace {

constexpr size_t kMaxMigrateLinks = 64;
constexpr uint64_t kMigrateLinkIdleUs = 10'000'000;
constexpr size_t kMigrateBytesPerRun = 256 * 1024;
constexpr uint64_t kLookupPollUs = 1000;

constexpr const char* kWhileConnecting = "connecting to the client";
constexpr const char* kWhileWriting = "writing to target instance";
constexpr const char* kWhileReading = "reading to target instance";

}  // namespace

void MigrateLinks::start(KeyMigration* migration) {
  migration_ = migration;
  attempt_ = {};
  may_retry_ = true;
  active_.name = migration->host + ':' + std::to_string(migration->port) + (migration->tls ? " tls" : "");
  active_.active_at_us = mono_us();
  const auto cached =
      std::find_if(idle_.begin(), idle_.end(), [&](const Peer& peer) { return peer.name == active_.name; });
  if (cached != idle_.end()) {
    active_ = std::move(*cached);
    idle_.erase(cached);
    link_connected(*active_.link);
  } else if (idle_.size() == kMaxMigrateLinks) {
    idle_.erase(idle_.begin());
  }
  if (run()) poller_->wake();
}

void MigrateLinks::wait() {
  for (;;) {
    const bool more = run();
    if (migration_ == nullptr) return;
    if (active_.link == nullptr) {
      usleep(kLookupPollUs);
    } else {
      const uint64_t left_us = deadline_us() - std::min(deadline_us(), mono_us());
      active_.link->wait(more ? 0 : static_cast<int>((left_us + 999) / 1000));
    }
  }
}

void MigrateLinks::cancel() { fail(stage()); }

bool MigrateLinks::run() {
  if (migration_ != nullptr && active_.link == nullptr) connect();
  if (migration_ == nullptr) return false;
  bool more = false;
  if (OutboundLink* link = active_.link.get()) {
    const size_t unsent = link->unsent();
    more = link->turn(0);
    if (link->unsent() < unsent) active_.active_at_us = mono_us();
    if (link->closed()) {
      handle_closed_link();
      return migration_ != nullptr;
    }
    if (has_all_replies()) {
      // The link is reused only if all commands were sent. A target that answered earlier no longer follows
      // the protocol.
      if (stage() == kWhileReading) idle_.push_back(std::move(active_));
      finish();
      return false;
    }
    more |= send_commands();
  }
  if (!more && mono_us() >= deadline_us()) fail(stage());
  return more;
}

// Leaves active_.link null while the host name is being resolved.
void MigrateLinks::connect() {
  if (migration_->port < 0 || migration_->port > UINT16_MAX) return fail(kWhileConnecting);
  std::optional<HostLookup::Addresses> addresses = lookup_.poll(migration_->host);
  if (!addresses) return;
  OutboundLink::Target target;
  target.addresses = std::move(*addresses);
  target.port = static_cast<int>(migration_->port);
  if (migration_->tls) target.secure = transports_;
  active_.link = std::make_unique<OutboundLink>(0, static_cast<LinkOwner*>(this), poller_);
  active_.selected_db.reset();
  active_.active_at_us = mono_us();
  if (!active_.link->open(std::move(target)).empty()) fail(kWhileConnecting);
}

void MigrateLinks::link_connected(OutboundLink& link) {
  attempt_.connected = true;
  active_.active_at_us = mono_us();
  std::string setup;
  AofCommands out(&setup);
  if (!migration_->auth.empty()) {
    out.begin(1 + migration_->auth.size());
    out.arg(Slice("AUTH"));
    for (const std::string& word : migration_->auth) out.arg(Slice(word));
    attempt_.setup_replies++;
    // With acl-select-database, a login can change the database.
    active_.selected_db.reset();
  }
  if (active_.selected_db != migration_->target_db) {
    out.begin(2);
    out.arg(Slice("SELECT"));
    out.arg(migration_->target_db);
    active_.selected_db = migration_->target_db;
    attempt_.setup_replies++;
  }
  link.write(setup);
  link.read_line();
}

// True: there is more to send, and the socket has room.
bool MigrateLinks::send_commands() {
  const std::string& commands = migration_->commands;
  const size_t size = std::min(commands.size() - attempt_.queued, kMigrateBytesPerRun);
  if (size == 0 || !attempt_.connected || attempt_.setup_replies > 0 || active_.link->unsent() > 0)
    return false;
  active_.link->write({commands.data() + attempt_.queued, size});
  attempt_.queued += size;
  active_.active_at_us = mono_us();
  return attempt_.queued < commands.size() && active_.link->unsent() == 0;
}

void MigrateLinks::link_line(OutboundLink& link, Slice line) {
  active_.active_at_us = mono_us();
  const char type = line.empty() ? '\0' : line.data[0];
  const bool requested = attempt_.setup_replies > 0 || attempt_.queued > 0;
  // An unexpected reply closes the link, because a key may be deleted only after a status reply to its
  // RESTORE.
  if (!requested || (type != '+' && type != '-')) return link.close();
  if (type == '-' && !resend_if_unreadable(line) && migration_->error.empty()) {
    migration_->error = "ERR Target instance replied with error: " + line.str().substr(1);
  }
  if (attempt_.setup_replies > 0) {
    if (type == '-') return link.close();
    attempt_.setup_replies--;
  } else if (migration_->accepted.size() < migration_->keys.size()) {
    migration_->accepted.push_back(type == '+');
  } else {
    migration_->accepted[attempt_.resent.front()] = type == '+';
    attempt_.resent.erase(attempt_.resent.begin());
  }
  if (!has_all_replies()) link.read_line();
}

bool MigrateLinks::resend_if_unreadable(Slice reply) {
  const size_t index = migration_->accepted.size();
  const bool is_first_restore = attempt_.setup_replies == 0 && index < migration_->keys.size();
  if (!is_first_restore || reply.view() != "-ERR Bad data format") return false;
  if (!append_respelled_restore(core_, migration_, index)) return false;
  attempt_.resent.push_back(index);
  return true;
}

bool MigrateLinks::has_all_replies() const {
  return migration_->accepted.size() == migration_->keys.size() && attempt_.resent.empty();
}

void MigrateLinks::handle_closed_link() {
  // Valkey reports a refused plain connection as a write error.
  if (!attempt_.connected) return fail(migration_->tls ? kWhileConnecting : kWhileWriting);
  // Targets close idle connections, so a transfer without any result gets a second attempt.
  if (!may_retry_ || !migration_->accepted.empty() || !migration_->error.empty()) return fail(stage());
  may_retry_ = false;
  attempt_ = {};
  active_.link.reset();
}

const char* MigrateLinks::stage() const {
  if (!attempt_.connected) return kWhileConnecting;
  const bool unqueued = attempt_.setup_replies == 0 && attempt_.queued < migration_->commands.size();
  return unqueued || active_.link->unsent() > 0 ? kWhileWriting : kWhileReading;
}

void MigrateLinks::fail(const char* during) {
  if (migration_->error.empty()) migration_->error = std::string("IOERR error or timeout ") + during;
  lookup_.abandon();
  finish();
}

void MigrateLinks::finish() {
  active_ = {};
  std::exchange(migration_, nullptr)->done = true;
}

uint64_t MigrateLinks::deadline_us() const {
  return active_.active_at_us + static_cast<uint64_t>(migration_->timeout_ms) * 1000;
}

uint64_t MigrateLinks::due_us() const {
  if (migration_ == nullptr) return 0;
  return active_.link == nullptr ? mono_us() + kLookupPollUs : deadline_us();
}

void MigrateLinks::close_idle() {
  std::erase_if(idle_, [](const Peer& peer) { return mono_us() - peer.active_at_us > kMigrateLinkIdleUs; });
}

}  // namespace kvasir
