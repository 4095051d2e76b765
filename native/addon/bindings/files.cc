// Implements src/native/files.ts.
#include <fcntl.h>
#include <sys/statfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "base/system/file_size.h"
#include "generated.h"
#include "persist/aof/aof_lock.h"
#include "persist/aof/aof_reader.h"
#include "persist/journal/batch_format.h"

namespace kvasir::js {

namespace {

RdbProfile summarize(const kvasir::RdbProfile& p) {
  return {.keys = p.keys,
          .expires = p.expires,
          .expired = p.expired,
          .key_bytes = p.key_bytes,
          .elements = p.elements,
          .element_bytes = p.element_bytes,
          .most_elements = p.most_elements,
          .longest_element = p.longest_element,
          .elements_p99 = p.elements_at(99),
          .elements_p90 = p.elements_at(90),
          .elements_p50 = p.elements_at(50),
          .size_p99 = p.size_at(99),
          .size_p90 = p.size_at(90),
          .size_p50 = p.size_at(50)};
}

}  // namespace

int FilesBinding::open_descriptor(const std::string& path, int flags) {
  const int fd = ::open(path.c_str(), flags | O_CLOEXEC, 0640);
  return fd < 0 ? -errno : fd;
}

void FilesBinding::close_descriptor(int fd) { ::close(fd); }

bool FilesBinding::is_file_unused(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) return false;
  // FUSE grants leases without asking the other machines that mount the file system.
  constexpr int kFuseMagic = 0x65735546;
  struct statfs system{};
  // Only the sole opener of a file gets a write lease. Another open() then signals the holder. The default
  // SIGIO would end the process, whereas SIGURG is ignored.
  const bool unused = fstatfs(fd, &system) == 0 && system.f_type != kFuseMagic &&
                      fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0;
  ::close(fd);
  return unused;
}

bool FilesBinding::copy_posix_acl(const std::string& path, int fd) {
  // The attribute is a version of 4 bytes, then entries of a tag (2 bytes), permissions (2) and an id (4),
  // all little-endian.
  constexpr const char* kName = "system.posix_acl_access";
  constexpr size_t kMaxBytes = 64 * 1024;
  constexpr char kMaskTag = 0x10, kOtherTag = 0x20;
  const auto has_none = [] { return errno == ENODATA || errno == ENOTSUP; };
  std::string acl(kMaxBytes, '\0');
  const ssize_t size = getxattr(path.c_str(), kName, acl.data(), acl.size());
  // A new file inherits the default ACL of its directory.
  if (size < 0) return has_none() && (fremovexattr(fd, kName) == 0 || has_none());
  acl.resize(static_cast<size_t>(size));
  for (size_t at = 4; at + 8 <= acl.size(); at += 8) {
    if (acl[at] == kMaskTag || acl[at] == kOtherTag) acl[at + 2] = 0;
  }
  return fsetxattr(fd, kName, acl.data(), acl.size(), 0) == 0;
}

bool FilesBinding::is_locked(const std::string& directory, const std::string& name) {
  return AofLock::is_held(directory, name);
}

std::vector<HeaderField> FilesBinding::read_rdb_header(const std::string& path) {
  std::vector<HeaderField> header;
  const int fd = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return header;
  for (RdbField& field :
       RdbCheck(fd, regular_file_size(fd).value_or(RdbSource::kUnknown), false).read_header())
    header.push_back({.name = std::move(field.name), .value = std::move(field.value)});
  ::close(fd);
  return header;
}

std::variant<SegmentFindings, int> FilesBinding::scan_segment(const std::string& path, const std::string& id,
                                                              uint64_t begin, uint64_t budget) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return -errno;
  const std::expected<SegmentScan, int> scan = kvasir::scan_segment(fd, segment_seed(id), begin, budget);
  ::close(fd);
  if (!scan) return -scan.error();
  const BatchPosition position = scan->position.value_or(BatchPosition{.id = {}, .offset = -1});
  return SegmentFindings{.status = scan->status,
                         .end = scan->end,
                         .replication_id = position.id,
                         .replication_offset = position.offset,
                         .stream_db = position.db};
}

Number FilesBinding::find_aof_damage(const std::string& path, uint64_t begin) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return -1;
  AofReader reader(fd, begin);
  for (std::vector<Slice> argv;; argv.clear()) {
    const AofReader::Next next = reader.next(&argv);
    if (next == AofReader::Next::kDamaged) return reader.offset();
    if (next == AofReader::Next::kBadFormat) return -1;
    if (next == AofReader::Next::kMore && reader.refill() != AofReader::Refill::kMore) return -1;
  }
}

std::optional<RdbFindings> FilesBinding::check_rdb(const std::string& path, bool profiled) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return std::nullopt;
  RdbCheck check(fd, regular_file_size(fd).value_or(RdbSource::kUnknown), profiled);
  const RdbCheck::Verdict verdict = check.run();
  ::close(fd);
  std::vector<std::vector<RdbProfile>> profiles;
  for (const RdbCheck::Profiles& types : check.profiles()) {
    std::vector<RdbProfile>& rows = profiles.emplace_back();
    for (const auto& profile : types) rows.push_back(summarize(profile));
  }
  const RdbCheck::Counts& counts = check.counts();
  return RdbFindings{.verdict = verdict,
                     .text = check.text(),
                     .offset = check.offset(),
                     .unknown_version = check.unknown_version(),
                     .keys = counts.keys,
                     .expires = counts.expires,
                     .expired = counts.expired,
                     .functions = counts.functions,
                     .scripts = counts.scripts,
                     .profiles = std::move(profiles)};
}

}  // namespace kvasir::js
