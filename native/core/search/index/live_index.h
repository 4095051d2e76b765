// An index that follows the keys of a database. See docs/internals/search.md.
//
// A write updates the index at once, unless the index is pinned by a sliced query, the key's value is still
// being written, or memory is short. Such keys are noted as stale. Expiry changes no key, so it is applied
// before each query. A query runs only after catch_up() or catch_up_overlay() has returned true, and
// therefore sees every earlier write.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "keyspace/keyspace.h"
#include "search/index/index.h"
#include "search/index/overlay.h"
#include "search/index/prefix_table.h"
#include "search/index/saved_graph.h"

namespace kvasir::search {

// The words of a command.
using CommandWords = std::vector<std::string>;

// One pass over the keys of a database. It serves all indexes that have joined before it began, and any of
// them may advance it.
struct KeyScan {
  PrefixTable members;
  int slot = 0;
  uint64_t cursor = 0, keys = 0;
  bool begun = false, done = false;
};

// Memory that is freed when the running queries end. It does not count towards maxmemory.
struct RetainedBytes {
  size_t copies = 0;     // of changed keys
  size_t documents = 0;  // of keys that were deleted while their index was pinned; an estimate
  [[nodiscard]] size_t total() const { return copies + documents; }
};

// A sliced query on an index.
class IndexReader : public KeyReader {
 public:
  // Whether it still needs the index not to change.
  [[nodiscard]] virtual bool pins() const = 0;
  // nullptr if the index was current when the query began.
  [[nodiscard]] virtual const Overlay* overlay() const = 0;
};

class LiveIndex : public Counted {
 public:
  LiveIndex(Keyspace* keyspace, int db, std::string name, Schema schema)
      : name(std::move(name)), db(db), keyspace_(*keyspace), index_(std::move(schema)) {
    rescan(std::make_shared<KeyScan>());
  }

  [[nodiscard]] const Index& index() const { return index_; }
  [[nodiscard]] const Schema& schema() const { return index_.schema(); }

  // The key, which the schema covers, has been written or deleted.
  void note_change(Slice key);
  // Reads all keys again, because some may have changed unnoticed. The scan has not begun.
  void rescan(std::shared_ptr<KeyScan> scan);
  // Must precede the destruction of an index that others outlive.
  void detach();
  // Replaces the schema by one that has more fields. rescan() must follow.
  void extend(Schema schema);
  // Keeps a piece of a saved graph until the keys have been read. Only before the first catch_up().
  void add_saved_graph(size_t field, std::string piece);
  // Those pieces, until the graph has been restored from them; otherwise nullptr.
  [[nodiscard]] std::shared_ptr<const GraphPieces> saved_graph(size_t field) const;

  // Whether the index agrees with the keyspace.
  [[nodiscard]] bool is_current() const;
  // Works towards that until mono_us() reaches `until_us`, and returns is_current(). Even without a time
  // limit it fails if the index is pinned, if a long command is writing a stale key, or if memory is short.
  bool catch_up(uint64_t until_us);
  // A key for which there was no room. Background work then pauses until the next catch_up().
  [[nodiscard]] const std::optional<std::string>& refused_key() const { return refused_key_; }
  // Whether run_background() has work, other than expiry.
  [[nodiscard]] bool has_work() const;
  void run_background(uint64_t until_us);
  // Whether existing keys are still being read, or their vectors linked.
  [[nodiscard]] bool is_indexing() const;
  // From 0 to 1.
  [[nodiscard]] double progress() const;

  // A new reader pins the index, which then does not change. After its unpin(), the reader is shown each key
  // before the key's document changes.
  void add_reader(IndexReader* reader);
  void unpin();
  void remove_reader(IndexReader* reader) { std::erase(readers_, reader); }
  [[nodiscard]] const std::vector<IndexReader*>& readers() const { return readers_; }
  [[nodiscard]] bool has_readers() const { return !readers_.empty(); }
  [[nodiscard]] bool pinned() const { return pins_ > 0; }
  // Whether queries can read the stale keys from an overlay: while the index is pinned, and while it catches
  // up afterwards.
  [[nodiscard]] bool can_use_overlay() const;
  // The overlay with which the index agrees with the keyspace, or nullptr. It does not change while
  // the caller has it.
  [[nodiscard]] std::shared_ptr<const Overlay> current_overlay() const;
  // Works towards one until mono_us() reaches `until_us`, and returns whether there is one.
  bool catch_up_overlay(uint64_t until_us);
  // Whether a sliced query may start, once the index or an overlay is current.
  [[nodiscard]] bool admits_reader() const {
    return !needs_time_to_link() && (is_current() || admits_overlay_reader());
  }
  // Unlinked vectors make queries long, and long queries keep them from being linked. So while there are
  // many, the index should stay unpinned for as long as it was last pinned.
  [[nodiscard]] bool needs_time_to_link() const;
  // Whether the graphs may be read.
  [[nodiscard]] bool has_valid_graphs() const { return !restoring_; }
  // While they may not: does a small part of restoring them. Reads no key.
  void restore_step();

