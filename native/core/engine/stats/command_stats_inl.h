// The part of CommandStats that runs for every command, to be inlined in the dispatcher.
#pragma once

#include "engine/stats/command_stats.h"
#include "engine/stats/commandlog.h"
#include "engine/stats/load_samples.h"
#include "state/core.h"

namespace kvasir {

template <bool kPlain>
inline void CommandStats::count_call(const Call& call, bool changed, CommandCost cost) {
  Client& c = call.client;
  Command& cmd = call.command;
  const Settings& s = core_.settings;
  if (!kPlain && c.resumed != nullptr) [[unlikely]]
    cost.ns += c.resumed->run_ns;
  if (c.blocked != Blocked::kNo) [[unlikely]] {
    if (c.blocked == Blocked::kKeys) c.waits->run_ns = cost.ns;
    if (c.blocked == Blocked::kReplicas) c.waits_for_replicas->run_ns = cost.ns;
    if (c.blocked == Blocked::kTask) c.task->run_ns = cost.ns;
    if (c.blocked == Blocked::kSlices) {
      c.sliced.run_ns = cost.ns;
      c.sliced.slot = core_.slot_stats.slot;
    }
    return;
  }
  cmd.calls++;
  cmd.nsec += cost.ns;
  if (!kPlain && core_.slot_stats.on() && call.execution.depth == 0) [[unlikely]] {
    core_.slot_stats.add(core_.slot_stats.slot, {.cpu_us = cost.ns / 1000, .bytes_out = cost.reply_bytes});
  }
  if (s.latency_tracking) cmd.histogram.record(static_cast<int64_t>(cost.ns));
  if (c.reply.errors() != 0) [[unlikely]]
    count_errors(c, &cmd);
  c.commands++;
  parts_.load.after_command(++core_.counters.commands_processed, cost.ns,
                            !kPlain || changed || cost.reply_bytes > Client::kExemptOutput);
  // Compared as unsigned numbers, so that a limit of -1 is never reached. A shift is cheaper than a division
  // by 1000, and log_command() compares exactly.
  if (cost.ns / 512 >= static_cast<uint64_t>(s.commandlog_execution_slower_than_us) ||
      cost.request_bytes >= static_cast<uint64_t>(s.commandlog_request_larger_than) ||
      cost.reply_bytes >= static_cast<uint64_t>(s.commandlog_reply_larger_than)) [[unlikely]] {
    // A script's commands are logged under the client that called it.
    log_command(call.execution.client, cmd, call.argv, call.redacted_args,
                {cost.ns, cost.request_bytes, cost.reply_bytes});
  }
  if (s.latency_monitor_threshold_ms > 0) [[unlikely]] {
    parts_.latency.sample((cmd.flags & kCmdFast) != 0 ? "fast-command" : "command",
                          static_cast<int64_t>(cost.ns / 1000));
  }
}

}  // namespace kvasir
