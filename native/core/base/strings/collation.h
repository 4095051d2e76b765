// Locale-specific string ordering (locale-collate, used by SORT ... ALPHA). The process locale is left alone,
// because the host application may have set it.
#pragma once

#include <locale.h>

#include <string>

namespace kvasir {

class Collation {
 public:
  Collation() = default;
  ~Collation();
  Collation(const Collation&) = delete;
  Collation& operator=(const Collation&) = delete;

  // Selects a locale by name; an empty name takes it from the environment (LC_ALL, LC_COLLATE, LANG). Returns
  // false, and changes nothing, if there is no such locale.
  bool select(const std::string& name);
  // True for plain byte order: with C and POSIX, and before any select().
  [[nodiscard]] bool by_bytes() const { return locale_ == nullptr; }
  // As strcoll(). Precondition: not by_bytes().
  [[nodiscard]] int compare(const char* a, const char* b) const;

 private:
  locale_t locale_ = nullptr;
};

}  // namespace kvasir
