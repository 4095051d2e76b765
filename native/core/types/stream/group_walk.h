// The CollectionWalk of a consumer group (types/collection_walk.h): its pending entries in id order, then its
// consumers with their pending ids. The stream's walk (types/stream/stream_walk.h) owns it.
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

  // Called before a pending entry changes or is removed, and after one is added.
  void before_change(const StreamId& id, const PendingEntry& entry);
  void after_change(const StreamId& id);
  bool step(uint64_t until_us) override;

 private:
  struct Owner {
    std::string name;
    int64_t seen_ms, active_ms;
    std::vector<StreamId> pending;  // collected as the walk proceeds
  };
  static constexpr size_t kNoOwner = SIZE_MAX;
  struct Image {
    int64_t delivered_ms;
    uint64_t deliveries;
    size_t owner;
  };
  [[nodiscard]] bool ahead(const StreamId& id) const {
    return left() > 0 && id <= last_ && (!begun_ || id > cursor_);
  }
  [[nodiscard]] Image image_of(const PendingEntry& entry) const {
    return {entry.delivered_ms, entry.deliveries, entry.released() ? kNoOwner : places_.at(entry.consumer)};
  }
  void update_charge();
  void deliver(const StreamId& id, const Image& entry);
  // These two return false if they run out of time.
  bool step_pending(uint64_t until_us);
  bool step_consumers(uint64_t until_us);

  StreamGroup& group_;
  const StreamId group_last_id_;
  const int64_t group_entries_read_;
  const size_t pending_;  // the count at opening
  bool headed_ = false;   // sink().group() has been called
  std::vector<Owner> owners_;
  std::unordered_map<const Consumer*, size_t> places_;  // index in owners_; stale for deleted consumers
  StreamId last_;                                       // the highest pending id at opening
  bool begun_ = false;                                  // cursor_ is valid
  StreamId cursor_;                                     // id of the last entry passed
  // Entries ahead of the cursor that changed since opening: the saved state, or nullopt for new entries.
  std::map<StreamId, std::optional<Image>> side_;
  // How far the consumers have been delivered.
  bool counted_ = false;
  size_t owner_ = 0;
  size_t id_ = 0;  // index in the current owner's pending ids
};

}  // namespace kvasir
