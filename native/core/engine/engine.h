// The parts that take a request from arrival to propagation, and the work between requests.
//
//   request ──► Dispatcher ──► Admission (may it run?)
//                   ├────────► handler, in an Execution
//                   ├────────► Propagator ──► replication log, AOF, slot exports
//                   └────────► Waits (serves the blocked clients)
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "engine/admission.h"
#include "engine/background.h"
#include "engine/background_save.h"
#include "engine/client_limits.h"
#include "engine/command_stats.h"
#include "engine/commandlog.h"
#include "engine/committer.h"
#include "engine/defrag.h"
#include "engine/dispatcher.h"
#include "engine/eviction.h"
#include "engine/held_replies.h"
#include "engine/keyspace_signals.h"
#include "engine/load_samples.h"
#include "engine/loading.h"
#include "engine/primary_stream.h"
#include "engine/propagator.h"
#include "engine/replication_throttle.h"
#include "engine/request_prefetch.h"
#include "engine/scripts.h"
#include "engine/sliced_commands.h"
#include "engine/slot_export.h"
#include "engine/slot_sweeper.h"
#include "engine/waits.h"
#include "persist/aof_writer.h"
#include "replog/replication_log.h"
#include "state/core.h"

namespace kvasir {

class Engine final : public Executor, private AofListener {
 public:
  Engine(int databases, bool clustered, Hooks* hooks);
  ~Engine() override;

  KeyspaceSignals signals{this};
  ReplicationLog stream;
  Core core;
  const std::unique_ptr<search::Catalog> search;
  CommandLog commandlog;
  LatencyMonitor latency;
  AofWriter aof;
  LoadSamples load;
  Loading loading;
  BackgroundSaves saves;
  Eviction eviction;
  SlotSweeper sweeper;
  SlotExports exports;
  Defragmenter defrag{&core.keyspace, search.get()};
  // The client ids of the exports whose slots are paused for the handover.
  std::vector<uint64_t> handovers;
  Scripts scripts;
  RequestPrefetch prefetch{&core.keyspace};
  Admission admission{this};
  Dispatcher dispatcher{this};
  CommandStats stats{this};
  Propagator propagator{this};
  PrimaryStream primary_stream{this};
  Waits waits{this};
  HeldReplies held{&core};
  Committer committer{this};
  ClientLimits client_limits{this};
  Background background{this};
  SlicedCommands sliced{this};
  ReplicationThrottle throttle{this};

  // All commands of a turn have run: adds the messages that are sent once a turn.
  void commands_done() {
    if (core.tracking.to_broadcast()) core.tracking.broadcast();
    if (core.replication.wants_acks) propagator.request_acks();
    // With durable-replication, Committer::run() sends both messages, after the AOF write.
    if (!core.commits.enabled) {
      if (core.replication.ack_due) primary_stream.acknowledge();
      if (core.commits.announcement_requested) committer.announce_off();
    }
    if (core.replication.recording()) core.replication.trim();
  }
  // commands_done() has work to do even if no client sends a request.
  [[nodiscard]] bool wants_turn() const { return core.tracking.to_broadcast(); }
  // Removes a client that is being closed from everything that refers to it.
  void forget(Client& c);
  // Tells the slot migration that uses the client, if any, why the client is about to be closed.
  void report_close_reason(const Client& c, const char* reason) const;
  // Adds a latency sample if the monitor is on and the time is long enough.
  void latency_sample(const char* event, int64_t us) {
    const int64_t ms = us / 1000;
    if (core.settings.latency_monitor_threshold_ms > 0 && ms >= core.settings.latency_monitor_threshold_ms) {
      latency.add(event, ms, core.wall_s);
    }
  }

 private:
  // Executor
  [[nodiscard]] size_t memory_not_counted() const override { return eviction.not_counted(); }
  [[nodiscard]] uint64_t aof_inserts() const override { return aof.end().inserts; }
  [[nodiscard]] bool is_durable(const WaitsForReplicas& what) const override {
    return propagator.is_durable(what);
  }
  void run_nested(Client& c, Pending p) override { dispatcher.run_nested(c, p); }
  bool end_wait(Client& c, WaitEnd end) override { return waits.end(c, end); }
  Slicing request_slices(const Call& call) override { return sliced.request(call); }
  Reply& start_slices(const Call& call, SlicedWork work) override {
    return sliced.start(call, std::move(work));
  }
  // AofListener
  void aof_log(bool warning, const std::string& text) override;
  void aof_latency(const char* event, uint64_t us) override;
  [[nodiscard]] std::optional<int64_t> aof_replication_offset() const override;
};

}  // namespace kvasir
