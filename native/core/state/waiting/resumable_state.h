// What a command keeps while it waits to run again: at most one value of each type. The dispatcher clears it
// when the command replies or is refused, and it is freed with the client.
#pragma once

#include <any>
#include <forward_list>
#include <utility>

namespace kvasir {

class ResumableState {
 public:
  [[nodiscard]] bool empty() const { return values_.empty(); }
  [[gnu::noinline]] void clear() { values_.clear(); }

  // nullptr unless an earlier run of the command has kept a T.
  template <class T>
  [[nodiscard]] const T* find() const {
    for (const std::any& value : values_) {
      if (const T* const found = std::any_cast<T>(&value)) return found;
    }
    return nullptr;
  }

  // Only for a command that is about to wait. The commands of a transaction or script never do.
  template <class T>
  void keep(T value) {
    values_.remove_if([](const std::any& old) { return std::any_cast<T>(&old) != nullptr; });
    values_.emplace_front(std::move(value));
  }

 private:
  std::forward_list<std::any> values_;
};

}  // namespace kvasir
