#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>
#include <optional>

namespace kvasir {

// Size of a regular file; nothing for other file types. fstat() is a symbol of glibc only since 2.33, and
// prebuilt binaries have to load with 2.28. Older seccomp profiles refuse statx().
inline std::optional<uint64_t> regular_file_size(int fd) {
  struct stat st{};
  if (syscall(SYS_fstat, fd, &st) != 0 || !S_ISREG(st.st_mode)) return {};
  return st.st_size;
}

// Not stat(), for the same reason.
inline bool is_socket_file(const char* path) {
  struct stat st{};
  return syscall(SYS_newfstatat, AT_FDCWD, path, &st, 0) == 0 && S_ISSOCK(st.st_mode);
}

}  // namespace kvasir
