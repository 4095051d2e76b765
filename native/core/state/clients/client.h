// A client: everything the server knows of one session apart from its socket. The reactor's Connection
// derives from it; commands see only this.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "resp/reply.h"
#include "state/clients/client_memory.h"
#include "state/clients/reply_copies.h"
#include "state/replication/held_output.h"
#include "state/requests/command.h"
#include "state/waiting/delays.h"
#include "state/waiting/resumable_state.h"

namespace kvasir {

class SavedRequest;
struct BlockedOnKeys;
struct ClientTracking;
struct Subscriptions;
struct Transaction;
struct User;
struct Task;
struct Watching;
struct WaitsForReplicas;
struct ReplicaLink;

// Classes of client-output-buffer-limit and CLIENT LIST TYPE.
enum class ClientClass : uint8_t { kNormal, kReplica, kPubsub, kPrimary };

// Why a client's requests are not being executed.
enum class Blocked : uint8_t {
  kNo,
  kPostponed,  // the request waits at admission (delays.h)
  kKeys,       // waits for a key (blocking.h)
  kTask,       // waits for the result of its command (task.h)
  kReplicas,   // waits for replicas or the local AOF (replication.h)
  kSlices,     // its long command runs in slices, or waits to start (engine/slicing/sliced_commands.h)
};

// The state that a blocked command keeps when it runs again.
struct ResumedWait {
  int64_t deadline_ms;
  uint64_t order;   // its place among the clients that wait for the same key
  uint64_t run_ns;  // time spent in the command so far
};

struct ClientFlags {
  bool authenticated : 1;
  bool ever_authenticated : 1;
  bool close_after_reply : 1;  // nothing more is read or executed; closed when the output is sent
  bool debugs_scripts : 1;     // SCRIPT DEBUG applies to its next EVAL
  bool close_asap : 1;         // closed at the end of this turn, dropping unsent output
  bool unix_socket : 1;
  bool priority : 1;    // its address was in priority-subnets when it connected
  bool in_reserve : 1;  // admitted beyond maxclients, only to replicate (net/replication/replica_reserve.h)
  bool no_evict : 1;
  bool no_limit : 1;  // database-maxmemory does not apply to its writes
  bool asking : 1;    // its next request is for a slot that is being imported (ASKING)
  bool no_touch : 1;
  bool readonly : 1;
  bool import_source : 1;
  bool expects_valkey_shapes : 1;  // its library wants the RESP2 shapes of JSON and Bloom replies in RESP3
  bool reply_off : 1;
  bool reply_skip_next : 1;  // this command was CLIENT REPLY SKIP: mute the next one
  bool reply_skip : 1;
  bool capa_redirect : 1;
  // Has ever sent MULTI or WATCH: CLIENT LIST then counts from 0 instead of -1.
  bool used_transactions : 1;
  // Inside EXEC or a script: a command that would block answers as if it had timed out.
  bool no_blocking : 1;
  bool monitor : 1;
  bool pubsub : 1;
  bool replica : 1;  // receives our replication log
  // Part of its output was refused, so it must be closed before anything more is sent
  // (engine/memory/client_limits.h).
  bool output_dropped : 1;
  bool over_client_memory : 1;  // the limit that refused was maxmemory-clients
  bool primary : 1;
  bool tracking : 1;
  bool slot_import : 1;  // the source of a slot import: its commands are applied and propagated
  bool slot_export : 1;  // the link to the target of a slot export
  bool fake : 1;         // has no socket: AOF loading, scripts
  // It took the web console's name in a HELLO while it could reset the command log. RESET keeps this flag.
  bool http_service : 1;
  bool protected_from_eviction : 1;
  bool on_database_port : 1;  // it stays in its database (engine/database_ports.h)
  bool protocol_error : 1;    // it sent a malformed request
  bool exposes_data : 1;      // its new output exposes data (engine/replication/held_replies.h)
};

struct Client {
  Client(uint64_t client_id, ReplyArena* arena);
  virtual ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  const uint64_t id;
  Output out;
  Reply reply;
  ClientFlags flags;
  int db = 0;
  int chosen_db = 0;  // by SELECT; `db` differs after a login with acl-select-database
  Blocked blocked = Blocked::kNo;
  std::array<char, 5> db_digits{};  // room for the argument of a SELECT that confine_request() rewrites
  User* user = nullptr;
  const Command* last_command = nullptr;
  const ResumedWait* resumed = nullptr;  // set while its blocked command is rerun
  ResumableState resumable;

  // --- accounting (CLIENT LIST, INFO) ---
  int64_t created_ms = 0;
  int64_t last_interaction_s = 0;
  uint64_t net_in = 0, net_out = 0, commands = 0;
  std::span<const Slice> argv;  // of the command being executed, else empty
  ClientAccount account;
  int64_t soft_limit_since_s = 0;  // when the output exceeded the soft limit; 0: it is below

  std::string name, lib_name, lib_ver;

