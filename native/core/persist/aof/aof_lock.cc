#include "persist/aof/aof_lock.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <utility>

#include "base/system/clock.h"

namespace kvasir {

namespace {

constexpr int kAofLockAttempts = 8;

// Hashes the name with FNV-1a. The hash must never change, so that servers of different releases lock the
// same byte.
off_t lock_byte_of(const std::string& name) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return static_cast<off_t>(hash >> 2);
}

// fstat() is a symbol of glibc only since 2.33, and prebuilt binaries have to load with 2.28.
bool same_inode(int a, int b) {
  struct stat x{};
  struct stat y{};
  return syscall(SYS_fstat, a, &x) == 0 && syscall(SYS_fstat, b, &y) == 0 && x.st_dev == y.st_dev &&
         x.st_ino == y.st_ino;
}

// Returns the lock type that fcntl() leaves in the request, or -1.
int request_byte_lock(int fd, int command, short type, off_t byte) {
  struct flock lock{};
  lock.l_type = type;
  lock.l_whence = SEEK_SET;
  lock.l_start = byte;
  lock.l_len = 1;
  return fcntl(fd, command, &lock) == 0 ? lock.l_type : -1;
}

// A directory cannot be opened for writing, so it allows only shared locks. Each server therefore takes a
// shared lock and then looks for another holder. Two servers that do so at the same moment see each other,
// and retry after different delays.
AofLock::Result lock_exclusively(int fd, off_t byte) {
  for (int attempt = 0; attempt < kAofLockAttempts; attempt++) {
    if (request_byte_lock(fd, F_OFD_SETLK, F_RDLCK, byte) < 0) return AofLock::Result::kUnsupported;
    const int other = request_byte_lock(fd, F_OFD_GETLK, F_WRLCK, byte);
    if (other < 0) return AofLock::Result::kUnsupported;
    if (other == F_UNLCK) return AofLock::Result::kAcquired;
    if (request_byte_lock(fd, F_OFD_SETLK, F_UNLCK, byte) < 0) break;
    usleep(static_cast<useconds_t>(mono_us() * 7919 % 2000));
  }
  return AofLock::Result::kBusy;
}

}  // namespace

AofLock::Result AofLock::acquire(const std::string& directory, const std::string& name) {
  int fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return Result::kFailed;
  const Result result =
      fd_ >= 0 && same_inode(fd, fd_) ? Result::kHeld : lock_exclusively(fd, lock_byte_of(name));
  if (result == Result::kAcquired || result == Result::kUnsupported) std::swap(fd, fd_);
  if (fd >= 0) ::close(fd);
  return result;
}

bool AofLock::is_held(const std::string& directory, const std::string& name) {
  const int fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return false;
  const int holder = request_byte_lock(fd, F_OFD_GETLK, F_WRLCK, lock_byte_of(name));
  ::close(fd);
  return holder >= 0 && holder != F_UNLCK;
}

void AofLock::release() {
  if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

}  // namespace kvasir
