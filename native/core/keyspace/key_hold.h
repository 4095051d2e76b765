// The keys of a command that has logically taken effect but is still running in slices
// (engine/sliced_commands.h). Keyspace completes that work before anything could observe it, so atomicity
// does not depend on other commands being postponed.
#pragma once

#include "keyspace/database.h"

namespace kvasir {

class KeyHolder {
 public:
  // Does all remaining work and clears the hold.
  virtual void complete() = 0;

 protected:
  ~KeyHolder() = default;
};

// A command that reads too many keys to hold them. They may change, but it is shown each one beforehand.
class KeyReader {
 public:
  // May be called again for the same key. False: the command must be completed before this change.
  virtual bool before_change(const Database& db, const Entry& e) = 0;

 protected:
  ~KeyReader() = default;
};

struct KeyHold {
  KeyHolder* holder = nullptr;    // nullptr: no key is held
  const Entry* source = nullptr;  // the command reads it: others may read it, but not change, move or free it
  const Entry* target = nullptr;  // the command writes it: others may not even read its value
  Database* target_db = nullptr;
  KeyReader* reader = nullptr;

  [[nodiscard]] bool covers(const Entry* e) const { return e == source || e == target; }
};

}  // namespace kvasir
