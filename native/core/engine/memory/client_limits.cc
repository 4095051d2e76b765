#include "engine/memory/client_limits.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "base/memory/memory_account.h"
#include "engine/cluster/slot_export.h"
#include "engine/replication/replication_throttle.h"
#include "state/clients/client_info.h"
#include "state/clients/client_registry.h"
#include "state/core.h"

namespace kvasir {

namespace {
// Reply memory granted to a client that has not authenticated: enough for errors.
constexpr size_t kUnauthenticatedOutput = 1024;
// Clients are evicted after their output has been offered to the socket, which may take this much at once.
// Output that exceeds maxmemory-clients by more is not worth completing.
constexpr size_t kSocketBufferBytes = size_t{8} << 20;

// Near their bound, copies are summed again after this fraction of it.
constexpr size_t kSumsPerBound = 16;

bool reads_log(const Client& c) { return c.flags.replica && c.replica != nullptr; }

// Of `bytes` unsent copies, those that surely wait for a commit, and so have not been offered to the socket.
size_t awaiting_commit(const Client& c, size_t bytes) {
  return c.held.parts.empty() ? 0 : bytes - std::min<uint64_t>(bytes, c.held.parts.front().begin - c.net_out);
}
}  // namespace

ClientLimits::ClientLimits(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

OutputLimit ClientLimits::limit_of(const Client& c) const {
  OutputLimit limit = core_.settings.output_limits[static_cast<size_t>(c.client_class()) % 3];
  // The backlog is kept anyway, so a replica may lag by that much.
  if (reads_log(c) && limit.hard_bytes != 0) {
    limit.hard_bytes = std::max(limit.hard_bytes, core_.replication.backlog_size);
    // Throttling gives the replica time to catch up, as long as the hard limit bounds the memory.
    if (parts_.throttle.active() && c.replica->streams()) limit.soft_bytes = 0;
  }
  return limit;
}

bool ClientLimits::admit_output(Client& c, size_t bytes) {
  if (c.flags.output_dropped || c.flags.close_asap) return false;
  // The limit of these links applies to the changes that they have yet to be sent.
  if (reads_log(c) || c.flags.slot_export) return true;
  const Settings& settings = core_.settings;
  const size_t used = c.limited_output(settings.enforce_reply_list, bytes);
  const uint64_t hard_bytes = limit_of(c).hard_bytes;
  if (hard_bytes == 0 || used < hard_bytes) {
    if (!c.evictable() || !is_output_beyond_total(c, used)) return true;
    c.flags.over_client_memory = true;
  }
  c.flags.output_dropped = true;
  return false;
}

size_t ClientLimits::bound_of_copies() const {
  const Settings& settings = core_.settings;
  if (!settings.bounds_reply_copies || settings.maxmemory == 0) return 0;
  return client_memory_limit(-kReplyCopiesPercent, settings.maxmemory);
}

bool ClientLimits::is_output_beyond_total(const Client& c, size_t used) const {
  const auto exceeds = [](size_t bytes, size_t limit) {
    return limit != 0 && bytes - std::min(bytes, kSocketBufferBytes) > limit;
  };
  return exceeds(used, client_memory_limit(core_.settings.maxmemory_clients, core_.settings.maxmemory)) ||
         exceeds(c.reply_copies.unsent(c.net_out), bound_of_copies());
}

bool ClientLimits::is_over_output_limit(Client& c) {
  const size_t used = reads_log(c)          ? c.replica->behind()
                      : c.flags.slot_export ? parts_.exports.remaining(c)
                                            : c.limited_output(core_.settings.enforce_reply_list);
  if (used == 0) {
    c.soft_limit_since_s = 0;
    return false;
  }
  if (core_.settings.auth_required && !c.flags.ever_authenticated && used > kUnauthenticatedOutput)
    return true;
  const OutputLimit limit = limit_of(c);
  if (limit.hard_bytes != 0 && used >= limit.hard_bytes) return true;
  if (limit.soft_bytes == 0 || used < limit.soft_bytes) {
    c.soft_limit_since_s = 0;
    return false;
  }
  if (c.soft_limit_since_s == 0) c.soft_limit_since_s = core_.mono_s;
  return core_.mono_s - c.soft_limit_since_s > limit.soft_seconds;
}

bool ClientLimits::enforce_output_limit(Client& c) {
  if (c.flags.fake || c.flags.close_asap) return false;
  if (!c.flags.output_dropped && !is_over_output_limit(c)) return false;
  if (c.flags.over_client_memory) {
    evict(c);
    return true;
  }
  core_.log(LogLevel::kWarning,
            "Client %s scheduled to be closed ASAP for overcoming of output buffer limits.",
            client_info(core_, c, core_.settings.hide_user_data_from_log).c_str());
  core_.counters.output_buffer_limit_disconnections++;
  report_close_reason(core_, c, "Output buffer limit reached (client-output-buffer-limit)");
  core_.hooks->close(c);
  return true;
}

void ClientLimits::evict(Client& c) {
  core_.log(LogLevel::kNotice, "Evicting client: %s",
            client_info(core_, c, core_.settings.hide_user_data_from_log).c_str());
  if (core_.settings.bounds_reply_copies) {
    core_.log(LogLevel::kNotice,
              "Unsent copies of compressed or cold values had passed a quarter of maxmemory. "
              "Set maxmemory-clients to replace that bound.");
  }
  core_.counters.evicted_clients++;
  report_close_reason(core_, c, "Client memory limit reached (maxmemory-clients)");
  core_.hooks->close(c);
  // The client is freed only at the end of the turn. Until then its output would cause key evictions.
  c.out.clear();
}

bool ClientLimits::is_sum_of_copies_due() const {
  if (MemoryAccount::current().reply_copy_bytes >= next_sum_at_) return true;
  if (core_.commits.committed() > next_sum_after_commit_) return true;
  // The last sum has missed the output that I/O threads had, and maxmemory may have been lowered.
  return summed_s_ != core_.mono_s && core_.client_memory.limited_bytes() > bound_of_copies();
}

void ClientLimits::evict_holders_of_copies() {
  const size_t bound = bound_of_copies();
  if (bound == 0 || !is_sum_of_copies_due()) return;
  std::vector<std::pair<size_t, Client*>> holders;
  // Output in the turn's arena has not been offered to its socket yet.
  size_t total = 0, unoffered = 0, uncommitted = 0;
  // At this limit the server stops reading from the waiting clients, but others can still add copies.
  const auto max_uncommitted = static_cast<size_t>(core_.settings.durable_buffer_limit);
  for (const auto& [id, c] : core_.clients) {
    if (c->out.empty() || c->flags.close_asap || !c->evictable()) continue;
    const size_t copied = c->reply_copies.unsent(c->net_out);
    const size_t owned = std::min(copied, c->out.owned_bytes());
    const size_t exempt = std::min(awaiting_commit(*c, owned), max_uncommitted - uncommitted);
    const size_t held = owned - exempt + c->out.bytes_left_to_replies();
    uncommitted += exempt;
    unoffered += copied - owned;
    total += held;
    if (held > 0) holders.emplace_back(held, c);
  }
  if (total > bound) std::ranges::sort(holders, std::greater<>());
  for (auto holder = holders.begin(); total > bound; total -= holder++->first) evict(*holder->second);
  const size_t left = bound - std::min(bound, total + unoffered + uncommitted);
  const size_t room = total + unoffered > bound ? 0 : std::max(left, bound / kSumsPerBound);
  next_sum_after_commit_ = total + uncommitted > bound ? core_.commits.committed() : INT64_MAX;
  next_sum_at_ = MemoryAccount::current().reply_copy_bytes + room;
  summed_s_ = core_.mono_s;
}

void ClientLimits::evict_clients() {
  if (core_.settings.bounds_reply_copies) [[unlikely]]
    evict_holders_of_copies();
  const size_t limit = client_memory_limit(core_.settings.maxmemory_clients, core_.settings.maxmemory);
  if (limit == 0) return;
  while (core_.client_memory.limited_bytes() > limit) {
    Client* c = core_.client_memory.largest();
    if (c == nullptr) {
      core_.log(LogLevel::kWarning, "Over client maxmemory after evicting all evictable clients");
      return;
    }
    evict(*c);
  }
}

}  // namespace kvasir
