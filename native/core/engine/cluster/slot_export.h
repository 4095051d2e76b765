// The source side of atomic slot migration. Sends the slots' contents as commands: a point-in-time snapshot
// (a walk, see keyspace/snapshot.h), and every change since. They go to the output of the client that is
// connected to the target; whatever its socket cannot take yet is queued here.
//
// Changes are interleaved with the snapshot. A change waits until the walk has delivered its keys, so the
// target has the key's value from just before that command; keys that the command only reads are delivered
// early too. A key that is sent in pieces must be complete before a change to it is sent. While the target is
// the bottleneck, changes get half of the bandwidth.
//
// Bytes written to the socket may be far from applied, since the target's kernel can buffer megabytes.
// So the export includes progress probes with a byte offset, which a Kvasir target echoes when it reaches
// them (CLUSTER SYNCSLOTS CAPA kvasir-at <offset>; Valkey ignores this).
//
// Over a long path, the bytes of the last round trip are unconfirmed however fast the target is. They do not
// count as its backlog.
//
// To keep the target from falling behind forever, a gate (checked by Admission) postpones writes to the
// slots. It has three states besides open:
//
//   closed    until end(), while ownership of the slots is handed over
//   closing   once the target has asked for the write pause and its backlog is small, until the queue is
//             drained; for kShortestCloseUs to kLongestHoldUs per attempt
//   held      while writes exceed their allowance. During the walk, the queue limit grows with its progress
//             from kMostQueued to kCeiling. Once the write pause is requested, writes are limited to half of
//             what the target applies, so that it catches up.
//
// Writers are never held for a write pause while the target is stalled. Except in the closed state, every
// hold is short, and some writes are let through after it.
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/hashing/crc16.h"
#include "base/system/clock.h"
#include "keyspace/snapshot.h"

namespace kvasir {

class Admission;
class Core;
struct Client;

class SlotExports {
 public:
  // Maximum bytes in the client's output buffer; the rest stays queued here.
  static constexpr size_t kMaxWaitingBytes = 1 << 20;
  // The same for the kernel. Changes pile up while the target works through these buffers, and writers are
  // held for that backlog before the handover.
  static constexpr int kMaxUnsentBytes = 256 << 10;
  // Limits on queued changes at the start and at the end of the walk. The second is capped at three quarters
  // of the replicas' output buffer limit.
  static constexpr uint64_t kMostQueued = 32 << 20;
  static constexpr uint64_t kCeiling = 128 << 20;
  // A backlog this small is sent and applied within a few milliseconds, so the write gate enters its closing
  // state.
  static constexpr uint64_t kCloseEnough = 256 << 10;
  // A target that makes no progress for this long counts as stalled.
  static constexpr uint64_t kStallUs = 250000;
  // Bytes between progress probes.
  static constexpr uint64_t kProbeIntervalBytes = 64 << 10;
  static constexpr uint64_t kLongestHoldUs = 30000;
  // The first hold in the closing state. It is short because the held writers must also wait for the
  // handover. Each attempt that fails to drain the backlog lengthens the next.
  static constexpr uint64_t kShortestCloseUs = 10000;

  struct Parts {
    Admission& admission;
  };

  SlotExports(Core* core, const Parts& parts);
  ~SlotExports();
  SlotExports(const SlotExports&) = delete;
  SlotExports& operator=(const SlotExports&) = delete;

  // Starts an export on `client`. After the snapshot it sends `mark` and emits ExportSnapshotDoneEvent.
  // Returns errno, 0 on success; EAGAIN: too many snapshot walks are running.
  int begin(Client* client, const std::vector<int>& slots, std::string mark);
  // Sends bytes after everything that is queued, or at once if the client has no export yet.
  void send(Client* client, Slice bytes);
  // The target has answered a progress probe: it has applied everything up to offset `offset`.
  void applied(const Client* client, uint64_t offset, uint64_t now_us = mono_us());
  // Prepares for the write pause. Emits ExportDrainedEvent once, when at most `limit` bytes are unsent and
  // the target's known backlog is at most max(limit, kCloseEnough). A negative limit accepts any backlog.
  // `round_trip_us`: the time that the target took to answer on the idle connection.
  void await_low(Client* client, int64_t limit, uint64_t round_trip_us = 0);
  // Postpones writes to the export's slots until end().
  void close_gate(Client* client);
  // The client is being closed. A gate closed by close_gate() stays closed until end(), because the slots'
  // owner may not be known yet.
  void forget(Client* client);
  // Ends the export with this client id and reopens its gate. The client may already be gone.
  void end(uint64_t client);
  // Bytes of changes that the socket has not taken. The output limit applies to this number. The snapshot is
  // not included; it is paced by the socket and has its own budget.
  [[nodiscard]] uint64_t remaining(const Client& client) const;
  // Bytes of changes queued here, excluding the clients' output buffers.
  [[nodiscard]] uint64_t memory() const;
  // Memory of the clients' output buffers.
  [[nodiscard]] size_t output_memory() const;

  [[nodiscard]] bool any() const { return !jobs_.empty(); }
  // Whether writes to the slot must be postponed.
  [[nodiscard]] bool gated(int slot) const {
    return slot >= 0 && gates_ > 0 && gate_.test(static_cast<size_t>(slot));
  }
  // Whether close_gate() has paused the slots of an export.
  [[nodiscard]] bool any_handover() const;
  [[nodiscard]] bool hands_over(int slot) const;
  // Whether a gate has opened since the last call.
  [[nodiscard]] bool opened() { return std::exchange(opened_, false); }
  // Queues a write command for the target if its slot is being exported.
  void changed(int db, int slot, std::span<const Slice> argv);

  // Runs this turn's slice. True: the loop should turn again soon.
  bool run(uint64_t clients_us = 0);
  // The deadline for the next run(), as mono_us(); 0: none.
  [[nodiscard]] uint64_t due_us() const;

 private:
  struct Job;
  [[nodiscard]] Job* find(const Client* client) const;
  bool step(Job& job, uint64_t until_us);
  // Takes one step while the snapshot lasts. Returns false if there is none to take now.
  bool step_snapshot(Job& job, uint64_t until_us);
  bool send_snapshot_block(Job& job);
  bool abort_snapshot(Job& job, int error);
  void update_gate(Job& job, uint64_t now_us);
  void hold(Job& job, uint64_t now_us, uint64_t us = kLongestHoldUs);
  [[nodiscard]] uint64_t ceiling() const;
  // How many more bytes of changes may be queued.
  [[nodiscard]] uint64_t room(const Job& job) const;
  void set_gate(Job& job, bool closed);
  void remove(Job* job);

  Core& core_;
  const Parts parts_;
  std::vector<std::unique_ptr<Job>> jobs_;
  std::bitset<kSlotCount> slots_;  // slots being exported
  std::bitset<kSlotCount> gate_;
  size_t gates_ = 0;  // jobs whose gates are closed
  bool opened_ = false;
};

}  // namespace kvasir
