// Accounts for commands: INFO commandstats and errorstats, the command log, latency samples and slot
// statistics.
#pragma once

#include <cstdint>
#include <span>

#include "state/core.h"

namespace kvasir {

class CommandLog;
class LatencyMonitor;
class LoadSamples;
class ReplicationLog;

struct CommandCost {
  uint64_t ns;
  uint64_t request_bytes;
  uint64_t reply_bytes;
};

class CommandStats {
 public:
  struct Parts {
    CommandLog& commandlog;
    LatencyMonitor& latency;
    LoadSamples& load;
    ReplicationLog& stream;
  };

  CommandStats(Core* core, const Parts& parts);

  // Counts a command after its handler has returned. A command that has blocked is counted when its wait
  // ends. Defined in command_stats_inl.h. For kPlain, see DispatchBatch.
  template <bool kPlain>
  [[gnu::always_inline]] inline void count_call(const Call& call, bool changed, CommandCost cost);
  // Counts a blocked command that has been answered without running again.
  void count_ended_wait(Client& c, uint64_t run_ns);
  // Counts the errors replied since the last call, as failures of the command if one is given.
  void count_errors(Client& c, Command* command) { count_errors(c.reply, command); }
  void count_errors(Reply& reply, Command* command);
  // Adds the command to the command log if it was slow or large.
  void log_command(const Client& c, const Command& command, std::span<const Slice> argv,
                   uint64_t redacted_args, const CommandCost& cost);
  // Reports an error reply to the primary, a replica or the AOF loader, which means that copies of the data
  // differ.
  void report_unexpected_error(Client& c, Slice error);

  // CLUSTER SLOT-STATS: a request that has been executed or queued.
  void count_slot_request(const Command& command, uint64_t wire_bytes);
  // CLUSTER SLOT-STATS: counts bytes added to the replication log. `db` is the database that the log had
  // selected before those bytes.
  void count_slot_replication(uint64_t bytes, int db);

 private:
  Core& core_;
  const Parts parts_;
};

}  // namespace kvasir
