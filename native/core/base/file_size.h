// How long a file is.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>

#include <cstdint>
#include <optional>

namespace kvasir {

// Bytes of a regular file; nothing for what has no size that could be relied on. By statx: fstat is a symbol
// of glibc since 2.33 only, and prebuilt binaries are to load with 2.28. musl has statx only since 1.2.5.
inline std::optional<uint64_t> regular_file_size(int fd) {
#if defined(__GLIBC__)
  struct statx st {};
  if (statx(fd, "", AT_EMPTY_PATH, STATX_TYPE | STATX_SIZE, &st) != 0 || !S_ISREG(st.stx_mode)) return {};
  return st.stx_size;
#else
  struct stat st {};
  if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) return {};
  return st.st_size;
#endif
}

}  // namespace kvasir