  std::unique_ptr<Transaction> transaction;              // between MULTI and EXEC
  std::unique_ptr<Watching> watching;                    // since the first WATCH
  std::unique_ptr<BlockedOnKeys> waits;                  // while blocked == kKeys
  std::unique_ptr<Task> task;                            // while blocked == kTask, and when it is answered
  std::unique_ptr<Subscriptions> subscriptions;          // since its first subscription (pubsub.h)
  std::unique_ptr<ClientTracking> tracking;              // while flags.tracking (tracking.h)
  std::unique_ptr<ReplicaLink> replica;                  // since its first REPLCONF (replica_link.h)
  std::unique_ptr<WaitsForReplicas> waits_for_replicas;  // while blocked == kReplicas
  uint64_t write_offset = 0;                             // replication log offset after its last write
  HeldOutput held;
  ClientDelay delay;
  struct {
    uint64_t run_ns = 0;      // time spent in its handler
    size_t reply_memory = 0;  // of the incomplete reply
    // When its pipeline began to wait for slices, plus the time that its commands have run since; 0: it has
    // not.
    uint64_t waiting_since_us = 0;
    int slot = -1;
    bool queued = false;  // the command has not taken effect yet
  } sliced;               // while blocked == kSlices
  // The part of `out` that is sent in pieces, one per turn: a long command's reply, and the output that a
  // flush left unsent.
  size_t output_backlog = 0;
  ReplyCopies reply_copies;

  // --- socket state, implemented by Connection ---
  // "ip:port", "[ip6]:port" or "path:0"
  [[nodiscard]] virtual const std::string& peer_address() const {
    static const std::string kNone;
    return kNone;
  }
  [[nodiscard]] virtual std::string local_address() const { return ""; }
  [[nodiscard]] virtual std::string peer_ip() const { return ""; }
  [[nodiscard]] virtual std::string local_ip() const { return ""; }
  [[nodiscard]] virtual bool peer_is_loopback() const { return false; }
  [[nodiscard]] virtual bool over_ipv6() const { return false; }
  [[nodiscard]] virtual bool over_tls() const { return false; }
  [[nodiscard]] virtual size_t object_size() const { return sizeof(Client); }
  [[nodiscard]] virtual int descriptor() const { return -1; }
  [[nodiscard]] virtual size_t query_size() const { return 0; }  // unparsed input (qbuf)
  [[nodiscard]] virtual size_t query_free() const {
    return 0;
  }  // free room in its own input buffer (qbuf-free)
  [[nodiscard]] virtual bool wants_write() const { return false; }  // waits for the socket to become writable
  [[nodiscard]] virtual size_t postponed_size() const { return 0; }  // argument bytes of saved requests
  // Wire bytes that were read but not executed, including postponed requests.
  [[nodiscard]] virtual uint64_t unexecuted_bytes() const { return 0; }
  // Output was added from outside the client's own request, and must be sent at the end of this turn.
  virtual void output_added() {}
  // Reruns the blocked request at once, then resumes the requests that follow it.
  virtual void rerun() {}
  // The request that is blocked.
  [[nodiscard]] virtual const SavedRequest* blocked_in() const { return nullptr; }
  // The blocked request has been answered: resumes the requests that follow it.
  virtual void unblocked() {}

  [[nodiscard]] ClientClass client_class() const {
    if (flags.primary) return ClientClass::kPrimary;
    if (flags.replica || flags.slot_export) return ClientClass::kReplica;
    return flags.pubsub ? ClientClass::kPubsub : ClientClass::kNormal;
  }
  // Blocked inside a command, as opposed to postponed before it.
  [[nodiscard]] bool waiting() const { return blocked != Blocked::kNo && blocked != Blocked::kPostponed; }
  // Up to this many unsent bytes do not count against client-output-buffer-limit, as in Valkey.
  static constexpr size_t kExemptOutput = size_t{16} * 1024;
  // Memory of the replies that counts against client-output-buffer-limit, once they have grown by `more`.
  // With `ignore_exemption`, output below kExemptOutput counts too.
  [[nodiscard]] size_t limited_output(bool ignore_exemption = false, size_t more = 0) const;
  // Whether maxmemory-clients may close it.
  [[nodiscard]] bool evictable() const {
    const ClientClass klass = client_class();
    return !flags.no_evict && !flags.fake && (klass == ClientClass::kNormal || klass == ClientClass::kPubsub);
  }
  // Bytes of the replication log that a replica has yet to be sent. Replicas share that memory.
  [[nodiscard]] size_t unsent_log() const;
  // Bytes of the arguments of the client's running and waiting requests (argv-mem).
  [[nodiscard]] size_t argv_memory() const;
  // Memory of queued commands and watched keys (multi-mem).
  [[nodiscard]] size_t transaction_memory() const;
  // Memory that the client alone holds: tot-mem without unsent_log().
  [[nodiscard]] size_t memory() const;
};

}  // namespace kvasir