  // Relocates a few allocations. Returns false after the last, and starts anew at the next call.
  bool defrag(Relocator& relocator);

  const std::string name;
  int db;
  // FT.CREATE and each FT.ALTER, as they were given.
  std::vector<CommandWords> definition;
  std::set<std::string, std::less<>> aliases;
  // The bytes that indexing a key may take now.
  std::function<size_t()> room = [] { return SIZE_MAX; };
  RetainedBytes* retained = nullptr;  // must be set before add_reader()
  uint64_t serial = 0;                // differs between any two indexes of a server
  bool scheduled = false;             // for Catalog
  uint64_t uses = 0;
  bool used_dialect[4] = {};

 private:
  struct StaleKey {
    size_t bytes = 0;  // its share of RetainedBytes::documents
    Id id = kNoId;     // of its document, if it changed while has_pin_state()
  };
  using StaleKeys = std::map<String, StaleKey, std::less<>, Allocator<std::pair<const String, StaleKey>>>;
  struct LiveOverlay {
    std::shared_ptr<Overlay> overlay;
    // The keys that it has yet to read. They point into stale_keys_.
    std::map<Id, Slice, std::less<>, Allocator<std::pair<const Id, Slice>>> unread;
    // A new overlay has also yet to read the stale keys from here on.
    StaleKeys::const_iterator backlog;

    [[nodiscard]] bool is_in_use() const { return overlay.use_count() > 1; }
  };
  // What lasts until the index is unpinned, or with an overlay until it has no stale key.
  struct PinState {
    std::vector<LiveOverlay> overlays;
    size_t next_id = 0;                      // stale keys have taken the free ids below it
    const Document* last_expired = nullptr;  // the expired documents up to this one are stale
    bool is_awaited = false;                 // catch_up() has failed
  };

  [[nodiscard]] bool is_being_written(const Entry* e) const {
    return e != nullptr && e == keyspace_.hold().target;
  }
  [[nodiscard]] const Entry* find(Slice key) const { return keyspace_.db(db).find(keyspace_.ref(db, key)); }
  [[nodiscard]] bool clock_went_back() const { return keyspace_.now_ms <= expired_until_ms_; }
  [[nodiscard]] bool is_scanning() const { return scan_ != nullptr && !scan_->done; }
  [[nodiscard]] bool has_pin_state() const { return pinned() || !pin_.overlays.empty(); }
  void update(Slice key, const Entry* e);
  void note_expiry(const Entry* e);
  void note_stale(Slice key, const Entry* e);
  Id reserve_id();
  Id take_stale(Slice key);
  bool step();
  void scan_step();
  [[nodiscard]] bool admits_overlay_reader() const;
  LiveOverlay* best_free_overlay();
  LiveOverlay& writable_overlay();
  void keep_overlay_close();
  void keep_one_overlay();
  bool overlay_step();

  Keyspace& keyspace_;
  Index index_;
  std::vector<IndexReader*> readers_;
  size_t pins_ = 0;
  PinState pin_;
  uint64_t pinned_at_us_ = 0, linking_until_us_ = 0;
  std::shared_ptr<KeyScan> scan_;
  std::vector<GraphRestorer> restorers_;
  bool restoring_ = false;  // restorers_.back() has begun
  StaleKeys stale_keys_;
  size_t retained_bytes_ = 0;               // the sum of their bytes
  std::optional<std::string> refused_key_;  // one of the stale keys
  // The latest deadline that has hidden something from the index.
  int64_t expired_until_ms_ = INT64_MIN;
  size_t defrag_document_ = 0, defrag_field_ = 0, defrag_cursor_ = 0;
};

}  // namespace kvasir::search
