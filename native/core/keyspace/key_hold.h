// The keys of a command that has logically taken effect but is still running in slices
// (engine/slicing/sliced_commands.h). Keyspace completes that work before anything could observe it, so
// atomicity does not depend on other commands being postponed.
#pragma once

#include "keyspace/database.h"

namespace kvasir {

// A search that runs in slices. Its keys may change, but it is shown each one beforehand.
class KeyReader {
 public:
  virtual ~KeyReader() = default;
  // The value that it is in the middle of, which must not be changed, moved or freed; or nullptr.
  [[nodiscard]] virtual const Entry* source() const = 0;
  // May be called again for the same key.
  virtual void before_change(const Database& db, const Entry& e) {}
  // Whether a request that writes the key should be postponed.
  virtual bool delays_write(Slice key) = 0;
  // True once after such requests may go on although the search has not ended.
  virtual bool has_released_writes() { return false; }
};

class KeyHolder {
 public:
  // Does the remaining work of all long commands that use keys.
  virtual void complete() = 0;
  // Does the remaining work of the command that has the hold's source and target.
  virtual void complete_command() = 0;
  // Gives a search one slice now.
  virtual void advance(const KeyReader& reader) = 0;
  // Returns when the entry may be changed.
  virtual void before_change(const Database& db, const Entry& e) = 0;
  // Whether any long command is in the middle of the value.
  [[nodiscard]] virtual bool is_using(const Entry& e) const = 0;

 protected:
  ~KeyHolder() = default;
};

struct KeyHold {
  KeyHolder* holder = nullptr;    // nullptr: no key is held, and no search is running
  const Entry* source = nullptr;  // the command reads it: others may read it, but not change, move or free it
  const Entry* target = nullptr;  // the command writes it: others may not even read its value
  Database* target_db = nullptr;

  [[nodiscard]] bool covers(const Entry* e) const { return e == source || e == target; }
};

}  // namespace kvasir
