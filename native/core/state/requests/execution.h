// The state of running commands. It lives on the stack, so none of it can outlast its command or leak into
// another command.
//
//   Execution   one request with everything that runs inside it: the commands of a transaction or script
//   Call        one command of an execution
//
// The members that need Core are defined in state/core.h, which handlers include.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/strings/strbuf.h"
#include "keyspace/keyspace.h"
#include "state/clients/client.h"
#include "state/messaging/push.h"
#include "state/requests/command.h"
#include "state/requests/effects.h"
#include "state/requests/pending.h"

namespace kvasir {

class Core;
struct Call;

// Where a request comes from. All but kClient have already run elsewhere and must have the same effect here.
enum class Origin : uint8_t { kClient, kPrimary, kSlotImport, kFile };

inline Origin origin_of(const Client& c) {
  return c.flags.primary ? Origin::kPrimary : c.flags.slot_import ? Origin::kSlotImport : Origin::kClient;
}

// While an execution exists it is Core::execution, and the clock used for key expiry is frozen.
class Execution {
 public:
  inline Execution(Core* core, Client* client, Origin origin, bool out_of_memory);
  [[gnu::always_inline]] inline ~Execution();
  Execution(const Execution&) = delete;
  Execution& operator=(const Execution&) = delete;

  // Whether the request comes from the primary or a file. It then repeats this shard's own history, so
  // nothing may refuse it and its effects are not encoded again.
  [[nodiscard]] bool is_replay() const { return origin == Origin::kPrimary || origin == Origin::kFile; }

  Client& client;
  const int64_t wall_us;  // when it began
  const Origin origin;
  const bool out_of_memory;  // memory was above maxmemory when it was admitted
  bool changed = false;  // one of its commands changed the data set or must be in the AOF for another reason
  uint8_t targets = kToAll;      // ReplicateTo bits: where its commands' effects go
  int depth = 0;                 // of the innermost command: 0 at the top level
  Call* call = nullptr;          // the innermost running command
  size_t memory_at_start = 0;    // measured on demand (commands/memory_room.h)
  EffectGroup* group = nullptr;  // lent by the Propagator, from the first deferred effect until its commit()

 private:
  Core& core_;
  Execution* const outer_;  // DEBUG LOADAOF replays a file inside a command
};

// Sets the running execution aside, so that other clients can be served during a busy script.
class SuspendedExecution {
 public:
  explicit SuspendedExecution(Core* core);
  ~SuspendedExecution();
  SuspendedExecution(const SuspendedExecution&) = delete;
  SuspendedExecution& operator=(const SuspendedExecution&) = delete;

 private:
  Core& core_;
  Execution* const execution_;
  const AccessContext access_;
  Pushes::Suspended pushes_;
};

// The hash and slot of argv[command.first_key], if they were computed when the request was parsed.
class FirstKey {
 public:
  FirstKey() = default;
  explicit FirstKey(const Pending& p) : hash_(p.hash), slot_(p.slot) {}

  [[nodiscard]] bool is_known() const { return hash_ != 0; }
  [[nodiscard]] KeyRef ref(Slice name) const { return {name, hash_, slot_}; }

 private:
  uint64_t hash_ = 0;
  int slot_ = 0;
};

struct Call {
  Core& core;
  Execution& execution;
  Client& client;  // the execution's, or the one that runs a script's commands
  Command& command;
  std::span<const Slice> argv;
  StrBuf** bufs;  // see Request
  FirstKey first_key;
  uint64_t element_hash = 0;  // of argument Command::element, if it was needed already
  bool has_readers = false;   // see propagating()
  // Bit i hides argument i in logs; bit 63 hides argument 63 and all later ones.
  mutable uint64_t redacted_args = 0;
  mutable Propagation effects{};

  [[nodiscard]] int argc() const { return static_cast<int>(argv.size()); }
  [[nodiscard]] Slice arg(int i) const { return argv[static_cast<size_t>(i)]; }
  Reply& reply() const { return client.reply; }
  [[nodiscard]] inline Keyspace& ks() const;
  [[nodiscard]] inline Database& db() const;
  // The hash of the element that argument i names, 0 if it is not known.
  [[nodiscard]] uint64_t known_hash(int i) const { return i == command.element ? element_hash : 0; }
  // The key at argument i with its hash and slot.
  [[nodiscard, gnu::always_inline]] inline KeyRef key(int i) const;
  // Returns a new reference to the argument's own buffer, or nullptr if it has none. The request keeps its
  // own reference, so the arguments stay readable for propagation and logs whatever happens to the key.
  [[nodiscard]] StrBuf* take_buffer(int i) const {
    return bufs == nullptr || bufs[i] == nullptr ? nullptr : bufs[i]->retain();
  }
  // Whether the command has already run elsewhere. It must then succeed here too, so no local limit applies.
  [[nodiscard]] bool is_replay() const { return execution.origin != Origin::kClient; }
  // Whether the command's effects have a reader, such as the AOF or a replica. If not, a handler need not
  // prepare a rewritten form.
  [[nodiscard]] bool propagating() const { return has_readers; }
  Propagation& propagation() const { return effects; }
  // Hides an argument from MONITOR and the command log.
  void redact(int arg) const { redacted_args |= 1ULL << (arg < 63 ? arg : 63); }

  // False inside EXEC and scripts: a command that would block answers as if it had timed out.
  [[nodiscard]] bool may_block() const { return !client.flags.no_blocking; }
  // Ends the command without a reply and blocks the client until one of the keys may serve it; see
  // blocking.h. A command that runs again keeps its first deadline. Returns the wait, for further settings.
  BlockedOnKeys& block(Type type, std::vector<std::string> keys, int64_t deadline_ms,
                       bool unblock_on_gone = false) const;
  // Ends the command without a reply and blocks the client until Waits::answer(); see task.h.
  void start_task() const;

  // False if the rest of the reply would be dropped. Reply bounds its own memory; this only saves the time of
  // a loop that does nothing but reply, and that neither the data nor the request bounds.
  [[nodiscard]] bool within_output_limit() const { return !client.flags.close_asap && !client.reply.muted; }

  // Common replies.
  void wrong_type() const {
    reply().error("WRONGTYPE Operation against a key holding the wrong kind of value");
  }
  void syntax_error() const { reply().error("ERR syntax error"); }
  void not_an_integer() const { reply().error("ERR value is not an integer or out of range"); }
};

}  // namespace kvasir
