// The JSON containers that are too large to be packed (value.h). Each child has its own Cell, so changing one
// child moves no other.
#pragma once

#include <span>

#include "base/hashing/hash.h"
#include "dict/dict.h"
#include "types/json/cell.h"

namespace kvasir::json {

// A child's share of its container's text: its name, its value and one separator.
inline size_t child_text_size(Value name, Value value) {
  return (name ? text_size(name) + 1 : 0) + text_size(value) + 1;
}

// Makes a big container that holds copies of the children of `container`, which may be packed or big.
Cell make_big(Value container);

// A B-tree that is indexed by position. Its operations are O(log n).
class BigArray {
 public:
  struct Node;

  static BigArray* create();
  ~BigArray();

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] size_t text_size() const { return content_ + (size_ == 0 ? 2 : 1); }
  // The cells from this position to the end of their leaf.
  [[nodiscard]] std::span<const Cell> run(size_t index) const;
  [[nodiscard]] const Cell& at(size_t index) const { return run(index).front(); }
  // A change through the result must be reported with child_resized().
  Cell& at(size_t index) { return const_cast<Cell&>(run(index).front()); }
  void child_resized(int64_t text_bytes) { content_ += static_cast<size_t>(text_bytes); }

  // Takes ownership of the cell.
  void insert(size_t index, Cell cell);
  void erase(size_t index);

  // Memory of the array itself, excluding its children's allocations.
  [[nodiscard]] size_t own_bytes() const;
  // Relocates the nodes that begin at this position.
  void defrag_nodes(size_t index, Relocator& relocator);

 private:
  BigArray() = default;

  [[maybe_unused]] uint8_t tag_ = kTagBigArray;
  size_t content_ = 0;  // the sum of child_text_size()
  size_t size_ = 0;
  Node* root_ = nullptr;
};

// A member of a BigObject. Its name follows in the same allocation, as a packed string.
struct Member {
  Member* previous;
  Member* next;
  Cell cell;

  [[nodiscard]] Value name() const { return Value(this + 1); }
  [[nodiscard]] Child as_child() const { return {cell.value(), name(), reinterpret_cast<Step>(this)}; }
};

// A hash table of members, which are linked in the order of their insertion.
class BigObject {
 public:
  static BigObject* create();
  ~BigObject();

  [[nodiscard]] size_t size() const { return index_.size(); }
  [[nodiscard]] size_t text_size() const { return content_ + (size() == 0 ? 2 : 1); }
  [[nodiscard]] const Member* first() const { return first_; }
  [[nodiscard]] const Member* find(Slice name) const { return index_.find(name, hash_bytes(name)); }
  // `step` is a Member's address, or a position from the time when the object was packed.
  [[nodiscard]] const Member& at(Step step) const;
  // A change through the result must be reported with child_resized().
  Member& at(Step step) { return const_cast<Member&>(std::as_const(*this).at(step)); }
  void child_resized(int64_t text_bytes) { content_ += static_cast<size_t>(text_bytes); }

  // Takes ownership of the cell. An existing member keeps its position.
  void set(Value name, Cell cell);
  void erase(Member& member);

  // Memory of the object itself, excluding its members.
  [[nodiscard]] size_t own_bytes() const;
  // Relocates the table and the members, but not their values. See Dict::defrag().
  bool defrag_members(size_t* cursor, Relocator& relocator);

 private:
  struct Traits {
    using Elem = Member*;
    static Slice key(Elem member) { return member->name().text(); }
    static uint64_t hash(const Slice& name) { return hash_bytes(name); }
  };

  BigObject() = default;
  // Makes the neighbours of a member point to it.
  void link(Member* member);

  [[maybe_unused]] uint8_t tag_ = kTagBigObject;
  size_t content_ = 0;  // the sum of child_text_size()
  Member* first_ = nullptr;
  Member* last_ = nullptr;
  Dict<Traits> index_;
};

}  // namespace kvasir::json
