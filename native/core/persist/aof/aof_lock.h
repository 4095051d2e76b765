// Keeps two servers, in one process or in several, from writing the same append-only file.
//
// The lock is an open file description lock on one byte of the AOF directory, chosen by appendfilename. So it
// adds no file, ends with its process, and lets AOFs with different names share a directory.
#pragma once

#include <cstdint>
#include <string>

namespace kvasir {

class AofLock {
 public:
  enum class Result : uint8_t {
    kAcquired,
    kUnsupported,  // the caller may proceed, but the file system has no locks
    kHeld,         // this object had the lock already
    kBusy,         // another server has it
    kFailed,       // the directory cannot be opened; see errno
  };

  AofLock() = default;
  ~AofLock() { release(); }
  AofLock(const AofLock&) = delete;
  AofLock& operator=(const AofLock&) = delete;

  // On success, releases the lock on any other directory. `name` must be the same in every call.
  Result acquire(const std::string& directory, const std::string& name);
  void release();
  // Whether any object, in any process, has that lock.
  static bool is_held(const std::string& directory, const std::string& name);

 private:
  int fd_ = -1;
};

}  // namespace kvasir
