#include "persist/journal/segment_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/system/scratch_file.h"

namespace kvasir {

SegmentFile::~SegmentFile() {
  if (fd() >= 0) ::close(fd());
}

int SegmentFile::open() {
  if (fd() >= 0) return 0;
  const std::string path = options.directory + '/' + options.name;
  const int created = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, 0600);
  if (created < 0) return errno;
  const bool has_group = fchown(created, options.owner, options.group) == 0 ||
                         fchown(created, static_cast<uid_t>(-1), options.group) == 0;
  // After a failure the file stays private.
  if (has_group) (void)fchmod(created, options.mode);
  fd_.store(created, std::memory_order_release);
  return 0;
}

int SegmentFile::append(std::string_view bytes) {
  if (const int error = open(); error != 0) return error;
  const auto write_at_end = [](int to, const char* data, size_t size, off_t) {
    return ::write(to, data, size);
  };
  return transfer_all(write_at_end, fd(), bytes.data(), bytes.size(), 0) ? 0 : errno;
}

bool SegmentFile::is_deleted() const {
  struct stat file{};
  return fstat(fd(), &file) == 0 && file.st_nlink == 0;
}

}  // namespace kvasir
