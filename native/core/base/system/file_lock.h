// An exclusive lock on a file (flock). It is released when the process ends, for whatever reason.
#pragma once

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>

namespace kvasir {

class FileLock {
 public:
  FileLock() = default;
  ~FileLock() { release(); }
  FileLock(const FileLock&) = delete;
  FileLock& operator=(const FileLock&) = delete;

  // Creates the file if needed. Returns "" on success, "busy" if the lock is already held, or the errno text.
  // The lock belongs to the file, not to the path.
  std::string take(const std::string& path) {
    const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
    if (fd < 0) return strerror(errno);
    if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
      std::string error = errno == EWOULDBLOCK ? "busy" : strerror(errno);
      ::close(fd);
      return error;
    }
    release();
    fd_ = fd;
    return "";
  }
  void release() {
    if (fd_ >= 0) ::close(fd_);
    fd_ = -1;
  }

 private:
  int fd_ = -1;
};

}  // namespace kvasir
