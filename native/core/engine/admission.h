// Decides whether a request may run now, and replies with an error if not. The order of the checks is visible
// to clients: it decides which error they get when several apply.
#pragma once

#include <cstdint>
#include <string>

#include "engine/memory/container_guard.h"
#include "state/core.h"

namespace kvasir {

class AofWriter;
class ClientLimits;
class CommandStats;
class DatabaseLimits;
class Eviction;
class Propagator;
class ReplicationThrottle;
class Scripts;
class SlicedCommands;
class SlotExports;

enum class Verdict : uint8_t {
  kAdmitted,
  kAdmittedOutOfMemory,  // memory is above maxmemory and eviction cannot help, or the container is full
  kRefused,              // the client was sent an error, or is being closed
  kPostponed,            // the caller must keep the request and retry it
};

// The error, without its code, for an unknown command or a wrong number of arguments. Empty if there is none.
std::string malformed_request_error(const Request& r, const Command* command);

inline constexpr const char* kMaxClientsError = "ERR max number of clients reached";

class Admission {
 public:
  struct Parts {
    AofWriter& aof;
    ClientLimits& client_limits;
    Eviction& eviction;
    SlotExports& exports;
    DatabaseLimits& limits;
    Propagator& propagator;
    Scripts& scripts;
    SlicedCommands& sliced;
    CommandStats& stats;
    ReplicationThrottle& throttle;
  };

  Admission(Core* core, const Parts& parts);

  // May evict keys and clients, to get below the memory limits.
  Verdict check(Client& c, const Pending& p, Origin origin);
  // Whether no mode of the server, or of the client, can refuse or postpone a command that only accesses
  // keys. A new condition in check() belongs in one of these, or in check_request().
  [[nodiscard]] bool is_open() const;
  [[nodiscard]] bool is_open_to(const Client& c) const;
  // check() for such a command while both hold. What is left depends on the request itself or on the data.
  [[gnu::always_inline]] Verdict check_request(Client& c, const Pending& p) {
    const bool has_limit = (core_.settings.maxmemory | core_.settings.maxmemory_clients | in_container_) != 0;
    if (!p.command->accepts(p.request.argc) || c.user->restricted || (has_limit && is_near_a_limit(c, p)) ||
        (core_.is_replica() && (p.command->flags & kCmdReadonly) == 0) ||
        core_.keyspace.hold().holder != nullptr || (core_.keyspace.clustered() && !has_one_served_key(p)))
        [[unlikely]] {
      return check(c, p, Origin::kClient);
    }
    // Other threads allocate too, so the limit may have been passed since.
    DCHECK((core_.settings.maxmemory | in_container_) != 0 ||
           check(c, p, Origin::kClient) == Verdict::kAdmitted);
    if (has_limit && is_limited_write(p.command->flags)) [[unlikely]]
      begin_measuring(c, p);
    c.last_command = p.command;
    return Verdict::kAdmitted;
  }

  // Whether a save or an AOF write has failed. Writes are then refused until the disk works again.
  [[nodiscard]] bool disk_failed() const;
  [[nodiscard]] std::string disk_error() const;
  // Expires pauses, and checks the other causes of delays. Returns true if postponed requests should be
  // retried.
  bool refresh_pauses();
  // A slot export has begun, and may postpone writes from now on.
  void export_begun() { gates_writes_ = true; }

 private:
  // Whether a limit of the server, of the clients' buffers or of a database may act on the request.
  [[nodiscard]] bool is_near_a_limit(const Client& c, const Pending& p) const;
  [[nodiscard]] bool is_limited_write(uint64_t flags) const {
    return core_.keyspace.limits_any_database() && (flags & kCmdWrite) != 0;
  }
  // Measures what an admitted write adds to a database that has a limit.
  void begin_measuring(const Client& c, const Pending& p);
  // Whether the role lets the server answer reads.
  [[nodiscard]] bool serves_reads() const;
  [[nodiscard, gnu::always_inline]] bool has_one_served_key(const Pending& p) const {
    return p.hash != 0 && p.command->single_key() && core_.cluster.served(p.slot);
  }
  // These return true if they have refused the request. `flags` are the command's, or those of the script or
  // transaction that it runs.
  bool refuse_invalid(Client& c, const Pending& p);
  bool refuse_protected(Client& c, const Pending& p);
  bool refuse_on_database_port(Client& c, const Pending& p);
  bool refuse_by_acl(Client& c, const Pending& p);
  bool refuse_other_slot(Client& c, const Pending& p);
  bool refuse_on_disk_error(Client& c, const Pending& p, uint64_t flags);
  bool refuse_on_replica(Client& c, const Pending& p, uint64_t flags);
  bool refuse_in_current_state(Client& c, const Pending& p, uint64_t flags);
  // Evicts keys for the request. False if memory stays above the limit.
  bool make_room(const Client& c, const Command& command, uint64_t flags);
  void refuse_unknown(Client& c, const Pending& p);
  bool refuse_in_reserve(Client& c, const Pending& p);
  Verdict postpone(Client& c, Delay reason);
  [[nodiscard]] bool is_paused(const Client& c, uint64_t flags) const;
  // Why a request that nothing refuses or pauses must wait.
  Delay find_delay(const Client& c, const Pending& p, uint64_t flags, Origin origin);
  Delay find_write_delay(const Client& c, const Pending& p, uint64_t flags);
  [[nodiscard]] bool waits_for_handover(const Client& c, const Pending& p, uint64_t flags) const;

  // Answers with the error, and makes the client's transaction fail. Returns true.
  [[gnu::cold]] bool reject(Client& c, const Pending& p, Slice error);
  // As reject(), but EXEC gets the redirection itself and not EXECABORT.
  [[gnu::cold]] void redirect(Client& c, const Pending& p, const std::string& error);

  Core& core_;
  const Parts parts_;
  mutable ContainerGuard container_{&core_};  // caches its measurement
  int64_t in_container_ =
      0;  // 1 if a cgroup limits the memory; an integer, to be tested with the other limits
  PauseScope pause_scope_ = PauseScope::kNone;  // the strictest seen since the last refresh_pauses()
  bool gates_writes_ = false;  // a slot export or the replication throttle may postpone writes
};

}  // namespace kvasir
