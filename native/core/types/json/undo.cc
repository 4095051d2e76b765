#include "types/json/undo.h"

#include <string>
#include <vector>

namespace kvasir::json {

namespace {

// A location that is valid in a duplicate of the document too, where members have other addresses.
class NamedLocation {
 public:
  NamedLocation(Value root, Location location) {
    for (const Step step : location) {
      const Child child = root.entry(step);
      append(child.name, step);
      root = child.value;
    }
  }

  void append(Value name, size_t index) {
    steps_.push_back({name ? name.text().str() : std::string(), index});
    bytes_ += sizeof(NamedStep) + steps_.back().name.size();
  }
  [[nodiscard]] size_t bytes() const { return bytes_; }

  [[nodiscard]] std::vector<Step> find_in(CollectionView document) const {
    std::vector<Step> location;
    Value v(document.data);
    for (const NamedStep& step : steps_)
      v = v.child(location.emplace_back(v.is_object() ? v.find(step.name).step : step.index));
    return location;
  }

 private:
  struct NamedStep {
    std::string name;
    size_t index;
  };
  std::vector<NamedStep> steps_;
  size_t bytes_ = sizeof(NamedLocation);
};

std::string packed_copy(Value v) { return {reinterpret_cast<const char*>(v.address()), v.packed_size()}; }

// `revert` takes an editor and the location, and holds `bytes`.
template <class Revert>
void record_undo(UndoLog& log, Value root, const NamedLocation& location, size_t bytes,
                 const Revert& revert) {
  const auto apply = [location, revert](Collection& c) { revert(Editor(c), location.find_in(c)); };
  log.record({apply, sizeof apply + location.bytes() + bytes}, text_size(root) / 2);
}

}  // namespace

void log_change(UndoLog& log, Value root, Location location) {
  const Value old = value_at(root, location);
  if (!root.is_big() || old.is_big()) return log.keep_whole_value();
  record_undo(log, root, {root, location}, old.packed_size(),
              [bytes = packed_copy(old)](Editor editor, Location at) {
                editor.replace(at, Owned(Value(bytes.data())));
              });
}

void log_insertion(UndoLog& log, Value root, Location container, Value name, size_t index) {
  if (!root.is_big()) return log.keep_whole_value();
  NamedLocation added(root, container);
  added.append(name, index);
  record_undo(log, root, added, 0, [](Editor editor, Location at) { editor.erase(at); });
}

void log_erasure(UndoLog& log, Value root, Location container, Step first, size_t count) {
  const Value parent = value_at(root, container), old = parent.child(first);
  // A member cannot be put back in its place.
  if (!parent.is_big() || parent.is_object() || count > 1 || old.is_big())
    return log_change(log, root, container);
  record_undo(log, root, {root, container}, old.packed_size(),
              [first, bytes = packed_copy(old)](Editor editor, Location at) {
                editor.insert(at, first, Owned(Value(bytes.data())));
              });
}

}  // namespace kvasir::json
