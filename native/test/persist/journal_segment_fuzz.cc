// Fuzzes the scanner of journal segments: the input follows one valid batch, which every scan must find.
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

#include "base/hashing/crc64.h"
#include "persist/journal/batch_format.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace kvasir;
  const std::string input(reinterpret_cast<const char*>(data), size);
  const std::string payload = input + '\n';
  std::string file;
  write_batch_header(&file, 1, payload.size(), crc64(1, payload.data(), payload.size()));
  file += payload;
  const size_t valid = file.size();
  file += input;
  const int fd = memfd_create("segment", MFD_CLOEXEC);
  if (::write(fd, file.data(), file.size()) != static_cast<ssize_t>(file.size())) abort();
  const std::expected<SegmentScan, int> scan = scan_segment(fd, 1, 0, file.size());
  ::close(fd);
  if (!scan || scan->end < valid || scan->end > file.size()) abort();
  return 0;
}
