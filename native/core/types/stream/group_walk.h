// A walk through a consumer group (types/collection_walk.h): what is pending in it, by rising ids, then its
// consumers with the ids of what is theirs. It is part of the walk of its stream
// (types/stream/stream_walk.h), which owns it.
//
// The consumers are recorded when the walk opens. An entry that is about to change or be acknowledged is
// copied and delivered in its turn, as stream nodes are. A deleted group lives until its last walk ends.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "types/collection_walk.h"
#include "types/stream/stream_group.h"

namespace kvasir {

class GroupWalk final : public OpenWalk<GroupWalk> {
 public:
  explicit GroupWalk(StreamGroup* group);
  ~GroupWalk() override;

  // Before a pending entry changes or goes, and after one has come.
  void leaving(const StreamId& id, const PendingEntry& entry);
  void arrived(const StreamId& id);
  bool step(uint64_t until_us) override;

 private:
  struct Owner {
    std::string name;
    int64_t seen_ms, active_ms;
    std::vector<StreamId> pending;  // as far as the walk has come
  };
  struct Image {
    int64_t delivered_ms;
    uint64_t deliveries;
    size_t owner;
  };
  [[nodiscard]] bool ahead(const StreamId& id) const {
    return left() > 0 && id <= last_ && (!begun_ || id > cursor_);
  }
  [[nodiscard]] Image image_of(const PendingEntry& entry) const {
    return {entry.delivered_ms, entry.deliveries, places_.at(entry.consumer)};
  }
  void update_charge();
  void deliver(const StreamId& id, const Image& entry);
  // They go on until the time is over: false.
  bool step_pending(uint64_t until_us);
  bool step_consumers(uint64_t until_us);

  StreamGroup& group_;
  const StreamId group_last_id_;
  const int64_t group_entries_read_;
  const size_t pending_;  // at the opening
  bool headed_ = false;   // the sink knows of the group
  std::vector<Owner> owners_;
  std::unordered_map<const Consumer*, size_t> places_;  // in owners_; of one that has gone it is of no use
  StreamId last_;                                       // that is pending at the opening
  bool begun_ = false;                                  // the cursor is somewhere
  StreamId cursor_;                                     // of the entry that was passed last
  // Entries ahead that are not to be delivered as they are: their images, or nothing for those that are new.
  std::map<StreamId, std::optional<Image>> side_;
  // How far the consumers have been delivered.
  bool counted_ = false;
  size_t owner_ = 0;
  size_t id_ = 0;  // of those that are pending for it
};

}  // namespace kvasir
