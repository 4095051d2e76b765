// The parts that take a request from arrival to propagation, and the work between requests.
//
//   request ──► Dispatcher ──► Admission (may it run?)
//                   ├────────► handler, in an Execution
//                   ├────────► Propagator ──► replication log, AOF or journal, slot exports
//                   └────────► Waits (serves the blocked clients)
//
// Each part names the others that it calls in its `Parts`, and must not call them while it is constructed.
// Only what drives the parts holds the Engine: the reactor, the AOF loader and the bindings.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "engine/admission.h"
#include "engine/background.h"
#include "engine/cluster/slot_export.h"
#include "engine/cluster/slot_sweeper.h"
#include "engine/dispatcher.h"
#include "engine/keyspace_signals.h"
#include "engine/memory/client_limits.h"
#include "engine/memory/database_limits.h"
#include "engine/memory/defrag.h"
#include "engine/memory/eviction.h"
#include "engine/persistence/background_save.h"
#include "engine/persistence/disk_log.h"
#include "engine/persistence/loading.h"
#include "engine/replication/committer.h"
#include "engine/replication/held_replies.h"
#include "engine/replication/primary_stream.h"
#include "engine/replication/propagator.h"
#include "engine/replication/replication_throttle.h"
#include "engine/request_prefetch.h"
#include "engine/scripting/scripts.h"
#include "engine/slicing/sliced_commands.h"
#include "engine/stats/command_stats.h"
#include "engine/stats/commandlog.h"
#include "engine/stats/load_samples.h"
#include "engine/waits.h"
#include "persist/aof/aof_writer.h"
#include "replog/replication_log.h"
#include "state/core.h"

namespace kvasir {

class Engine final : public Executor, private AofListener, private JournalListener {
 public:
  Engine(int databases, bool clustered, Hooks* hooks);
  ~Engine() override;

  KeyspaceSignals signals{&core, {background, latency, propagator}};
  ReplicationLog stream;
  Core core;
  const std::unique_ptr<search::Catalog> search;
  std::unique_ptr<Tier> tier;  // nullptr: the server has none
  CommandLog commandlog;
  LatencyMonitor latency{&core};
  AofWriter aof{&stream, this};
  JournalWriter journal{&stream, this};
  DiskLog disk{&aof, &journal};
  LoadSamples load;
  Loading loading{&core, {load, tier}};
  BackgroundSaves saves{&core, {aof}};
  Eviction eviction{&core, {exports, held, latency, propagator, sliced, stream, tier}};
  DatabaseLimits limits{&core, {eviction, scripts}};
  SlotSweeper sweeper{&core, {propagator}};
  SlotExports exports{&core, {admission}};
  Defragmenter defrag{&core.keyspace, search.get()};
  Scripts scripts{&core, {admission, dispatcher, limits, stats}};
  RequestPrefetch prefetch{&core.keyspace};
  Admission admission{
      &core, {aof, client_limits, eviction, exports, limits, propagator, scripts, sliced, stats, throttle}};
  Dispatcher dispatcher{
      &core,
      {admission, client_limits, held, limits, primary_stream, propagator, scripts, stats, tier, waits}};
  CommandStats stats{&core, {commandlog, latency, load, stream}};
  Propagator propagator{&core, {aof, committer, disk, dispatcher, exports, stats, stream, sweeper}};
  PrimaryStream primary_stream{&core, {committer, disk, propagator, stream}};
  Waits waits{&core, {propagator, stats}};
  HeldReplies held{&core, &journal};
  Committer committer{&core, {aof, held, journal, primary_stream, propagator}};
  ClientLimits client_limits{&core, {exports, throttle}};
  Background background{
      &core, {defrag, eviction, exports, latency, limits, loading, saves, sliced, sweeper, tier, waits}};
  SlicedCommands sliced{&core, {client_limits, stats}};
  ReplicationThrottle throttle{&core, {stream}};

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
  // Gives the server a tier, before it has data. Returns an errno, or 0.
  int open_tier(const std::string& directory, uint64_t size, bool is_forced);
  // Removes a client that is being closed from everything that refers to it.
  void forget(Client& c);

 private:
  // Executor
  [[nodiscard]] size_t memory_not_counted() const override { return eviction.not_counted(); }
  [[nodiscard]] uint64_t aof_inserts() const override { return disk.inserts(); }
  [[nodiscard]] bool is_durable(const WaitsForReplicas& what) const override {
    return propagator.is_durable(what);
  }
  void run_nested(Client& c, Pending p) override { dispatcher.run_nested(c, p); }
  bool end_wait(Client& c, WaitEnd end) override { return waits.end(c, end); }
  Slicing request_slices(const Call& call) override { return sliced.request(call); }
  Reply& start_slices(const Call& call, SlicedWork work) override {
    return sliced.start(call, std::move(work));
  }
  Slicing request_query(const Call& call, Slice subject, uint64_t deadline_us) override {
    return sliced.request_query(call, subject, deadline_us);
  }
  void start_query(const Call& call, SlicedQuery query) override {
    sliced.start_query(call, std::move(query));
  }
  // AofListener
  void aof_log(bool warning, const std::string& text) override;
  void aof_latency(const char* event, uint64_t us) override;
  [[nodiscard]] std::optional<int64_t> aof_replication_offset() const override;
  // JournalListener
  void journal_position(std::optional<BatchPosition>* position) const override;
  void journal_written() override { held.release_journaled(); }
  void journal_report() override;
};

}  // namespace kvasir
