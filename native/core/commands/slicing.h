// Helpers for handlers whose work can be long. See docs/internals/long-commands.md.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>

#include "base/threads/time_slice.h"
#include "keyspace/key_writer.h"
#include "state/core.h"

namespace kvasir {

// A command with fewer than command-slice-threshold elements counts as long only if its elements are large
// and number at least threshold / kLargeElementFraction.
inline constexpr size_t kLargeElementFraction = 64;

[[gnu::always_inline]] inline bool may_be_long(const Call& call, size_t elements) {
  // With a threshold of 0 the subtraction wraps to SIZE_MAX, so no command is long.
  return elements * kLargeElementFraction > static_cast<size_t>(call.core.settings.slice_threshold) - 1;
}

// Decides how to work on `elements` of the `total` elements in e. On kQueued the handler must return at once.
Slicing plan_work(const Call& call, const Entry& e, size_t elements, size_t total);
// Like plan_work(), for work on the whole value. Returns kWhole for a type that cannot be read in pieces.
Slicing plan_whole_value(const Call& call, const Entry& e);

// Runs `body`, which reads e and writes the reply, in time slices. Precondition: the plan is kSliced.
void read_in_slices(const Call& call, const Entry& e, std::function<void(Reply&)> body);

// Calls write(Reply&), now or in slices. `write` must capture by value, because it may outlive the handler.
template <class Write>
void reply_from(const Call& call, const Entry& e, size_t elements, size_t total, const Write& write) {
  const Slicing how = may_be_long(call, elements) ? plan_work(call, e, elements, total) : Slicing::kWhole;
  if (how == Slicing::kWhole) [[likely]] {
    write(call.reply());
  } else if (how == Slicing::kSliced) {
    read_in_slices(call, e, write);
  }
}

// Like reply_from(), for a search in the value. A long one takes turns with other searches.
void search_in(const Call& call, const Entry& e, size_t elements, size_t total,
               std::function<void(Reply&)> write);

// Runs `body`, which edits a collection and writes the reply, in time slices. The handler calls
// KeyWriter::changed() as if the edit were already done. The body must not leave the collection empty, and
// may move the collection only after its last yield point (base/threads/time_slice.h). `source` is a second
// key that the body reads. Precondition: the plan is kSliced.
void edit_in_slices(const Call& call, KeyWriter& key, std::function<void(Collection&, Reply&)> body,
                    const Entry* source = nullptr);

}  // namespace kvasir
