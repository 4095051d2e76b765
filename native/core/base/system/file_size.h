#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <optional>

namespace kvasir {

// Size of a regular file; nothing for other file types.
inline std::optional<uint64_t> regular_file_size(int fd) {
  struct stat st{};
  if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) return {};
  return st.st_size;
}

inline bool is_socket_file(const char* path) {
  struct stat st{};
  return stat(path, &st) == 0 && S_ISSOCK(st.st_mode);
}

}  // namespace kvasir
