#include "types/json/editor.h"

#include <array>

#include "types/json/big.h"
#include "types/json/builder.h"
#include "types/json/undo.h"

namespace kvasir::json {

struct Editor::Edit {
  // kInsert and kErase apply to the children of the value at the location. kAppend applies to a string that
  // is too long for a packed container.
  enum class Op : uint8_t { kReplace, kInsert, kErase, kAppend };

  Op op;
  Owned value = {};
  Value text = {};  // the name to insert, or the suffix to append
  Step step = 0;    // the first child
  size_t count = 0;
};

namespace {

using Edit = Editor::Edit;

int64_t difference(size_t after, size_t before) { return static_cast<int64_t>(after - before); }

// The bytes of a packed value that an edit replaces, and its effect on the count and the text.
struct Splice {
  const uint8_t *begin, *end;
  size_t count;
  int64_t text_growth;
};

// The address at which child `index` begins, including its name. If index is count(), the end of the
// container.
const uint8_t* child_start(Value container, size_t index) {
  if (index == 0) return container.address() + kContainerHeader;
  return index == container.count() ? container.after().address()
                                    : container.child(index - 1).after().address();
}

Splice plan_splice(Value target, const Edit& edit) {
  const Value value = edit.value.value();
  if (edit.op == Edit::Op::kReplace)
    return {target.address(), target.after().address(), 0, difference(text_size(value), text_size(target))};
  const size_t count = target.count();
  if (edit.op == Edit::Op::kInsert) {
    const uint8_t* const at = child_start(target, edit.text ? count : edit.step);
    return {at, at, count + 1, difference(child_text_size(edit.text, value), count == 0 ? 1 : 0)};
  }
  const uint8_t* const begin = child_start(target, edit.step);
  Value next(begin);
  size_t erased = 0;
  for (size_t i = edit.count * (target.is_object() ? 2 : 1); i > 0; i--, next = next.after())
    erased += text_size(next) + 1;
  return {begin, next.address(), count - edit.count, difference(count == edit.count ? 1 : 0, erased)};
}

// Edits inside a packed container. False, with nothing changed, if the result cannot be packed.
[[gnu::noinline]] bool splice_packed(Cell& cell, Location location, const Edit& edit, int64_t* text_growth) {
  const Value value = edit.value.value();
  if (value.is_big()) return false;
  auto* bytes = static_cast<uint8_t*>(cell.allocate());
  // The offsets of the containers around the changed bytes.
  std::array<uint16_t, kMaxPackedBytes / kContainerHeader> containers;
  size_t depth = 0;
  Value target(bytes);
  for (const Step step : location) {
    containers[depth++] = static_cast<uint16_t>(target.address() - bytes);
    target = target.child(step);
  }
  const bool recount = edit.op != Edit::Op::kReplace;
  if (recount) containers[depth++] = static_cast<uint16_t>(target.address() - bytes);

  const Splice splice = plan_splice(target, edit);
  const auto begin = static_cast<size_t>(splice.begin - bytes), end = static_cast<size_t>(splice.end - bytes);
  const size_t name_size = edit.text ? edit.text.packed_size() : 0;
  const size_t value_size = edit.op == Edit::Op::kErase ? 0 : value.packed_size();
  const size_t old_size = Value(bytes).packed_size();
  const size_t new_size = old_size - (end - begin) + name_size + value_size;
  if (new_size > kMaxPackedBytes || splice.count > kMaxPackedCount) return false;

  if (new_size > old_size && new_size > mem_usable(bytes))
    bytes = static_cast<uint8_t*>(mem_realloc(bytes, new_size));
  if (new_size != old_size) memmove(bytes + begin + name_size + value_size, bytes + end, old_size - end);
  if (edit.text) memcpy(bytes + begin, edit.text.address(), name_size);
  memcpy(bytes + begin + name_size, value.address(), value_size);
  for (size_t i = 0; i < depth; i++) {
    const Value container(bytes + containers[i]);
    write_container_header(bytes + containers[i], container.is_object(),
                           container.packed_size() + new_size - old_size,
                           recount && i + 1 == depth ? splice.count : container.count());
  }
  if (new_size < old_size && 2 * new_size < mem_usable(bytes)) {
    cell = Cell::copy_of(Value(bytes));
    mem_free(bytes);
  } else {
    cell = Cell::adopt(bytes);
  }
  *text_growth = splice.text_growth;
  return true;
}

int64_t append_in_place(Cell& cell, Value suffix) {
  auto* bytes = static_cast<uint8_t*>(cell.allocation());
  const size_t old_size = cell.value().packed_size(), new_size = old_size + suffix.text().size;
  CHECK(new_size <= UINT32_MAX);
  if (new_size > mem_usable(bytes))
    bytes = static_cast<uint8_t*>(mem_realloc(bytes, new_size + old_size / 4));
  memcpy(bytes + old_size, suffix.text().data, suffix.text().size);
  const auto length = static_cast<uint32_t>(new_size - kLongHeader);
  memcpy(bytes + 1, &length, sizeof length);
  if (suffix.tag() == kTagEscapedString) bytes[0] = kTagEscapedString;
  cell = Cell::adopt(bytes);
  return difference(text_size(suffix), 2);
}

int64_t edit_cell(Cell& cell, Location location, Edit& edit);

void edit_big_array(BigArray& array, Location location, Edit& edit) {
  if (!location.empty())
    return array.child_resized(edit_cell(array.at(location[0]), location.subspan(1), edit));
  if (edit.op == Edit::Op::kInsert) return array.insert(edit.step, edit.value.release());
  for (size_t i = edit.count; i > 0; i--) array.erase(edit.step + i - 1);
}

void edit_big_object(BigObject& object, Location location, Edit& edit) {
  if (!location.empty())
    return object.child_resized(edit_cell(object.at(location[0]).cell, location.subspan(1), edit));
  edit.op == Edit::Op::kInsert ? object.set(edit.text, edit.value.release())
                               : object.erase(object.at(edit.step));
}

// Returns the growth of the value's text.
int64_t edit_cell(Cell& cell, Location location, Edit& edit) {
  if (edit.op == Edit::Op::kAppend && location.empty()) return append_in_place(cell, edit.text);
  if (edit.op == Edit::Op::kReplace && location.empty()) {
    const Owned old(std::exchange(cell, edit.value.release()));
    return difference(text_size(cell.value()), text_size(old.value()));
  }
  if (!cell.value().is_big()) {
    if (int64_t growth = 0; splice_packed(cell, location, edit, &growth)) return growth;
    std::exchange(cell, make_big(cell.value())).destroy();
  }
  const size_t before = text_size(cell.value());
  if (cell.value().is_object()) {
    edit_big_object(*static_cast<BigObject*>(cell.allocation()), location, edit);
  } else {
    edit_big_array(*static_cast<BigArray*>(cell.allocation()), location, edit);
  }
  return difference(text_size(cell.value()), before);
}

[[gnu::noinline]] void log_edit(UndoLog& log, Value root, Location location, const Edit& edit) {
  if (edit.op == Edit::Op::kInsert) return log_insertion(log, root, location, edit.text, edit.step);
  if (edit.op == Edit::Op::kErase) return log_erasure(log, root, location, edit.step, edit.count);
  log_change(log, root, location);
}

}  // namespace

void Editor::apply(Location location, Edit edit) {
  if (log_ != nullptr) [[unlikely]]
    log_edit(*log_, at({}), location, edit);
  Cell root = Cell::adopt(document_.data);
  edit_cell(root, location, edit);
  document_.data = root.allocate();
}

void Editor::replace(Location location, Owned value) {
  apply(location, {.op = Edit::Op::kReplace, .value = std::move(value)});
}

void Editor::add_member(Location object, Value name, Owned value) {
  DCHECK(at(object).is_object() && !at(object).find(name.text()).value);
  apply(object, {.op = Edit::Op::kInsert, .value = std::move(value), .text = name});
}

void Editor::insert(Location array, size_t index, Owned value) {
  DCHECK(at(array).is_array() && index <= at(array).count());
  apply(array, {.op = Edit::Op::kInsert, .value = std::move(value), .step = index});
}

void Editor::erase(Location location) {
  CHECK(!location.empty());
  apply(location.first(location.size() - 1), {.op = Edit::Op::kErase, .step = location.back(), .count = 1});
}

void Editor::erase_range(Location array, size_t index, size_t count) {
  DCHECK(at(array).is_array() && index + count <= at(array).count());
  if (count > 0) apply(array, {.op = Edit::Op::kErase, .step = index, .count = count});
}

void Editor::append_string(Location string, Value suffix) {
  const Value old = at(string);
  CHECK(old.kind() == Kind::kString && suffix.kind() == Kind::kString);
  if (old.packed_size() > kMaxPackedBytes) return apply(string, {.op = Edit::Op::kAppend, .text = suffix});
  Builder joined;
  joined.string(old.text().str().append(suffix.text().view()));
  replace(string, joined.finish());
}

}  // namespace kvasir::json
