// CollectionOps::defrag of each type.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/memory/relocator.h"
#include "types/stream/stream_id.h"
#include "types/type.h"

namespace kvasir {

// A position in a collection. It holds no pointers, so it is safe with any value that the key has by the next
// step, even one of another type. A change in between can only make the scan miss or repeat elements.
struct DefragCursor {
  unsigned stage = 0;
  size_t index = 0;
  StreamId id;
  std::string group, consumer;
  // The position at one level of a nested value.
  struct Level {
    size_t index = 0;
    std::optional<std::string> name;
  };
  std::vector<Level> levels;
};

bool hash_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator);
bool list_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator);
bool set_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator);
bool stream_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator);
bool zset_defrag(const Collection& c, DefragCursor& cursor, Relocator& relocator);

}  // namespace kvasir
