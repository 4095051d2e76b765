// A walk through a stream (types/collection_walk.h): its nodes by rising ids and its groups
// (types/stream/group_walk.h), in the order that the sink asks for. The nodes are what it counts.
//
// Only nodes up to the last one that there was at the opening matter. One that is about to change or to go
// leaves a copy behind until the cursor comes to its id, and a new one up to there is noted, to be passed
// over. The numbers of the stream as a whole are no matter of the walk.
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

  // Before a node changes or goes, and after one has come.
  void leaving(const StreamId& id, const ListpackView& lp);
  void arrived(const StreamId& id);
  void charge_to(SnapshotMemory* memory) override;
  bool step(uint64_t until_us) override;

 private:
  [[nodiscard]] bool ahead(const StreamId& id) const {
    return left() > 0 && id <= last_ && (!begun_ || id > cursor_);
  }
  // Return true when their part is complete.
  bool step_nodes(uint64_t until_us);
  bool step_groups(uint64_t until_us);

  const StreamNodes& nodes_;
  StreamId last_;       // of the nodes at the opening
  bool begun_ = false;  // the cursor is somewhere
  StreamId cursor_;     // of the node that was passed last
  // Nodes ahead that are not to be delivered as they are: their images, or nothing for those that are new.
  std::map<StreamId, std::optional<SnapshotCopy>> side_;
  std::vector<std::unique_ptr<GroupWalk>> groups_;
  bool counted_ = false;  // the sink knows how many groups there are
  size_t group_ = 0;      // the one that it is at
};

}  // namespace kvasir
