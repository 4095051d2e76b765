// The file of one journal segment. The serving thread and the BatchThread take turns in writing it.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

namespace kvasir {

class SegmentFile {
 public:
  struct Options {
    std::string directory;
    std::string name;
    std::string id;
    std::string header;  // precedes the first batch
    // Those of the snapshot. The group gets no access unless the file can be given to that group.
    uid_t owner = 0;
    gid_t group = 0;
    mode_t mode = 0600;
  };

  explicit SegmentFile(Options given) : options(std::move(given)) {}
  ~SegmentFile();
  SegmentFile(const SegmentFile&) = delete;
  SegmentFile& operator=(const SegmentFile&) = delete;

  // Creates the file at the first call. Returns an errno, or 0.
  [[nodiscard]] int open();
  // Opens the file and appends to it. Returns an errno, or 0.
  [[nodiscard]] int append(std::string_view bytes);
  // -1 until the file is created.
  [[nodiscard]] int fd() const { return fd_.load(std::memory_order_acquire); }
  [[nodiscard]] bool is_deleted() const;

  const Options options;

 private:
  std::atomic<int> fd_{-1};
};

}  // namespace kvasir
