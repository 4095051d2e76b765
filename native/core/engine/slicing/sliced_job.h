// The body of one long command on its fiber, with the reply that it builds. See
// engine/slicing/sliced_commands.h.
#pragma once

#include <functional>

#include "base/threads/time_slice.h"
#include "state/core.h"

namespace kvasir {

class ClientLimits;
class CommandStats;

class SlicedJob {
 public:
  // Blocks the call's client, unless that is the primary.
  SlicedJob(const Call& call, std::function<void(Reply&)> body);
  SlicedJob(const SlicedJob&) = delete;
  SlicedJob& operator=(const SlicedJob&) = delete;

  [[nodiscard]] Reply& reply() { return reply_; }
  [[nodiscard]] bool done() const { return fiber_.done(); }
  // nullptr: the client has been closed, or is the primary.
  [[nodiscard]] Client* client() const { return client_; }
  [[nodiscard]] uint64_t run_us() const { return run_ns_ / 1000; }

  // About what the body holds, with its unfinished reply. It does not count against maxmemory.
  [[nodiscard]] size_t working_bytes() const { return done() ? 0 : working_bytes_; }
  // Charges the body with the growth of used_memory since it was `before`.
  void charge_growth(size_t before);
  // Has the body end early, and replaces its reply by an error, if it has used up the spare memory.
  void fail_at_ceiling();

  // Runs the body until about `until_us`, and delivers the reply if it ends. May run inside any command or on
  // the loader's fiber, so it neither closes clients nor enters JavaScript.
  void run_slice(uint64_t until_us);
  // May close the client.
  void enforce_limits(ClientLimits& limits);
  // The body goes on without a reply.
  void drop_client();
  // Counts the command and unblocks its client. Precondition: done().
  void end(CommandStats& stats);

 private:
  void deliver_reply();

  Core& core_;
  Client* client_ = nullptr;
  ReplyArena arena_;
  Output out_;
  Reply reply_{&out_, &arena_};
  TimeSlice slice_;
  Fiber fiber_;
  uint64_t run_ns_ = 0;
  size_t working_bytes_ = 0;
  bool has_failed_ = false;
  bool exposes_data_ = false;  // decided when the command took effect
};

}  // namespace kvasir
