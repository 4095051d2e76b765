// The writer of the append-only file: what is in the file after a flush, in all policies, and what happens
// when the disk takes no more.
#include "persist/aof/aof_writer.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "check.h"

using namespace kvasir;

namespace {

struct Told : AofListener {
  std::vector<std::string> lines;
  void aof_log(bool, const std::string& text) override { lines.push_back(text); }
  void aof_latency(const char*, uint64_t) override {}
  [[nodiscard]] bool has(const std::string& part) const {
    for (const std::string& l : lines) {
      if (l.find(part) != std::string::npos) return true;
    }
    return false;
  }
};

// A file that is gone with the test.
class Scratch {
 public:
  Scratch() {
    char name[] = "/tmp/kvasir-aof-XXXXXX";
    close(mkstemp(name));
    path_ = name;
  }
  ~Scratch() { unlink(path_.c_str()); }
  [[nodiscard]] int open() const { return ::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT, 0666); }
  [[nodiscard]] std::string read() const {
    std::ifstream in(path_);
    std::stringstream s;
    s << in.rdbuf();
    return s.str();
  }

 private:
  std::string path_;
};

// Files cannot grow beyond a size while this lives: what a full disk looks like to a writer.
class SizeLimit {
 public:
  explicit SizeLimit(rlim_t bytes) {
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &before_);
    const rlimit now{bytes, before_.rlim_max};
    setrlimit(RLIMIT_FSIZE, &now);
  }
  ~SizeLimit() { setrlimit(RLIMIT_FSIZE, &before_); }

 private:
  rlimit before_{};
};

std::string bulk(const std::string& s) { return "$" + std::to_string(s.size()) + "\r\n" + s + "\r\n"; }
std::string set(const std::string& k, const std::string& v) {
  return "*3\r\n" + bulk("SET") + bulk(k) + bulk(v);
}
std::string select(int db) { return "*2\r\n" + bulk("SELECT") + bulk(std::to_string(db)); }

struct Bench {
  ReplicationLog stream;
  Told told;
  Scratch file;
  AofWriter aof{&stream, &told};
  explicit Bench(FsyncPolicy policy) {
    aof.set_policy(policy);
    aof.open(file.open(), 0, 1000);
    aof.mark_loadable();
  }
  void add(const std::string& k, const std::string& v, int db = 0) { aof.append(log_only(k, v, db), db); }
  uint64_t log_only(const std::string& k, const std::string& v, int db = 0) {
    const Slice argv[] = {"SET", k, v};
    return stream.append(db, argv);
  }
  void add_replicated(const std::string& bytes, int db_before, int db_after) {
    const uint64_t begin = stream.offset();
    stream.append_raw(bytes, db_after);
    aof.append_replicated(begin, db_before, db_after);
  }
  void insert(const std::string& k, const std::string& v, int db) {
    const Slice argv[] = {"SET", k, v};
    aof.insert(db, argv);
  }
  [[nodiscard]] bool all_durable() const { return aof.is_durable(aof.end()); }
  void finish_syncs(uint64_t now_ms) {
    do {
      usleep(100);
      CHECK(aof.flush(now_ms));
    } while (aof.pending_syncs() > 0);
  }
};

}  // namespace

TEST(what_is_flushed_is_in_the_file) {
  for (const FsyncPolicy policy : {FsyncPolicy::kNo, FsyncPolicy::kAlways, FsyncPolicy::kEverysec}) {
    Bench b(policy);
    b.add("a", "1");
    b.add("b", std::string(100000, 'x'));
    CHECK_EQ(b.file.read(), "");
    CHECK(b.aof.flush(1001));
    CHECK_EQ(b.file.read(), select(0) + set("a", "1") + set("b", std::string(100000, 'x')));
    CHECK_EQ(b.aof.size(), b.file.read().size());
    CHECK_EQ(b.aof.waiting(), 0U);
    CHECK(b.aof.flush(1002));
    CHECK_EQ(b.all_durable(), policy == FsyncPolicy::kAlways);
  }
}

