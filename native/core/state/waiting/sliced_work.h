// The types that a handler and the engine exchange to run a long command in slices
// (engine/slicing/sliced_commands.h). Handlers use them through commands/slicing.h.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "keyspace/key_hold.h"
#include "resp/reply.h"

namespace kvasir {

enum class Slicing : uint8_t {
  kWhole,   // the handler does the work itself, now
  kSliced,  // the handler may call Executor::start_slices()
  kQueued,  // the handler returns without a change or a reply, and is rerun when it is next in line
};

struct SlicedWork {
  KeyHold hold;  // the keys to hold; KeyHold::holder is not set
  // Runs on a fiber, after the handler has returned, so it must own what it uses apart from the held values.
  // It writes the whole reply, and may use Reply::begin_aggregate() only for the outermost length.
  std::function<void(Reply&)> body;
};

// A search, which takes turns with other searches and with the one other long command.
struct SlicedQuery {
  std::shared_ptr<KeyReader> reader;  // nullptr: it reads no key
  std::function<void(Reply&)> body;   // as in SlicedWork
};

}  // namespace kvasir
