// The undo records (types/undo.h) of Editor's edits. Each function is called before its edit.
#pragma once

#include "types/json/editor.h"

namespace kvasir::json {

// Any change of the value at the location, or of its children.
void log_change(UndoLog& log, Value root, Location location);
// A new member of this name, or a new element at this index.
void log_insertion(UndoLog& log, Value root, Location container, Value name, size_t index);
void log_erasure(UndoLog& log, Value root, Location container, Step first, size_t count);

}  // namespace kvasir::json