TEST(everysec_syncs_what_was_written_last_although_nothing_follows) {
  Bench b(FsyncPolicy::kEverysec);
  b.add("a", "1");
  CHECK(b.aof.flush(1500));
  CHECK(!b.all_durable());
  CHECK(b.aof.flush(2100));
  b.finish_syncs(2100);
  CHECK(b.all_durable());
}

TEST(another_file_begins_with_a_select) {
  Bench b(FsyncPolicy::kEverysec);
  b.add("a", "1", 3);
  CHECK(b.aof.flush(1001, true));
  const Scratch next;
  b.aof.open(next.open(), 0, 1002);
  b.add("b", "2", 3);
  CHECK(b.aof.flush(1003, true));
  CHECK_EQ(b.file.read(), select(3) + set("a", "1"));
  CHECK_EQ(next.read(), select(3) + set("b", "2"));
}

TEST(a_file_that_exists_is_continued) {
  const Scratch file;
  ReplicationLog stream;
  Told told;
  for (int i = 0; i < 2; i++) {
    AofWriter aof(&stream, &told);
    aof.open(file.open(), file.read().size(), 1);
    const Slice argv[] = {"SET", "k", "v"};
    aof.append(stream.append(0, argv), 0);
    aof.stop(2);
  }
  CHECK_EQ(file.read(), select(0) + set("k", "v") + select(0) + set("k", "v"));
  CHECK(!stream.active());
}

TEST(seconds_stand_before_the_commands_that_ran_in_them) {
  Bench b(FsyncPolicy::kNo);
  b.aof.note_time(100);
  b.add("a", "1");
  b.aof.note_time(100);
  b.add("b", "2");
  b.aof.note_time(101);
  b.aof.note_time(102);
  CHECK(b.aof.flush(1));
  const std::string before = "#TS:100\r\n" + select(0) + set("a", "1") + set("b", "2");
  // Nothing has happened in second 102 yet.
  CHECK_EQ(b.file.read(), before);
  b.add("c", "3");
  CHECK(b.aof.flush(2));
  CHECK_EQ(b.file.read(), before + "#TS:102\r\n" + set("c", "3"));
}

TEST(what_is_for_replicas_only_is_left_out) {
  Bench b(FsyncPolicy::kNo);
  b.aof.note_time(7);
  b.add("a", "1");
  b.log_only("p", "1");
  b.log_only("q", "1");
  b.aof.note_time(8);
  b.add("b", "2");
  b.log_only("r", "1");
  CHECK(b.aof.flush(1));
  CHECK_EQ(b.file.read(), "#TS:7\r\n" + select(0) + set("a", "1") + "#TS:8\r\n" + set("b", "2"));
  CHECK_EQ(b.aof.waiting(), 0U);
}

TEST(a_short_write_is_undone_and_tried_again) {
  Bench b(FsyncPolicy::kEverysec);
  b.aof.note_time(5);
  b.add("a", "1");
  CHECK(b.aof.flush(1001));
  const std::string before = b.file.read();
  b.aof.note_time(6);
  b.add("b", std::string(50000, 'x'));
  {
    const SizeLimit full(20000);
    CHECK(b.aof.flush(1002));
    CHECK_EQ(b.file.read(), before);
    CHECK_EQ(b.aof.write_error(), ENOSPC);
    CHECK(b.told.has("Short write while writing to the AOF file"));
  }
  {
    const SizeLimit full(static_cast<rlim_t>(before.size()));
    CHECK(b.aof.flush(1003));
    CHECK_EQ(b.aof.write_error(), EFBIG);
  }
  CHECK(b.aof.flush(1004));
  CHECK_EQ(b.aof.write_error(), 0);
  CHECK(b.told.has("AOF write error looks solved"));
  CHECK_EQ(b.file.read(), before + "#TS:6\r\n" + set("b", std::string(50000, 'x')));
}

TEST(always_does_not_survive_a_full_disk) {
  Bench b(FsyncPolicy::kAlways);
  b.add("a", std::string(5000, 'x'));
  const SizeLimit full(100);
  CHECK(!b.aof.flush(1001));
  CHECK(b.told.has("Can't recover from AOF write error when the AOF fsync policy is 'always'. Exiting..."));
}

