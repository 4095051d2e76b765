// Runs long commands in slices between turns: several searches (engine/slicing/sliced_queries.h), and one
// other command at a time. See docs/internals/long-commands.md.
//
// A command takes effect when its handler runs: it is propagated, and its events are sent, at that moment.
// Only the work on its value and its reply come later, on a fiber, while its keys are held
// (keyspace/key_hold.h). Requests that need a held key are postponed.
//
// The reply is built in memory, so a client that reads slowly delays nobody.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>

#include "engine/slicing/sliced_queries.h"
#include "state/core.h"

namespace kvasir {

class SlicedCommands final : private KeyHolder {
 public:
  struct Parts {
    ClientLimits& client_limits;
    CommandStats& stats;
  };

  SlicedCommands(Core* core, const Parts& parts);
  ~SlicedCommands();
  SlicedCommands(const SlicedCommands&) = delete;
  SlicedCommands& operator=(const SlicedCommands&) = delete;

  // These implement the methods of Executor.
  Slicing request(const Call& call);
  Reply& start(const Call& call, SlicedWork work);
  Slicing request_query(const Call& call, Slice subject, uint64_t deadline_us);
  void start_query(const Call& call, SlicedQuery query);

  // Whether the request has to wait for the held keys. Precondition: a key is held.
  Delay find_delay(const Client& c, const Pending& p);
  // True once after the keys have been released: postponed requests should be tried again.
  bool released();

  // The slice at the end of a turn in which clients took `clients_us`. True: the loop should turn again soon.
  bool run(uint64_t clients_us);
  // Gives the rest of the slice to the queued commands, and runs whole those that have waited too long. It is
  // separate from run(), so that work that waited for the held keys can run between the two calls.
  void start_queued();
  // Ends the wait of Delays::first_ended_client for its running or queued command. False: that is a search.
  bool complete_for(Client& c);
  // Continues a deletion at once, because memory is short. False: none is running.
  bool continue_deletion();
  [[nodiscard]] bool is_idle() const { return may_start_command() && queries_.is_idle(); }
  // Whether a command is in the middle of any value, or of a hash that has expiring fields.
  [[nodiscard]] bool uses_values() const;
  [[nodiscard]] bool reads_expiring_hash() const;
  // The memory that the running reads hold.
  [[nodiscard]] size_t working_bytes() const;
  // The client is being closed. Its command goes on without a reply.
  void forget(Client& c);

  // Set by the reactor: RequestRunner::has_dependent_write().
  std::function<bool(const Call&)> has_dependent_write = [](const Call&) { return false; };

 private:
  // Postponed requests get a whole turn before the next command starts, so that they cannot starve.
  enum class Gate : uint8_t { kOpen, kPostponing, kReleased, kResumed };

  void complete() override;
  void complete_command() override;
  void advance(const KeyReader& reader) override { queries_.advance(reader); }
  void before_change(const Database& db, const Entry& e) override;
  [[nodiscard]] bool is_using(const Entry& e) const override;

  [[nodiscard]] bool may_start_command() const {
    return job_ == nullptr && queue_.empty() && gate_ == Gate::kOpen;
  }
  [[nodiscard]] bool is_reading() const { return job_ != nullptr && core_.keyspace.hold().target == nullptr; }
  [[nodiscard]] bool is_overdue(const Client& c) const;
  void note_work(Client& c, uint64_t work_us) const;
  // Returns the bytes of its reply, if the command ran whole.
  uint64_t rerun_first();
  void continue_job(uint64_t until_us);
  void set_hold(KeyHold hold);
  void run_slice(uint64_t until_us);
  [[nodiscard]] bool conflicts(const Command& command, std::span<const Slice> argv) const;

  Core& core_;
  const Parts parts_;
  SlicedQueries queries_{&core_};
  std::unique_ptr<SlicedJob> job_;
  std::deque<Client*> queue_;  // clients whose long commands have not started, oldest first
  const Client* granted_ = nullptr;
  uint64_t slice_us_ = 0;       // the length of the last slice
  uint64_t slice_left_us_ = 0;  // from run() to start_queued()
  Gate gate_ = Gate::kOpen;
};

}  // namespace kvasir
