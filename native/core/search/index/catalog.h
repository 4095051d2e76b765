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
#include "search/index/live_index.h"

namespace kvasir {
class Core;
class Relocator;
struct Client;
}  // namespace kvasir

namespace kvasir::search {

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

  enum class Wait : uint8_t {
    kToRead,   // until the index itself is current
    kToQuery,  // or until it has a current overlay
    kToPin,    // and until a sliced query may start
  };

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

  // The indexes of any database that have this name or alias, and those that cover this key.
  [[nodiscard]] std::vector<const LiveIndex*> named(Slice name) const;
  [[nodiscard]] std::vector<const LiveIndex*> covering(Slice key) const;
  // Runs the sliced queries on the index to their end.
  void complete_readers(const LiveIndex& index);
  // Makes the index read all keys again, in one pass with the others that are about to.
  void rescan(LiveIndex& index);
  [[nodiscard]] bool is_over_maxmemory() const;

  // Makes the index current now, however long that takes. False: memory is short.
  bool complete(LiveIndex& index);
  // Gives background work to the index until it has none.
  void schedule(LiveIndex& index);
  // Blocks the client, whose handler returns without a reply. Its command runs again, through admission, once
  // the index is current, gone or short of memory, or at `deadline_us`.
  void wait(Client& client, LiveIndex& index, uint64_t deadline_us, Wait purpose = Wait::kToRead);
  void stop_waiting(const Client& client);

  // --- for the engine ---
  // The slice at the end of a turn. True: the loop should turn again soon.
  bool run() { return !is_idle() && run_slice(); }
  [[nodiscard]] bool is_idle() const { return scheduled_.empty() && waiters_.empty(); }
  void cron();
  // Updates Database::index_bytes, of all databases or of one.
  void book_index_bytes();
  void book_index_bytes(int db);
  // Whether an index is restoring a saved graph. Until that ends, it keeps the memory of deleted keys.
  [[nodiscard]] bool is_restoring() const;
  // Does at least one step of that, and stops after `limit_us`.
  void continue_restoring(uint64_t limit_us);
  // Returns false at the end of a pass over all indexes.
  bool defrag(Relocator& relocator, uint64_t until_us);

  Cursors cursors;
  RetainedBytes retained;

 private:
  struct DatabaseIndexes {
    Indexes by_name;
    std::map<std::string, LiveIndex*, std::less<>> by_alias;
    PrefixTable by_prefix;
    std::shared_ptr<KeyScan> last_scan;
  };
  struct Waiter {
    uint64_t client_id;
    LiveIndex* index;  // nullptr: it has been dropped
    uint64_t deadline_us;
    Wait purpose;
  };

  void on_changed(const Database& db, Slice key, uint64_t hash, bool by_client) override;
  void before_flush(int db) override;
  void after_swap(int a, int b) override;

  bool run_slice();
  void wake_waiters();
  [[nodiscard]] size_t room_for_indexing() const;

  Core& core_;
  std::map<int, DatabaseIndexes> databases_;  // only those with an index
  size_t size_ = 0;
  uint64_t created_ = 0;
  std::map<int, uint64_t> counters_;
  std::deque<LiveIndex*> scheduled_;
  std::vector<Waiter> waiters_;
  bool has_paused_indexes_ = false;  // for lack of memory
  std::vector<LiveIndex*> defrag_queue_;
};

}  // namespace kvasir::search
