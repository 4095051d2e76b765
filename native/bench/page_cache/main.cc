// kvasir-page-cache PID BYTES: drops the cached pages of a process's open files whenever they exceed a
// budget. It ends with that process.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <vector>

namespace {

constexpr useconds_t kIntervalUs = 100'000;
// cachestat(2), since Linux 6.5. Unlike mincore, it takes no time for pages that are not cached.
constexpr int kCachestat = 451;

size_t cached_bytes(int fd) {
  const auto page = static_cast<size_t>(getpagesize());
  std::array<uint64_t, 2> whole_file{};
  std::array<uint64_t, 5> counts{};
  if (syscall(kCachestat, fd, whole_file.data(), counts.data(), 0) == 0) return counts[0] * page;
  struct stat status = {};
  if (fstat(fd, &status) != 0) return 0;
  const auto size = static_cast<size_t>(status.st_size);
  void* const map = mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, 0);
  if (map == MAP_FAILED) return 0;
  std::vector<unsigned char> pages((size + page - 1) / page);
  mincore(map, size, pages.data());
  munmap(map, size);
  return page * static_cast<size_t>(std::count(pages.begin(), pages.end(), 1));
}

// Returns false once the process has ended.
bool enforce_budget(const std::filesystem::path& descriptors, size_t budget) {
  std::vector<int> files;
  size_t cached = 0;
  std::error_code error, ignored;
  for (std::filesystem::directory_iterator it(descriptors, error), end; it != end; it.increment(error)) {
    const int fd = it->is_regular_file(ignored) ? open(it->path().c_str(), O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0) cached += cached_bytes(files.emplace_back(fd));
  }
  for (const int fd : files) {
    if (cached > budget) posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
  }
  return !error;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    fputs("Usage: kvasir-page-cache PID BYTES\n", stderr);
    return 2;
  }
  const std::filesystem::path descriptors = std::filesystem::path("/proc") / argv[1] / "fd";
  const size_t budget = strtoull(argv[2], nullptr, 10);
  while (enforce_budget(descriptors, budget)) usleep(kIntervalUs);
  return 0;
}
