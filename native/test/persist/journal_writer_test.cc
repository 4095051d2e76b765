// The journal's writer against its scanner: what is written is found again, however the file is cut or
// changed.
#include "persist/journal/journal_writer.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "check.h"
#include "persist/aof/aof_reader.h"

using namespace kvasir;

namespace {

constexpr std::string_view kSegmentHeader = "#header\r\n";

class JournalRig final : private JournalListener {
 public:
  JournalRig() {
    CHECK(mkdtemp(directory.data()) != nullptr);
    begin("first");
  }
  ~JournalRig() override { std::filesystem::remove_all(directory); }
  JournalRig(const JournalRig&) = delete;
  JournalRig& operator=(const JournalRig&) = delete;

  void begin(const std::string& id) {
    writer.begin_segment({.directory = directory,
                          .name = id,
                          .id = id,
                          .header = std::string(kSegmentHeader),
                          .owner = geteuid(),
                          .group = getegid()},
                         0);
  }
  // Returns the length of the segment after the batch.
  uint64_t set(const std::string& value) {
    const Slice argv[] = {"SET", "k", value};
    writer.append(log.append(3, argv), 3);
    writer.flush(1);
    return writer.size();
  }
  [[nodiscard]] std::string read(const std::string& id) const {
    std::ostringstream text;
    text << std::ifstream(directory + "/" + id).rdbuf();
    return text.str();
  }
  [[nodiscard]] SegmentScan scan(const std::string& bytes, const std::string& id = "first") const {
    const std::string path = directory + "/scanned";
    std::ofstream(path) << bytes;
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    const auto result = scan_segment(fd, segment_seed(id), kSegmentHeader.size(), UINT64_MAX - 1);
    ::close(fd);
    CHECK(result.has_value());
    return *result;
  }

  std::string directory = std::filesystem::temp_directory_path() / "journal-XXXXXX";
  std::optional<BatchPosition> position;
  int reports = 0;
  ReplicationLog log;
  JournalWriter writer{&log, this};

 private:
  void journal_position(std::optional<BatchPosition>* to) const override { *to = position; }
  void journal_written() override {}
  void journal_report() override { reports++; }
};

}  // namespace

TEST(a_cut_segment_ends_at_its_last_whole_batch) {
  JournalRig rig;
  const std::vector<uint64_t> ends = {kSegmentHeader.size(), rig.set("one"), rig.set(std::string(200, '\0'))};
  const std::string file = rig.read("first");
  CHECK_EQ(file.size(), ends.back());
  for (size_t length = ends[0]; length <= file.size(); length++) {
    const uint64_t whole = *(std::ranges::upper_bound(ends, length) - 1);
    const SegmentScan cut = rig.scan(file.substr(0, length));
    CHECK_EQ(cut.end, whole);
    CHECK(cut.status == (length == whole ? SegmentScan::End::kWhole : SegmentScan::End::kTorn));
    const SegmentScan zeroed = rig.scan(file.substr(0, length) + std::string(500, '\0'));
    CHECK(zeroed.end == whole && zeroed.status == SegmentScan::End::kTorn);
  }
}

TEST(a_changed_byte_ends_the_segment_as_damaged) {
  JournalRig rig;
  rig.position = BatchPosition{.id = "history", .offset = 7, .db = 3};
  const uint64_t first = rig.set("one"), second = rig.set("two");
  rig.set("three");
  const std::string file = rig.read("first");
  for (size_t at = first; at < second; at++) {
    std::string changed = file;
    changed[at] ^= 1;
    const SegmentScan scan = rig.scan(changed);
    CHECK(scan.end == first && scan.status == SegmentScan::End::kDamaged && scan.position == rig.position);
  }
  CHECK_EQ(rig.scan(file, "another").end, kSegmentHeader.size());
}

TEST(the_thread_writes_the_same_bytes) {
  JournalRig direct, threaded;
  threaded.writer.saving = true;
  for (JournalRig* rig : {&direct, &threaded}) {
    for (size_t size = 1; size < (size_t{4} << 20); size *= 3) rig->set(std::string(size, 'x'));
    rig->writer.end_segment(false);
    rig->begin("second");
    rig->set("later");
    rig->writer.continues_snapshot = true;
    CHECK(rig->writer.flush_and_sync() && !rig->writer.is_behind());
    CHECK_EQ(rig->writer.durable().value_or(JournalWriter::Position()).offset, rig->log.offset());
  }
  CHECK(direct.read("first") == threaded.read("first") && direct.read("second") == threaded.read("second"));
  CHECK(direct.scan(direct.read("first")).status == SegmentScan::End::kWhole);
  CHECK(direct.read("second").contains("SELECT"));
}

TEST(a_new_position_alone_gets_a_batch) {
  JournalRig rig;
  rig.writer.flush(1);
  CHECK_EQ(rig.writer.size(), 0U);
  rig.position = BatchPosition{.id = "", .offset = 14, .db = 0};
  rig.writer.flush(2);
  CHECK(rig.scan(rig.read("first")).position == rig.position);
  rig.writer.end_segment(true);
  CHECK(!rig.scan(rig.read("first")).position);
}

TEST(a_failed_write_is_reported_once_and_holds_no_memory) {
  for (const bool is_threaded : {false, true}) {
    JournalRig rig;
    rig.writer.saving = is_threaded;
    std::filesystem::remove_all(rig.directory);
    rig.set("lost");
    rig.writer.finish_writes();
    rig.writer.flush(2);
    CHECK(!rig.writer.active() && rig.writer.failure() == JournalWriter::Failure::kWrite);
    CHECK(rig.reports == 1 && rig.writer.error() == ENOENT && rig.log.held_bytes() == 0);
  }
}

TEST(a_deleted_segment_confirms_nothing) {
  JournalRig rig;
  rig.writer.continues_snapshot = true;
  rig.set("lost");
  std::filesystem::remove(rig.directory + "/first");
  CHECK(!rig.writer.flush_and_sync() && !rig.writer.durable());
  CHECK(rig.writer.failure() == JournalWriter::Failure::kDeleted);
}

TEST_MAIN()
