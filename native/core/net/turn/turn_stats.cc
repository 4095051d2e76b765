#include "net/turn/turn_stats.h"

#include <algorithm>

namespace kvasir {

void TurnStats::count_input(Connection& c, size_t bytes) {
  Counters& n = core_.counters;
  c.net_in += bytes;
  (c.flags.slot_import ? n.net_slot_import : c.flags.primary ? n.net_repl_input : n.net_input) += bytes;
}

void TurnStats::count_received(Connection& c, size_t n) {
  c.last_interaction_s = core_.mono_s;
  if (c.replica != nullptr) [[unlikely]]
    c.replica->input_s = core_.mono_s;
  c.turn_bytes = static_cast<uint32_t>(std::min<size_t>(n, kReadSize));
  count_input(c, n);
}

void TurnStats::count_cron(uint64_t us) {
  core_.counters.eventloop_cron_us += us;
  cron_us_ += us;
}

void TurnStats::begin_execution() {
  turn_began_us_ = core_.mono_us;
  commands_before_ = core_.counters.commands_processed;
}

void TurnStats::end_turn() {
  Counters& n = core_.counters;
  const uint64_t began = busy_since_us_ != 0 ? busy_since_us_ : turn_began_us_;
  const uint64_t now = mono_us();
  const uint64_t us = now - began + cron_us_;
  // V8 tasks such as GC steps also wake the event loop. Such turns do not count in eventloop_cycles.
  const bool executed = n.commands_processed > commands_before_;
  if (busy_since_us_ != 0 || cron_us_ != 0 || executed) n.eventloop_cycles++;
  n.eventloop_us += us;
  n.eventloop_max_us = std::max(n.eventloop_max_us, us);
  if (busy_since_us_ != 0) n.active_us += us;
  // The subtraction below needs this check, because CONFIG RESETSTAT may have lowered commands_processed.
  if (executed) {
    mem_note_work(now);
    n.eventloop_cmd_max = std::max(n.eventloop_cmd_max, n.commands_processed - commands_before_);
  }
  busy_since_us_ = 0;
  cron_us_ = 0;
}

}  // namespace kvasir
