#pragma once

#include <fcntl.h>

#include <cerrno>
#include <cstdint>

namespace kvasir {

// sync_file_range(2). Returns false, with errno set, for an error of the disk. It is no error if the kernel,
// a sandbox or the file system does not offer the call.
[[nodiscard]] inline bool sync_range(int fd, uint64_t offset, uint64_t size, unsigned flags) {
  if (sync_file_range(fd, static_cast<off_t>(offset), static_cast<off_t>(size), flags) == 0) return true;
  return errno == ENOSYS || errno == EPERM || errno == EOPNOTSUPP || errno == EINVAL || errno == ESPIPE;
}

}  // namespace kvasir
