// For the test kit, which rewinds the data and the clock between tests (src/embedded/testing). A client that
// follows a stream with XREAD remembers its last id, and would miss new entries with lower ones. So while
// that client stays connected, the stream's automatic ids continue after it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <unordered_map>

#include "base/strings/slice.h"
#include "keyspace/db_key.h"
#include "types/stream/stream_id.h"

namespace kvasir {

class StreamFollowers {
 public:
  bool enabled = false;

  void note_read(uint64_t client_id, int db, Slice key, const StreamId& last_id) {
    if (enabled) raise(&seen_[client_id], {db, key.str()}, last_id);
  }
  // The data has been rewound. keeps(client id) tells whether that client's ids still matter.
  template <class Keeps>
  void rewind(const Keeps& keeps) {
    std::erase_if(seen_, [&](const auto& client) { return !keeps(client.first); });
    floors_.clear();
    for (const auto& [client, ids] : seen_) {
      for (const auto& [key, id] : ids) raise(&floors_, key, id);
    }
  }
  // An id that the stream's next automatic id must exceed.
  [[nodiscard]] StreamId floor(int db, Slice key) const {
    if (floors_.empty()) return {};
    const auto at = floors_.find({db, key.str()});
    return at == floors_.end() ? StreamId{} : at->second;
  }

 private:
  using Ids = std::unordered_map<DbKey, StreamId, DbKeyHash>;

  static void raise(Ids* ids, const DbKey& key, const StreamId& id) {
    StreamId& known = (*ids)[key];
    // No id could follow the greatest.
    if (id != StreamId::greatest()) known = std::max(known, id);
  }

  std::map<uint64_t, Ids> seen_;
  Ids floors_;
};

}  // namespace kvasir
