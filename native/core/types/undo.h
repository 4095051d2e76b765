// Lets a snapshot keep what an edit has replaced, instead of a copy of the whole value.
#pragma once

#include <cstddef>
#include <functional>

#include "types/type.h"

namespace kvasir {

struct Undo {
  // Reverts the edit in a duplicate of the value, in which all later edits have been reverted.
  std::function<void(Collection&)> apply;
  size_t bytes = 0;  // that `apply` holds
};

// One of the methods must be called before each edit.
class UndoLog {
 public:
  // If the value's undo records would take over `max_bytes`, this does what keep_whole_value() does.
  virtual void record(const Undo& undo, size_t max_bytes) = 0;
  virtual void keep_whole_value() = 0;

 protected:
  ~UndoLog() = default;
};

}  // namespace kvasir
