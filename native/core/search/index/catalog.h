// The search indexes of a server: their names, the writes that reach them, their background work and the
// clients that wait for them. See docs/internals/search.md.
//
// It observes the keyspace only while an index or a counter exists. Indexes belong to the contents of their
// database: a flush drops them, and SWAPDB moves them.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "keyspace/observer.h"
#include "search/index/cursors.h"

namespace kvasir {
class Core;
class Relocator;
struct Client;
}  // namespace kvasir

namespace kvasir::search {

struct Schema;

// Both throw Error. `argv` is a whole FT.CREATE or FT.ALTER.
void require_definition_size(std::span<const Slice> argv);
Schema altered(Schema schema, std::span<const Slice> argv);

class Catalog final : private KeyObserver {
 public:
  using Indexes = std::map<std::string, std::shared_ptr<LiveIndex>, std::less<>>;

  struct Totals {
    size_t indexes = 0, indexing = 0, documents = 0, unlinked_vectors = 0, bytes = 0, cursors = 0;
    uint64_t failures = 0;
  };

  // kToPin: also until the index has had its time for linking vectors.
  enum class Wait : uint8_t { kToRead, kToPin };

  explicit Catalog(Core* core);
  virtual ~Catalog();

  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] const Indexes& indexes(int db) const;
  // Of all databases.
  [[nodiscard]] std::vector<std::shared_ptr<LiveIndex>> all() const;
  // By name or alias. nullptr if there is none.
  [[nodiscard]] LiveIndex* find(int db, Slice name) const;
  [[nodiscard]] LiveIndex* find_alias(int db, Slice alias) const;
  [[nodiscard]] Totals totals() const;

  // --- definitions: these throw Error, and then change nothing ---
  // `argv` is a whole FT.CREATE or FT.ALTER. approve(const Schema&) may refuse the index by throwing.
  LiveIndex& create(int db, std::span<const Slice> argv,
                    const std::function<void(const Schema&)>& approve = {});
  void alter(LiveIndex& index, std::span<const Slice> argv);
  // Takes the alias from the index that has it, if any.
  void set_alias(LiveIndex& index, Slice alias);
  void remove_alias(int db, Slice alias);
  void drop(LiveIndex& index);

  // In a cluster, each change of a database's definitions raises its counter. A flush resets it to 0.
  [[nodiscard]] uint64_t counter(int db) const { return counters_.contains(db) ? counters_.at(db) : 0; }
  [[nodiscard]] const std::map<int, uint64_t>& counters() const { return counters_; }
  void set_counter(int db, uint64_t counter);

  // Whether an index of any database that has this name or alias is pinned.
  [[nodiscard]] bool is_pinned(Slice name) const;
  [[nodiscard]] bool is_over_maxmemory() const;

  // Makes the index current now, however long that takes. False: memory is short.
  bool complete(LiveIndex& index);
  // Gives background work to the index until it has none.
  void schedule(LiveIndex& index);
  // Blocks the client, whose handler returns without a reply. Its command runs again, through admission, once
  // the index is current, gone or short of memory, or at `deadline_us`.
  void wait(Client& client, LiveIndex& index, uint64_t deadline_us, Wait purpose = Wait::kToRead);
  // The client's query has joined the queue of long commands.
  void note_queued(const Client& client, uint64_t deadline_us);
  // The mono_us() time at which the running command first ran.
  [[nodiscard]] uint64_t command_began_us() const;

  // --- for the engine ---
  // The slice at the end of a turn. True: the loop should turn again soon.
  bool run() { return !is_idle() && run_slice(); }
  [[nodiscard]] bool is_idle() const { return scheduled_.empty() && waiters_.empty(); }
  void cron();
  // Whether an index is restoring a saved graph. Until that ends, it keeps the memory of deleted keys.
  [[nodiscard]] bool is_restoring() const;
  // Does at least one step of that, and stops after `limit_us`.
  void continue_restoring(uint64_t limit_us);
  // A client whose query has timed out in the queue of long commands, or nullptr.
  [[nodiscard]] Client* first_overdue() const;
  // Runs the command of a client that has left that queue, whether or not it is a query.
  void rerun_queued(Client& client);
  // Returns false at the end of a pass over all indexes.
  bool defrag(Relocator& relocator, uint64_t until_us);

  Cursors cursors;
  // By client: what the shards have answered to a command that waits for its slices (search/commands/coordinator.h).
  struct KeptAnswer {
    std::shared_ptr<const std::string> bytes;
    uint64_t reply_bytes;  // of the client so far; with more, that command has been refused
  };
  std::map<uint64_t, KeptAnswer> kept_answers;
  // By client: the index of an FT.DROPINDEX DD that waits for its next step.
  struct BegunDrop {
    uint64_t index_serial;
    uint64_t commands;  // that the client had completed; with more, that command has ended
  };
  std::map<uint64_t, BegunDrop> begun_drops;

 private:
  struct DatabaseIndexes {
    Indexes by_name;
    std::map<std::string, LiveIndex*, std::less<>> by_alias;
    std::multimap<std::string, LiveIndex*, std::less<>> by_prefix;
    std::map<size_t, size_t> prefix_lengths;  // with their numbers of prefixes
  };
  struct Waiter {
    uint64_t client_id;
    LiveIndex* index;  // nullptr: it has been dropped
    uint64_t began_us, deadline_us;
    Wait purpose;
  };
  struct QueuedQuery {
    uint64_t began_us, deadline_us;
  };

  void on_changed(const Database& db, Slice key, bool by_client) override;
  void before_flush(int db) override;
  void after_swap(int a, int b) override;

  bool run_slice();
  void wake_waiters();
  void rerun(Client& client, uint64_t began_us);
  [[nodiscard]] size_t room_for_indexing() const;
  void unpin(const LiveIndex& index);

  Core& core_;
  std::map<int, DatabaseIndexes> databases_;  // only those with an index
  size_t size_ = 0;
  uint64_t created_ = 0;
  std::map<int, uint64_t> counters_;
  std::deque<LiveIndex*> scheduled_;
  std::vector<Waiter> waiters_;
  std::map<uint64_t, QueuedQuery> queued_;  // by client
  bool has_paused_indexes_ = false;         // for lack of memory
  uint64_t resumed_began_us_ = 0;           // 0: no waiter's command is running
  std::vector<LiveIndex*> defrag_queue_;
};

}  // namespace kvasir::search
