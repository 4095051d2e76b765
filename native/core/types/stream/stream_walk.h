// The CollectionWalk of a stream (types/collection_walk.h): its nodes in id order and its groups
// (types/stream/group_walk.h), in the order that the sink asks for. left() counts nodes.
//
// The walk covers the ids up to the node that was last when the walk opened. A node in that range is copied
// before it changes or is removed, and the copy is delivered when the cursor reaches its id. A new node in
// that range is marked to be skipped. The walk does not deliver the stream's metadata, such as its length and
// last id.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "types/collection_walk.h"
#include "types/stream/group_walk.h"
#include "types/stream/stream.h"

namespace kvasir {

class StreamWalk final : public OpenWalk<StreamWalk> {
 public:
  explicit StreamWalk(Stream* stream);

  // Called before a node changes or is removed, and after one is added.
  void before_change(const StreamId& id, const ListpackView& lp);
  void after_change(const StreamId& id);
  void charge_to(SnapshotMemory* memory) override;
  bool step(uint64_t until_us) override;

 private:
  [[nodiscard]] bool ahead(const StreamId& id) const {
    return left() > 0 && id <= last_ && (!begun_ || id > cursor_);
  }
  // Whether the first node of side_ is in memory.
  bool fetch_next();
  // These two return true once all nodes, or all groups, have been delivered.
  bool step_nodes(uint64_t until_us);
  bool step_groups(uint64_t until_us);

  const StreamNodes& nodes_;
  StreamId last_;       // id of the last node at opening
  bool begun_ = false;  // cursor_ is valid
  StreamId cursor_;     // id of the last node passed
  // Nodes ahead of the cursor that changed since opening: the saved copy, or nullopt for new nodes.
  std::map<StreamId, std::optional<SnapshotCopy>> side_;
  std::vector<std::unique_ptr<GroupWalk>> groups_;
  bool counted_ = false;  // sink().groups() has been called
  size_t group_ = 0;      // index of the current group
};

}  // namespace kvasir
