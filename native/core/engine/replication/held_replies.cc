#include "engine/replication/held_replies.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/system/clock.h"

namespace kvasir {

namespace {

// The offset of output that is held during a busy script. The script's writes have no replication offset
// until it ends, but their events are already in the subscribers' output.
constexpr int64_t kUnresolved = std::numeric_limits<int64_t>::max();
constexpr double kRecentWeight = 1.0 / 64;

bool replicates(const Client& c) {
  return (c.flags.replica && !c.flags.monitor) || c.flags.primary || c.flags.slot_import ||
         c.flags.slot_export;
}

uint64_t output_end(const Client& c) { return c.net_out + c.out.bytes(); }

}  // namespace

[[gnu::noinline]] bool HeldReplies::exposes_data(const Pending& p) const {
  const Command& command = *p.command;
  // The process may have stalled since the turn began, so this reads the clock.
  if (command.has(Trait::kReadsOnlyKeys)) return lacks_lease(mono_us()) || !changed_keys.are_committed(p);
  if ((command.flags & (kCmdWrite | kCmdReadonly)) != 0) return true;
  // The replies of PUBLISH and SPUBLISH are not held: Sentinel publishes and pings on the same connection,
  // and would treat a held reply as a failure.
  if ((command.flags & kCmdMayReplicate) != 0) return !command.has(Trait::kPublishes);
  return command.program != Program::kNone || command.has(Trait::kExposesData);
}

size_t HeldReplies::sendable(Client& c) {
  if (output_end(c) > c.held.examined) examine(c);
  return c.held.parts.empty() ? c.out.bytes() : c.held.parts.front().begin - c.net_out;
}

size_t HeldReplies::released(const Client& c) const {
  if (!c.held.parts.empty()) return c.held.parts.front().begin - c.net_out;
  if (!in_use() || !(c.flags.exposes_data || awaits_journal(c))) return c.out.bytes();
  return std::clamp(c.held.examined, c.net_out, output_end(c)) - c.net_out;
}

void HeldReplies::examine(Client& c) {
  CommitOffsets& commits = core_.commits;
  std::vector<HeldOutput::Part>& parts = c.held.parts;
  const uint64_t begin = std::max(c.held.examined, c.net_out);
  c.held.examined = output_end(c);
  if (core_.holds_replies() && c.flags.exposes_data && !replicates(c) && begin < c.held.examined) {
    const int64_t offset =
        core_.busy != nullptr ? kUnresolved : commits.last_write(core_.replication.offset());
    const bool may_be_stale = lacks_lease(mono_us());
    if (parts.empty() ? may_be_stale || offset > commits.committed() : offset > parts.back().offset) {
      hold(c, {begin, offset, core_.mono_us});
      has_unresolved_ |= offset == kUnresolved;
      awaits_lease_ |= may_be_stale;
    }
  } else if (awaits_journal(c) && !replicates(c) && begin < c.held.examined) {
    const auto offset = static_cast<int64_t>(c.write_offset);
    if (parts.empty() || offset > parts.back().offset) hold(c, {begin, offset, core_.mono_us});
    waits_for_journal_ = true;
  }
  c.flags.exposes_data = false;
  if (!parts.empty()) bytes_ += c.held.examined - begin;
}

void HeldReplies::hold(Client& c, const HeldOutput::Part& part) {
  if (c.held.parts.empty()) clients_.push_back(&c);
  c.held.parts.push_back(part);
}

void HeldReplies::release_journaled() {
  if (!waits_for_journal_) return;
  const int64_t written = journal_.is_behind() ? static_cast<int64_t>(journal_.written()) : kUnresolved;
  std::erase_if(clients_, [&](Client* c) {
    if (release_parts(*c, written)) c->output_added();
    return c->held.parts.empty();
  });
  waits_for_journal_ = !clients_.empty();
}

void HeldReplies::release() {
  if (waits_for_journal_) return;
  CommitOffsets& commits = core_.commits;
  const int64_t last_write = commits.last_write(core_.replication.offset());
  const int64_t committed = core_.holds_replies() ? commits.committed() : kUnresolved;
  const bool resolves = std::exchange(has_unresolved_, false);
  if (resolves) {
    for (Client* c : clients_) {
      HeldOutput::Part& last = c->held.parts.back();
      if (last.offset == kUnresolved) last.offset = last_write;
    }
  }
  if (!clients_.empty() &&
      (resolves || awaits_lease_ || committed != released_offset_ || committed >= last_write)) {
    const uint64_t now_us = mono_us();
    awaits_lease_ = lacks_lease(now_us);
    std::erase_if(clients_, [&](Client* c) {
      if (!awaits_lease_ && release_committed(*c, committed, now_us)) c->output_added();
      return c->held.parts.empty();
    });
  }
  released_offset_ = committed;
  const auto uncommitted = static_cast<uint64_t>(last_write - std::min(last_write, committed));
  over_limit_ = bytes_ + uncommitted > static_cast<uint64_t>(core_.settings.durable_buffer_limit);
}

bool HeldReplies::release_committed(Client& c, int64_t committed, uint64_t now_us) {
  for (const HeldOutput::Part& part : c.held.parts) {
    if (part.offset > committed) break;
    const uint64_t waited_us = now_us - std::min(now_us, part.held_us);
    const double weight = stats.released++ == 0 ? 1 : kRecentWeight;
    stats.wait_us += waited_us;
    stats.recent_us += (static_cast<double>(waited_us) - stats.recent_us) * weight;
  }
  return release_parts(c, committed);
}

bool HeldReplies::release_parts(Client& c, int64_t offset) {
  std::vector<HeldOutput::Part>& parts = c.held.parts;
  const auto kept = std::ranges::find_if(parts, [offset](const auto& part) { return part.offset > offset; });
  if (kept == parts.begin()) return false;
  bytes_ -= (kept == parts.end() ? c.held.examined : kept->begin) - parts.front().begin;
  parts.erase(parts.begin(), kept);
  return true;
}

bool HeldReplies::has_uncommitted_write(const Client& c) const {
  return c.write_offset != 0 && core_.replication.offset_of(c.write_offset) > core_.commits.committed();
}

bool HeldReplies::has_uncommitted(const Client& c) const {
  // Checks the client's last write too, because a client with CLIENT REPLY OFF has no replies to hold.
  return !replicates(c) && (!c.held.parts.empty() || (!core_.is_replica() && has_uncommitted_write(c)));
}

template <class Predicate>
void HeldReplies::abandon_if(const char* reason, const Predicate& matches) {
  std::vector<Client*> to_close;
  for (const auto& [id, c] : core_.clients) {
    // The reply of the running command may not be written yet.
    const bool running = core_.execution != nullptr && &core_.execution->client == c;
    const bool unexamined =
        c->flags.exposes_data && (running || output_end(*c) > std::max(c->held.examined, c->net_out));
    const bool uncommitted = unexamined || c->blocked == Blocked::kSlices || !c->held.parts.empty();
    if (!replicates(*c) && uncommitted && matches(*c)) to_close.push_back(c);
  }
  if (to_close.empty()) return;
  core_.log(LogLevel::kWarning, "Closing %zu client(s) whose replies are not committed: %s.", to_close.size(),
            reason);
  stats.abandoned += to_close.size();
  for (Client* c : to_close) close_abandoned(*c);
}

void HeldReplies::abandon_all(const char* reason) {
  if (!core_.holds_replies()) return;
  release();
  if (core_.has_uncommitted_writes() || !clients_.empty())
    abandon_if(reason, [](const Client&) { return true; });
}

void HeldReplies::abandon_writers(const char* reason) {
  abandon_if(reason, [this](const Client& c) { return has_uncommitted_write(c); });
}

void HeldReplies::abandon_older_than(uint64_t age_us) {
  const auto is_old = [&](const Client& c) {
    return !c.held.parts.empty() && c.held.parts.front().held_us + age_us < core_.mono_us;
  };
  if (std::ranges::any_of(clients_, [&](const Client* c) { return is_old(*c); }))
    abandon_if("they have waited too long", is_old);
}

void HeldReplies::abandon_one_ended() {
  const auto ended =
      std::ranges::find_if(clients_, [](const Client* c) { return c->flags.close_after_reply; });
  if (ended == clients_.end()) return;
  stats.abandoned++;
  core_.hooks->close(**ended);
}

void HeldReplies::forget(Client& c) {
  if (c.held.parts.empty()) return;
  bytes_ -= c.held.examined - c.held.parts.front().begin;
  c.held.parts.clear();
  std::erase(clients_, &c);
}

}  // namespace kvasir
