// Slots on their way to another node of the cluster, as the commands that make them: what they hold at one
// moment (a walk over the keyspace), and every change since. Commands go to the output of a client, the
// connection with the target; what its socket does not take waits here.
//
// Changes do not wait for the end of the walk. It hands a key over before a command changes it, and so the
// target has the key as that command found it; keys that a command only reads are handed over for its sake.
// But a key that is delivered in pieces has to be whole first. While the target is the bottleneck,
// changes get half of the connection.
//
// What the socket has taken may still be far from obeyed: the kernels at both ends hold megabytes. So
// messages go along with the rest that name a place in it, and a target of our kind sends them back when it
// gets there (CLUSTER SYNCSLOTS CAPA kvasir-at <place>; Valkey ignores that).
//
// That a target falls behind for ever is what must not happen. Writes to the slots are held back (a gate,
// which Engine::check_and_dispatch() asks) in three ways:
//
//   closed    for good, while the slots change hands
//   closing   once the target has asked for the end of writes and has little left to do, until nothing waits
//             here; for kShortestCloseUs to kLongestHoldUs at a time
//   held      where there is more of them than may be, just until there may be more. During the walk what
//             waits here may grow with its progress, from kMostQueued to kCeiling. Once the end of writes is
//             wanted they may be half of what the target obeys, so that it catches up.
//
// Nobody is held back for an end of writes while the target stands still, and never for long without being
// let through for a little.
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/crc16.h"
#include "keyspace/snapshot.h"

namespace kvasir {

class Engine;
struct Client;

class SlotExports {
 public:
  // More is not given to a socket at a time.
  static constexpr size_t kMostWaiting = 1 << 20;
  // Changes that may wait when the walk begins; and when it ends, or three quarters of what the output limit
  // of replicas allows.
  static constexpr uint64_t kMostQueued = 32 << 20;
  static constexpr uint64_t kCeiling = 128 << 20;
  // So little is written off, and obeyed, within a few milliseconds: the gate closes.
  static constexpr uint64_t kCloseEnough = 256 << 10;
  // Without any progress for so long it stands still.
  static constexpr uint64_t kStandstillUs = 250000;
  // Between questions how far the target is.
  static constexpr uint64_t kAskEvery = 64 << 10;
  static constexpr uint64_t kLongestHoldUs = 30000;
  // Writers who wait for an end of writes wait for the slots to change hands as well. Every time that it does
  // not come they may wait for longer.
  static constexpr uint64_t kShortestCloseUs = 10000;

  explicit SlotExports(Engine* engine);
  ~SlotExports();
  SlotExports(const SlotExports&) = delete;
  SlotExports& operator=(const SlotExports&) = delete;

  // Begins for a client. `mark` follows the snapshot, and then the control plane hears "slot-export",
  // "<client> snapshot". Returns errno, 0 on success; EAGAIN: too many walks are under way.
  int begin(Client* client, const std::vector<int>& slots, std::string mark);
  // Behind all that waits; at once if there is no export for this client yet.
  void send(Client* client, Slice bytes);
  // The target has obeyed everything up to a place of which it was asked.
  void applied(const Client* client, uint64_t place);
  // The end of writes is wanted: when no more than `limit` bytes are left, and the target has no more than
  // kCloseEnough to do as far as it tells, the control plane hears "<client> low <bytes>", once. Negative:
  // now.
  void await_low(Client* client, int64_t limit);
  // Writes to its slots wait from now on.
  void close_gate(Client* client);
  // The client is going. A gate that is closed for good stays so until end(): whose the slots are may not be
  // known yet.
  void forget(Client* client);
  // Of the client with this id, which may be gone, everything is over: writes go on.
  void end(uint64_t client);
  // Bytes of changes that the socket has not taken: what the output limit applies to. The snapshot is not
  // included; it is paced by the socket and has its own budget.
  [[nodiscard]] uint64_t remaining(const Client& client) const;
  // Bytes of changes that wait here, not with a client.
  [[nodiscard]] uint64_t memory() const;
  // Memory of the clients' output buffers.
  [[nodiscard]] size_t output_memory() const;

  [[nodiscard]] bool any() const { return !jobs_.empty(); }
  // Whether a write to the slot waits.
  [[nodiscard]] bool gated(int slot) const {
    return slot >= 0 && gates_ > 0 && gate_.test(static_cast<size_t>(slot));
  }
  // A gate has opened since this was last asked.
  [[nodiscard]] bool opened() { return std::exchange(opened_, false); }
  // A command that changes a key of the slot, and is to be passed on if that is on its way.
  void changed(int db, int slot, std::span<const Slice> argv);

  // The slice that belongs to a turn. True: the loop should turn again soon.
  bool run();
  // When run() is to be called at the latest, as mono_us(); 0: it does not matter.
  [[nodiscard]] uint64_t due_us() const;

 private:
  struct Job;
  [[nodiscard]] Job* find(const Client* client) const;
  bool step(Job& job, uint64_t until_us);
  // Takes one step while the snapshot lasts. Returns false if there is none to take now.
  bool step_snapshot(Job& job, uint64_t until_us);
  bool send_snapshot_block(Job& job);
  bool abort_unreadable(Job& job, int error);
  void look_at_rest(Job& job, uint64_t now_us);
  void hold(Job& job, uint64_t now_us, uint64_t us = kLongestHoldUs);
  [[nodiscard]] uint64_t ceiling() const;
  // For changes, beside what waits already.
  [[nodiscard]] uint64_t room(const Job& job) const;
  void set_gate(Job& job, bool closed);
  void remove(Job* job);

  Engine& engine_;
  std::vector<std::unique_ptr<Job>> jobs_;
  std::bitset<kSlotCount> slots_;  // on their way
  std::bitset<kSlotCount> gate_;
  size_t gates_ = 0;  // jobs whose gates are closed
  bool opened_ = false;
};

}  // namespace kvasir
