// The running command's settings for reading and writing keys. An Execution (state/requests/execution.h) sets
// and clears them; background work sees the defaults and the current time.
#pragma once

#include <cstdint>

namespace kvasir {

struct AccessContext {
  int64_t now_ms = 0;          // the wall clock by which keys and fields expire
  bool no_touch = false;       // CLIENT NO-TOUCH: leave LRU and LFU data alone
  bool ignore_expiry = false;  // the command comes from the primary or an import source: nothing is expired
  bool changed = false;        // the running command has changed the data set
};

}  // namespace kvasir
