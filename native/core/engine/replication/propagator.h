// The only writer of local changes to the replication log, the AOF or journal, and slot exports.
//
// A command at the top level is appended when it returns. The effects of a transaction or script, and keys
// that expire during any command, collect in the execution's EffectGroup and are appended together when it
// ends.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>

#include "state/core.h"

namespace kvasir {

class AofWriter;
class CommandStats;
class Committer;
class DiskLog;
class Dispatcher;
class ReplicationLog;
class SlotExports;
class SlotSweeper;

class Propagator {
 public:
  struct Parts {
    AofWriter& aof;
    Committer& committer;
    DiskLog& disk;
    Dispatcher& dispatcher;
    SlotExports& exports;
    CommandStats& stats;
    ReplicationLog& stream;
    SlotSweeper& sweeper;
  };

  Propagator(Core* core, const Parts& parts);

  // Whether the replication log has a reader or a slot export is running. If not, no effect needs to be
  // encoded.
  [[nodiscard]] bool has_readers() const;
  // Records the effects of a command that has returned.
  void propagate(const Call& call, const Request& request, bool changed);
  // Appends the execution's group, in MULTI/EXEC if it has several effects.
  void commit(Execution& execution);

  // Changes that no handler propagates: expiry, eviction, the end of a MIGRATE. Inside an execution they join
  // its group, before the effects of the running command.
  void record(int db, std::span<const Slice> argv);
  void record_delete(int db, Slice key, bool lazy);
  void record_field_delete(int db, Slice key, std::span<const Slice> fields, bool key_gone, bool lazy);
  // A command of the control plane that belongs to no database. It follows the running command, if there is
  // one.
  void record_control(std::span<const Slice> argv);

  // A demotion inside a transaction takes effect when the transaction commits. Otherwise the transaction's
  // writes would stay in the data set without reaching the log, and a partial resynchronization would keep
  // them.
  void set_role(bool replica);

  // Commands for replicas alone. PING and GETACK are omitted while a failover has paused writes, because the
  // replica waits for exactly the offset of the pause.
  void send_to_replicas(std::span<const Slice> argv);
  void ping_replicas();
  void request_acks();
  [[nodiscard]] bool failing_over() const;

  // Writes the AOF, before a turn's replies are sent. Returns false if the AOF's durability guarantee is
  // broken, so that no reply may be sent.
  [[nodiscard]] bool persist();
  // Whether a restart after a power loss would load the writes that a WAITAOF waits for.
  [[nodiscard]] bool is_durable(const WaitsForReplicas& what) const;
  // Writes a timestamp annotation to the AOF if one is due. Must not be called inside MULTI.
  void note_time();

  // The server has stopped, and its files are final. A later change of the data is a fault.
  void seal() { log_state_ = std::max(log_state_, LogState::kSealed); }
  // The server ends as by a crash, perhaps inside a command. Later changes are dropped.
  void abandon() { log_state_ = LogState::kAbandoned; }

 private:
  enum class LogState : uint8_t { kOpen, kSealed, kAbandoned };

  // propagate() for any command but a top-level write with a single effect.
  [[gnu::noinline]] void propagate_effects(const Call& call, bool changed);
  EffectGroup& group_of(Execution& execution);
  void apply_role(bool replica);
  // `targets` holds ReplicateTo bits. `encoded` is the command in RESP, or empty.
  void append(int db, std::span<const Slice> argv, uint8_t targets, Slice encoded = {});
  // Calls append_effects(), and attributes what it appends to the execution's client and slot.
  template <class Append>
  void append_for(Execution& execution, const Append& append_effects);

  Core& core_;
  const Parts parts_;
  LogState log_state_ = LogState::kOpen;
  std::unique_ptr<EffectGroup> spare_group_;  // reused by the next transaction, to avoid allocations
  const Execution* demoted_by_ = nullptr;     // the transaction whose commit makes this server a replica
};

}  // namespace kvasir