TEST(an_error_does_not_outlive_its_file) {
  Bench b(FsyncPolicy::kAlways);
  b.add("a", std::string(5000, 'x'));
  {
    const SizeLimit full(100);
    b.aof.stop(1001);
  }
  b.aof.open(b.file.open(), 0, 1002);
  b.add("b", "1");
  CHECK(b.aof.flush(1003));
  CHECK_EQ(b.file.read(), select(0) + set("b", "1"));
}

TEST(unwritten_commands_stay_with_their_increment) {
  for (const bool replaced : {false, true}) {
    Bench b(FsyncPolicy::kEverysec);
    b.add("a", "1", 4);
    CHECK(b.aof.flush(1001));
    const std::string before = b.file.read();
    b.add("b", std::string(500, 'x'), 4);
    const Scratch next;
    {
      const SizeLimit full(200);
      CHECK(b.aof.flush(1002));
      b.aof.open(next.open(), 0, 1003);
      b.add("c", "3", 4);
      CHECK(b.aof.flush(1004));
      CHECK(b.aof.write_error() != 0);
      CHECK_EQ(next.read(), "");
    }
    if (replaced) b.aof.mark_loadable();
    CHECK(b.aof.flush_and_sync(1005));
    CHECK_EQ(b.file.read(), replaced ? before : before + set("b", std::string(500, 'x')));
    CHECK_EQ(next.read(), select(4) + set("c", "3"));
    CHECK(b.all_durable());
    CHECK_EQ(b.aof.waiting(), 0U);
  }
}

TEST(the_file_selects_its_own_database) {
  Bench b(FsyncPolicy::kNo);
  b.log_only("skipped", "1", 3);
  b.add("a", "1", 3);
  b.insert("local", "1", 5);
  b.add_replicated(set("b", "1"), 3, 3);
  b.add_replicated(select(7) + set("c", "1"), 3, 7);
  b.stream.forget_db();
  b.insert("local", "2", 7);
  b.add_replicated(set("d", "1"), 3, 3);
  CHECK(b.aof.flush(1));
  CHECK_EQ(b.file.read(), select(3) + set("a", "1") + select(5) + set("local", "1") + select(3) +
                              set("b", "1") + select(7) + set("c", "1") + set("local", "2") + select(3) +
                              set("d", "1"));
}

TEST(more_pieces_than_one_write_takes) {
  Bench b(FsyncPolicy::kNo);
  std::string expected;
  for (int i = 0; i < 2000; i++) {
    const std::string value(static_cast<size_t>(i % 97), 'x');
    b.add("k", value, i % 2);
    expected += select(i % 2) + set("k", value);
  }
  CHECK(b.aof.flush(1));
  CHECK(b.file.read() == expected);
}

TEST(an_inserted_command_is_not_durable_before_its_fsync) {
  Bench b(FsyncPolicy::kNo);
  b.insert("a", "1", 0);
  CHECK(b.aof.flush(1));
  CHECK(!b.all_durable());
  CHECK(b.aof.flush_and_sync(2));
  CHECK(b.all_durable());
}

TEST(nothing_is_durable_before_the_first_base) {
  Bench b(FsyncPolicy::kAlways);
  b.aof.stop(1);
  b.aof.open(b.file.open(), 0, 2);
  b.add("a", "1");
  CHECK(b.aof.flush(3));
  CHECK(!b.aof.durable());
  b.aof.mark_loadable();
  CHECK(b.all_durable());
}

TEST(only_a_new_base_resolves_a_failed_fsync) {
  Bench b(FsyncPolicy::kEverysec);
  // /dev/null takes writes and fails every fsync.
  b.aof.open(::open("/dev/null", O_WRONLY), 0, 1001);
  b.add("a", "1");
  CHECK(!b.aof.flush_and_sync(1002));
  const Scratch next;
  b.aof.open(next.open(), 0, 1003);
  b.add("b", "2");
  CHECK(!b.aof.flush_and_sync(1004));
  CHECK(b.aof.needs_rewrite());
  CHECK_EQ(b.aof.durable().value_or(b.aof.end()).offset, 0U);
  b.aof.mark_loadable();
  b.finish_syncs(1005);
  CHECK_EQ(b.aof.write_error(), 0);
  CHECK(b.all_durable());
}

TEST_MAIN()
