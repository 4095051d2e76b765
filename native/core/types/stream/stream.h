// Streams: entries with increasing ids, stored in nodes (types/stream/stream_node.h) that are indexed by id
// (types/stream/stream_nodes.h), plus the consumer groups that read them (types/stream/stream_group.h).
//
// An empty stream keeps its key. Nodes are filled and freed as in Valkey, because DUMP exposes them. An entry
// is appended to the last node unless that node has stream-node-max-entries entries, including deleted ones,
// or would reach stream-node-max-bytes. A node is freed when its last live entry is deleted or trimming
// covers all of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "types/collection_walk.h"
#include "types/stream/stream_group.h"
#include "types/stream/stream_node.h"
#include "types/stream/stream_nodes.h"
#include "types/type.h"

namespace kvasir {

extern const CollectionOps kStreamOps;

// A rule for trimming the start of a stream.
struct StreamTrim {
  enum class By : uint8_t { kNothing, kLength, kId };
  By by = By::kNothing;
  bool whole_nodes = false;  // "~": remove only whole nodes
  uint64_t length = 0;       // kLength: the number of entries to keep
  StreamId least;            // kId: the lowest id to keep
  uint64_t limit = 0;  // stop before a node that would bring the removed entries above this; 0: no limit
};

class StreamProducers;
class StreamWalk;

class Stream {
 public:
  static Collection make();
  static const Stream& of(CollectionView c) { return *static_cast<const Stream*>(c.data); }
  static Stream& of(const Collection& c) { return *static_cast<Stream*>(c.data); }

  Stream() = default;
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;
  [[nodiscard]] Stream* duplicate() const;
  [[nodiscard]] size_t free_effort() const;
  [[nodiscard]] size_t bytes(size_t samples) const;
  [[nodiscard]] size_t charge() const { return charge_with(nodes_.listpack_bytes() + groups_charge_); }
  [[nodiscard]] size_t recount() const;
  // One step of CollectionOps::defrag.
  bool defrag(DefragCursor& cursor, Relocator& relocator);

  // --- entries ---
  // The maximum total size of an entry's fields and values.
  static constexpr size_t kMaxText = size_t{1} << 30;
  // The next auto-generated id: the current time, or the successor of last_id. False if ids are exhausted.
  bool next_id(int64_t now_ms, StreamId* id) const;
  // Appends an entry of alternating fields and values. Precondition: id > last_id. Returns false if they
  // exceed kMaxText bytes.
  bool append(const StreamId& id, std::span<const Slice> data, const EncodingLimits& limits);
  // False: there is no live entry with that id.
  bool erase(const StreamId& id);
  // Returns the number of entries removed.
  uint64_t trim(const StreamTrim& rule);
  [[nodiscard]] bool contains(const StreamId& id) const;
  // last_live(): the id of the last live entry, or 0-0. first_stored(): the id of the first stored entry,
  // even a deleted one, or the greatest id if there are no nodes.
  [[nodiscard]] StreamId last_live() const;
  [[nodiscard]] StreamId first_stored() const;

  // --- for loading ---
  // Takes ownership of a valid node. Returns false if a node with that id exists.
  bool load_node(const StreamId& id, const Listpack& lp) { return nodes_.insert(id, lp); }
  // Recomputes first_id, after loading or after the first entry was removed.
  void find_first();

  [[nodiscard]] const StreamNodes& nodes() const { return nodes_; }

  // --- groups; group() returns nullptr for a missing name, add_group() for an existing one ---
  [[nodiscard]] size_t group_count() const { return groups_ == nullptr ? 0 : groups_->size(); }
  [[nodiscard]] StreamGroups::Place first_group() const {
    return groups_ == nullptr ? StreamGroups::Place() : groups_->first();
  }
  [[nodiscard]] const StreamGroup* group(Slice name) const;
  // The result must not be kept beyond the command.
  [[nodiscard]] StreamGroup* group(Slice name);
  StreamGroup* add_group(Slice name, const StreamId& last_id, int64_t entries_read);
  void remove_group(StreamGroup* g);

  // --- idempotent producers; nullptr until the first edit ---
  [[nodiscard]] const StreamProducers* producers() const { return producers_; }
  StreamProducers& edit_producers();

  // --- entries-read and lag ---
  // Whether XDEL removed an entry at or after `from`, so that entries cannot be counted from there.
  [[nodiscard]] bool deleted_from(const StreamId& from) const;
  // The value of entries_added just after `id` was added, or StreamGroup::kUnknown.
  [[nodiscard]] int64_t estimate_read(const StreamId& id) const;
  // The number of entries that the group has not read yet. Returns false if it is unknown.
  bool lag(const StreamGroup& g, int64_t* entries) const;
  // Advances the group's last_id to `id`, the next entry that it read, and updates entries_read.
  void advance(StreamGroup* g, const StreamId& id) const;

  uint64_t length = 0;
  StreamId first_id;           // of the first live entry; 0-0 if there is none
  StreamId last_id;            // the highest id assigned
  StreamId max_deleted_id;     // the highest id deleted individually, not by trimming
  uint64_t entries_added = 0;  // over the stream's lifetime

  Walks<StreamWalk> walks;

 private:
  friend class StreamReader;
  // Marks entries at the start of the first node as deleted. Returns their number.
  uint64_t trim_node(const StreamNodes::Place& place, const StreamTrim& rule);
  // StreamNode::mark_deleted(), keeping front_ valid.
  StreamEntry mark_deleted(StreamNode* node, Listpack* lp, const StreamEntry& e);
  // In the first node, returns the first entry that is not known to be deleted.
  [[nodiscard]] StreamEntry front(const StreamNodes::Place& place, const StreamNode& node) const;
  void free_node(const StreamNodes::Place& place);
  void insert_group(StreamGroup* g);
  [[nodiscard]] size_t charge_with(size_t content) const;

  // Remembers where exact trimming resumes: in the first node, whose id is `node`, all entries before
  // position `at` are deleted. `begin` is the position of the first entry when `at` was saved. It is used to
  // correct `at` if the node's header has changed size since.
  struct Front {
    StreamId node;
    Listpack::Pos at = Listpack::kNone;  // kNone: not known
    Listpack::Pos begin = Listpack::kNone;
  };

  StreamNodes nodes_;
  StreamGroups* groups_ = nullptr;  // allocated with the first group
  size_t groups_charge_ = 0;        // the sum of StreamGroup::recount()
  StreamProducers* producers_ = nullptr;
  Front front_;
};

// Iterates over the live entries in an inclusive id range, in either direction. The stream must not change
// meanwhile.
class StreamReader {
 public:
  StreamReader(const Stream& stream, const StreamId& from, const StreamId& to, bool backwards = false);

  // Advances to the next entry (the first, on the first call). Returns false at the end.
  bool next();
  // The current entry.
  [[nodiscard]] const StreamId& id() const { return entry_.id; }
  [[nodiscard]] uint64_t fields() const { return entry_.fields; }
  // Calls f(field, value), both ListpackItem, for each pair.
  template <class F>
  void for_each_field(F&& f) const {
    node_.for_each_field(entry_, f);
  }

 private:
  StreamId from_, to_;
  StreamNodes::Place place_;
  StreamNode node_;
  StreamEntry entry_;
  bool backwards_;
  bool started_ = false;
};

}  // namespace kvasir
