#include <new>

#include "base/memory/alloc.h"
#include "types/json/big.h"

namespace kvasir::json {

Cell make_big(Value container) {
  if (container.is_array()) {
    BigArray* array = BigArray::create();
    for (Children c(container); c.next();) array->insert(array->size(), Cell::copy_of(c.value));
    return Cell::adopt(array);
  }
  BigObject* object = BigObject::create();
  for (Children c(container); c.next();) object->set(c.name, Cell::copy_of(c.value));
  return Cell::adopt(object);
}

BigObject* BigObject::create() { return new (mem_alloc(sizeof(BigObject))) BigObject(); }

BigObject::~BigObject() {
  while (first_ != nullptr) {
    first_->cell.destroy();
    mem_free(std::exchange(first_, first_->next));
  }
}

const Member& BigObject::at(Step step) const {
  if (step >= kMaxPackedCount) return *reinterpret_cast<const Member*>(step);
  const Member* member = first_;
  for (; step > 0; step--) member = member->next;
  return *member;
}

void BigObject::link(Member* member) {
  (member->previous == nullptr ? first_ : member->previous->next) = member;
  (member->next == nullptr ? last_ : member->next->previous) = member;
}

void BigObject::set(Value name, Cell cell) {
  content_ += child_text_size(name, cell.value());
  Dict<Traits>::InsertPoint room;
  if (const auto slot = index_.find_or_prepare(name.text(), hash_bytes(name.text()), &room)) {
    content_ -= child_text_size(name, slot.get()->cell.value());
    return std::exchange(slot.get()->cell, cell).destroy();
  }
  auto* member = new (mem_alloc(sizeof(Member) + name.packed_size())) Member{last_, nullptr, cell};
  memcpy(static_cast<void*>(member + 1), name.address(), name.packed_size());
  link(member);
  index_.insert_at(room, member);
}

void BigObject::erase(Member& member) {
  content_ -= child_text_size(member.name(), member.cell.value());
  index_.erase(member.name().text(), hash_bytes(member.name().text()));
  (member.previous == nullptr ? first_ : member.previous->next) = member.next;
  (member.next == nullptr ? last_ : member.next->previous) = member.previous;
  member.cell.destroy();
  mem_free(&member);
}

size_t BigObject::own_bytes() const { return mem_usable(this) + index_.mem_bytes(); }

bool BigObject::defrag_members(size_t* cursor, Relocator& relocator) {
  return index_.defrag(cursor, relocator, [&](Member* member) {
    member = relocator.relocate(member);
    link(member);
    return member;
  });
}

}  // namespace kvasir::json
