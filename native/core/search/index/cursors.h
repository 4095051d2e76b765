// The cursors of FT.AGGREGATE. A cursor holds the finished result, so it reads one point in time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

namespace kvasir::search {

class LiveIndex;
struct Table;

struct Cursor {
  const LiveIndex* index = nullptr;
  std::string user;  // only this user may read it
  std::shared_ptr<const Table> table;
  size_t next_row = 0;
  size_t page_rows = 0;
  uint64_t max_idle_us = 0;
  uint64_t expires_us = 0;  // a mono_us() time
};

// By id.
using Cursors = std::map<int64_t, Cursor>;

}  // namespace kvasir::search
