// The engine's side of scripts and functions ("programs"), which src/scripting executes: their declared
// flags, whether they may run now, and the commands that they call.
//
// One script runs at a time, inside the command that called it (EVAL, FCALL). Its commands run on behalf of
// the caller but on a separate client, so its SELECT and protocol version do not outlive it. All of its
// changes are propagated as one transaction.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>

#include "commands/memory_refusal.h"
#include "resp/output.h"
#include "state/clients/client.h"
#include "state/core.h"
#include "state/requests/pending.h"

namespace kvasir {

class Admission;
class CommandStats;
class DatabaseLimits;
class Dispatcher;

// Flags from a script's shebang line ("#!lua flags=no-writes"). The values must match src/scripting/flags.ts.
enum ProgramFlag : uint32_t {
  kProgramNoWrites = 1 << 0,
  kProgramAllowOom = 1 << 1,
  kProgramAllowStale = 1 << 2,
  kProgramNoCluster = 1 << 3,
  kProgramAllowCrossSlot = 1 << 4,
  // No shebang line: each command is checked when the script calls it.
  kProgramSilent = 1 << 5,
  // The script's strings are text (base/strings/text.h), not bytes.
  kProgramText = 1 << 6,
};

// A script or function stored in the control plane, which identifies it by `number`.
struct DeclaredProgram {
  int32_t number = -1;
  uint32_t flags = kProgramSilent;
};

// Maps script digests or function names to programs, ignoring case.
class ProgramNames {
 public:
  void declare(Slice name, DeclaredProgram program);
  void forget(Slice name);
  // Returns nullptr if the name is unknown. The result is valid until the next declare() or forget().
  const DeclaredProgram* find(Slice name) const;

 private:
  std::unordered_map<std::string, DeclaredProgram> by_name_;  // in lower case
  // Caches the last lookup: clients repeat the same script, and comparing is cheaper than hashing.
  mutable std::string last_name_;
  mutable const DeclaredProgram* last_ = nullptr;
};

// The script or function that a client has called.
struct ProgramCall {
  int32_t number = -1;  // -1: the source comes with the call
  uint32_t keys = 0;
  bool text = false;
};

class Scripts {
 public:
  struct Parts {
    Admission& admission;
    Dispatcher& dispatcher;
    DatabaseLimits& limits;
    CommandStats& stats;
  };

  Scripts(Core* core, const Parts& parts);

  ProgramNames by_digest, functions;
  // The request's effective command flags: derived from the script's declared flags if it has any, otherwise
  // the command's own.
  [[nodiscard]] uint64_t command_flags(const Command& command, std::span<const Slice> argv) const;

  // Starts a script for the running command. Returns nullopt if it may not run, after replying with the
  // error.
  std::optional<ProgramCall> begin(const Call& call);
  void end();
  [[nodiscard]] bool running() const { return execution_ != nullptr; }
  [[nodiscard]] const Client* caller() const { return running() ? &execution_->client : nullptr; }
  // The arguments of the command that called the script. Precondition: running().
  [[nodiscard]] std::span<const Slice> called_by() const { return argv_; }

  // Runs a command, or refuses it with an error. The reply is valid until the next call. Precondition:
  // running().
  Slice call(std::span<const Slice> argv);
  // Whether the script may hold a reply of this size. It is asked while the reply grows. If it refuses, the
  // command runs to its end, and the script gets kNoRoomForReply.
  Reply::Limit has_room;
  static constexpr const char* kNoRoomForReply = "-ERR not enough memory for the reply in a script\r\n";
  // Whether ACLs let the caller run a command; nullopt if the command is unknown.
  [[nodiscard]] std::optional<bool> may_run(std::span<const Slice> argv) const;
  // Sets the RESP version (2 or 3) of the replies that the script receives.
  void set_resp(uint8_t resp) { runner_->client.reply.resp = resp; }
  // Sets the propagation targets (ReplicateTo) of the script's later effects.
  void replicate_to(uint8_t targets) {
    if (running()) execution_->targets = targets;
  }
  // The script has run a write command, so killing it would break its atomicity.
  [[nodiscard]] bool has_written() const { return written_; }
  // DEBUG SET-DISABLE-DENY-SCRIPTS: lets scripts call NOSCRIPT commands.
  bool allow_all_commands = false;

 private:
  [[nodiscard]] const DeclaredProgram* find(const Command& command, Slice name) const;
  [[nodiscard]] uint32_t flags_of(const Command& command, std::span<const Slice> argv) const;
  [[nodiscard]] std::string state_error(const Call& call) const;
  [[nodiscard]] MemoryVerdict check_memory(const Command& command, std::span<const Slice> argv) const;
  [[nodiscard]] std::string refusal(const Pending& p, std::span<const Slice> argv);
  [[nodiscard]] std::string redirect_error(const Pending& p);

  // The client that runs the scripts' commands, created on first use.
  struct Runner {
    explicit Runner(const Reply::Limit* has_room);
    ReplyArena replies;
    Client client;
  };

  Core& core_;
  const Parts parts_;
  std::unique_ptr<Runner> runner_;
  Execution* execution_ = nullptr;  // of the running script
  std::span<const Slice> argv_;
  uint32_t flags_ = kProgramSilent;
  bool read_only_ = false;
  bool written_ = false;
  int slot_ = -1;  // slot of the keys that the script has used
};

}  // namespace kvasir
