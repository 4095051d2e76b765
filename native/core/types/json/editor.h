// Changes a document in place. The cost of an edit is proportional to its own size, plus the size of one
// packed value, plus the nesting depth.
#pragma once

#include <span>

#include "types/json/cell.h"
#include "types/type.h"

namespace kvasir::json {

// The steps from the root to a value. An edit invalidates every Value of the document, but only the locations
// inside a replaced or erased value, and those through the later siblings of an inserted or erased one.
using Location = std::span<const Step>;

// No edit can fail, so the caller checks the limits first.
class Editor {
 public:
  explicit Editor(Collection& document) : document_(document) {}

  [[nodiscard]] Value at(Location location) const;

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
};

}  // namespace kvasir::json
