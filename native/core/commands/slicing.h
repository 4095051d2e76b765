// Helpers for handlers whose work can be long. See docs/internals/long-commands.md.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>

#include "base/time_slice.h"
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
// The same for work on the whole value. Types that cannot be walked in pieces give kWhole.
Slicing plan_whole_value(const Call& call, const Entry& e);

// Precondition: the plan is kSliced.
void read_in_slices(const Call& call, const Entry& e, std::function<void(Reply&)> body);

// Calls write(Reply&), now or in slices. It must capture by value.
template <class Write>
void reply_from(const Call& call, const Entry& e, size_t elements, size_t total, const Write& write) {
  const Slicing how = may_be_long(call, elements) ? plan_work(call, e, elements, total) : Slicing::kWhole;
  if (how == Slicing::kWhole) [[likely]] {
    write(call.reply());
  } else if (how == Slicing::kSliced) {
    read_in_slices(call, e, write);
  }
}

// Leaves the edit of a collection, and the reply, to `body`. The handler declares the change as if it were
// done. The body must not leave the collection empty, and may move it only after its last yield point.
// `source` is a second key that it reads. Precondition: the plan is kSliced.
void edit_in_slices(const Call& call, KeyWriter& key, std::function<void(Collection&, Reply&)> body,
                    const Entry* source = nullptr);

}  // namespace kvasir
