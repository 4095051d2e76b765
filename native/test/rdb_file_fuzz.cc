// Files from outside: whatever bytes claim to be an RDB are refused or loaded, in one piece or in many; what
// was loaded can be saved, and reads back the same; and the check of files agrees.
#include <sys/mman.h>

#include <algorithm>
#include <cstdlib>
#include <iterator>

#include "persist/rdb/dump_payload.h"
#include "persist/rdb/rdb_check.h"
#include "persist/rdb/rdb_load.h"
#include "persist/rdb/rdb_reader.h"
#include "rdb_fixture.h"

using namespace kvasir;
using namespace kvasir::test;

namespace {

void require(bool holds) {
  if (!holds) abort();
}

RdbCheck::Verdict checked(Slice bytes) {
  const int fd = memfd_create("rdb", MFD_CLOEXEC);
  require(fd >= 0 && ::write(fd, bytes.data, bytes.size) == static_cast<ssize_t>(bytes.size));
  require(lseek(fd, 0, SEEK_SET) == 0);
  RdbCheck check(fd, bytes.size, true);
  const RdbCheck::Verdict verdict = check.run();
  close(fd);
  return verdict;
}

// Returns the number of records. The payload of every key must load.
size_t read_records(Slice bytes, size_t piece) {
  RdbReader reader(true);
  size_t count = 0;
  for (size_t at = 0; at < bytes.size; at += piece) {
    std::vector<RdbRecord> records = reader.push({bytes.data + at, std::min(piece, bytes.size - at)});
    while (reader.has_more()) std::ranges::move(reader.resume(), std::back_inserter(records));
    for (const RdbRecord& record : records) {
      count++;
      if (record.kind != RdbRecord::Kind::kKey) continue;
      RdbInput in({record.data.data(), record.data.size() - kPayloadFooterBytes});
      Entry* e = nullptr;
      require(load_payload(in, record.key, kNoExpiry, {}, &e) == RdbLoaded::kOk);
      value_destroy(e);
    }
  }
  return count;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 2) return 0;
  // The first byte says how; without the checksum, or hardly anything would get through.
  const uint8_t how = data[0];
  const Slice bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  RdbLoadOptions options;
  options.verify_checksum = (how & 1) != 0;
  options.strict_version = (how & 2) == 0;
  options.replace_duplicates = (how & 4) != 0;
  options.drop_expired = (how & 8) == 0;
  options.from_file = (how & 16) == 0;
  const bool clustered = (how & 32) != 0;
  Data whole(4, clustered), pieces(4, clustered);
  const Loaded first = load_pushed(whole, bytes, bytes.size, options);
  const Loaded second = load_pushed(pieces, bytes, 1 + how % 7, options);
  require(first.result == second.result);
  require(whole.digest() == pieces.digest());
  require(read_records(bytes, bytes.size) == read_records(bytes, 1 + how % 7));
  const RdbCheck::Verdict verdict = checked(bytes);
  if (first.result != RdbLoadResult::kOk) return 0;
  // The check does not pass over empty keys, and looks at the checksum always.
  if (options.verify_checksum && !first.says("empty keys skipped")) {
    require(verdict == RdbCheck::Verdict::kSound);
  }
  Data again(4, clustered);
  options.drop_expired = false;
  const std::string file = saved(whole);
  require(load_pushed(again, file, file.size(), options).result == RdbLoadResult::kOk);
  require(again.digest() == whole.digest());
  return 0;
}
