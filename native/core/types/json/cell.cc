#include "types/json/cell.h"

#include "base/memory/alloc.h"
#include "types/json/big.h"

namespace kvasir::json {

Cell Cell::copy_of(Value v) {
  if (v.is_big()) return make_big(v);
  const size_t size = v.packed_size();
  if (size >= sizeof word_) return adopt(memcpy(mem_alloc(size), v.address(), size));
  uint64_t bytes = 0;
  memcpy(&bytes, v.address(), size);
  return Cell(bytes << 8 | 1);
}

void Cell::destroy() const {
  void* const p = allocation();
  if (p == nullptr) return;
  if (value().tag() == kTagBigArray) {
    static_cast<BigArray*>(p)->~BigArray();
  } else if (value().tag() == kTagBigObject) {
    static_cast<BigObject*>(p)->~BigObject();
  }
  mem_free(p);
}

void* Cell::allocate() {
  if (is_inline()) {
    const uint64_t bytes = word_ >> 8;
    *this = adopt(memcpy(mem_alloc(sizeof bytes), &bytes, sizeof bytes));
  }
  return allocation();
}

}  // namespace kvasir::json
