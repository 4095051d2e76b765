// Changes a document in place. The cost of an edit is proportional to its own size, plus the size of one
// packed value, plus the nesting depth.
#pragma once

#include <span>

#include "types/json/cell.h"
#include "types/undo.h"

namespace kvasir::json {

// The steps from the root to a value. An edit invalidates every Value of the document. It invalidates a
// Location only if that leads into a replaced or erased value, or through a later sibling of an inserted or
// erased value.
using Location = std::span<const Step>;

inline Value value_at(Value root, Location location) {
  for (const Step step : location) root = root.child(step);
  return root;
}

// Edits do not check the limits on a document and cannot fail, so the caller must check the limits first.
class Editor {
 public:
  explicit Editor(Collection& document, UndoLog* log = nullptr) : document_(document), log_(log) {}

  [[nodiscard]] Value at(Location location) const { return value_at(Value(document_.data), location); }

  void replace(Location location, Owned value);
  // Precondition: the object has no member of this name.
  void add_member(Location object, Value name, Owned value);
  void insert(Location array, size_t index, Owned value);
  // Precondition: the location is not the root.
  void erase(Location location);
  void erase_range(Location array, size_t index, size_t count);
  void append_string(Location string, Value suffix);

  struct Edit;

 private:
  void apply(Location location, Edit edit);

  Collection& document_;
  UndoLog* const log_;
};

}  // namespace kvasir::json
