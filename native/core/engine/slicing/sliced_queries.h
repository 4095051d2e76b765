// The searches that run in slices. They take turns, so a slow one holds up no other. SlicedCommands owns this
// object; see docs/internals/long-commands.md.
#pragma once

#include <list>
#include <set>
#include <string>

#include "engine/slicing/sliced_job.h"

namespace kvasir {

class SlicedQueries {
 public:
  static constexpr size_t kMaxRunning = 32;

  explicit SlicedQueries(Core* core) : core_(*core) {}

  [[nodiscard]] size_t running() const { return running_.size(); }
  [[nodiscard]] bool is_idle() const {
    return running_.empty() && queue_.empty() && awaited_.empty() && retried_.empty();
  }

  [[nodiscard]] size_t working_bytes() const;

  // False: the client has been queued.
  bool admit(Client& c, Slice subject, uint64_t deadline_us);
  void start(const Call& call, SlicedQuery query);
  // Takes a client from the queue whose search may start or has timed out, or returns nullptr.
  Client* take_ready();
  // Unblocks the clients whose searches have replied.
  void end_finished(CommandStats& stats);
  void forget(const Client& c);

  // Shares the time among the searches, and ends those that are done.
  void run(uint64_t slice_us, ClientLimits& limits, CommandStats& stats);
  void drop_clients();
  // These are as in KeyHolder.
  void complete();
  void advance(const KeyReader& reader);
  void before_change(const Database& db, const Entry& e);

  // Whether test(const Entry&) is true of a value that a search is in the middle of.
  template <class F>
  [[nodiscard]] bool has_source(const F& test) const {
    for (const Running& query : running_) {
      if (query.is_reading() && query.reader->source() != nullptr && test(*query.reader->source()))
        return true;
    }
    return false;
  }

  // Whether the write command has to wait for a search.
  bool delays(const Command& command, std::span<const Slice> argv);
  // The write command is part of a postponed request. No search that would delay it starts until that has
  // been tried again, so it cannot starve.
  void note_postponed(const Command& command, std::span<const Slice> argv);
  // Whether postponed requests should be tried again.
  [[nodiscard]] bool has_released_writes() const { return released_ && !awaited_.empty(); }
  // They are being tried again. Each that still has to wait is noted anew.
  void retry_postponed();

 private:
  struct Running {
    Running(const Call& call, SlicedQuery query)
        : reader(std::move(query.reader)), job(call, std::move(query.body)) {}
    [[nodiscard]] bool is_reading() const { return reader != nullptr && !job.done(); }

    std::shared_ptr<KeyReader> reader;
    SlicedJob job;
  };
  struct Queued {
    Client* client;
    std::string subject;
    uint64_t deadline_us;
  };
  // The keys and indexes that postponed requests will change.
  struct Subjects {
    [[nodiscard]] bool empty() const { return !all && names.empty(); }
    [[nodiscard]] bool contains(Slice name) const { return all || names.contains(name.view()); }

    bool all = false;
    std::set<std::string, std::less<>> names;
  };

  [[nodiscard]] bool may_start(Slice subject) const;

  Core& core_;
  std::list<Running> running_;  // oldest first
  std::list<Queued> queue_;     // oldest first
  Subjects awaited_, retried_;
  bool released_ = false;
  size_t used_at_admission_ = 0;  // a handler may copy its input between admit() and start()
};

}  // namespace kvasir
