// Programs inside the server - scripts and functions, which src/scripting runs - as the engine sees them:
// what they have said about themselves, whether they may run now, and the commands that they run.
//
// One program runs at a time, inside the command that called it (EVAL, FCALL). Its commands are run in the
// name of that command's client, but by a client of its own: what it SELECTs, and the protocol it speaks, end
// with it. All changes that it makes are one transaction to those who follow the stream.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>

#include "resp/output.h"
#include "state/client.h"
#include "state/core.h"
#include "state/pending.h"

namespace kvasir {

class Engine;

// What the first line of a program says ("#!lua flags=no-writes"); src/scripting/flags.ts has the same
// numbers.
enum ProgramFlag : uint32_t {
  kProgramNoWrites = 1 << 0,
  kProgramAllowOom = 1 << 1,
  kProgramAllowStale = 1 << 2,
  kProgramNoCluster = 1 << 3,
  kProgramAllowCrossSlot = 1 << 4,
  // It has no such line: what it may do is seen when it does it.
  kProgramSilent = 1 << 5,
  // Its strings are text (base/text.h), not bytes.
  kProgramText = 1 << 6,
};

// A program that the control plane keeps, under a number of its own.
struct DeclaredProgram {
  int32_t number = -1;
  uint32_t flags = kProgramSilent;
};

// Scripts by their digests, or functions: by names whose case does not matter.
class ProgramNames {
 public:
  void declare(Slice name, DeclaredProgram program);
  void forget(Slice name);
  // Valid until a program comes or goes; nullptr: there is none of that name.
  const DeclaredProgram* find(Slice name) const;

 private:
  std::unordered_map<std::string, DeclaredProgram> by_name_;  // in lower case
  // Clients call the same one again and again, and comparing costs less than hashing.
  mutable std::string last_name_;
  mutable const DeclaredProgram* last_ = nullptr;
};

// What a client has called.
struct ProgramCall {
  int32_t number = -1;  // -1: the source comes with the call
  uint32_t keys = 0;
  bool text = false;
};

class Scripts {
 public:
  explicit Scripts(Engine* engine);

  ProgramNames by_digest, functions;
  // The flags that a request has instead of its command's: those of the program it calls, if that has
  // declared any.
  [[nodiscard]] uint64_t command_flags(const Command& command, std::span<const Slice> argv) const;

  // The running command calls a program. Nothing: it may not run, and the client has been told why.
  std::optional<ProgramCall> begin(const Call& call);
  void end();
  [[nodiscard]] bool running() const { return execution_ != nullptr; }
  [[nodiscard]] const Client* caller() const { return running() ? &execution_->client : nullptr; }
  // The command that called the program. Precondition: running().
  [[nodiscard]] std::span<const Slice> called_by() const { return argv_; }

  // Runs a command, or refuses it with an error. The reply is valid until the next call. Precondition:
  // running().
  Slice call(std::span<const Slice> argv);
  // Whether the caller may run a command; nothing: there is no such command.
  [[nodiscard]] std::optional<bool> may_run(std::span<const Slice> argv) const;
  // The protocol of replies, 2 or 3.
  void speak(uint8_t resp) { runner_->client.reply.resp = resp; }
  // The targets (ReplicateTo) of its effects from now on.
  void replicate_to(uint8_t targets) {
    if (running()) execution_->targets = targets;
  }
  // It has changed something, so that it cannot be stopped without leaving half of its work.
  [[nodiscard]] bool has_written() const { return written_; }
  // DEBUG SET-DISABLE-DENY-SCRIPTS: commands that are not for scripts are.
  bool allow_all_commands = false;

 private:
  [[nodiscard]] const DeclaredProgram* find(const Command& command, Slice name) const;
  [[nodiscard]] uint32_t flags_of(const Command& command, std::span<const Slice> argv) const;
  [[nodiscard]] std::string not_now(const Execution& execution) const;
  [[nodiscard]] std::string refusal(const Pending& p, std::span<const Slice> argv);
  [[nodiscard]] std::string redirect_error(const Pending& p);

  // The client that runs the commands, made for the first program.
  struct Runner {
    Runner();
    ReplyArena replies;
    Client client;
  };

  Engine& engine_;
  std::unique_ptr<Runner> runner_;
  Execution* execution_ = nullptr;  // of the running script
  std::span<const Slice> argv_;
  uint32_t flags_ = kProgramSilent;
  bool read_only_ = false;
  bool written_ = false;
  int slot_ = -1;  // of the keys that it has used
};

}  // namespace kvasir
