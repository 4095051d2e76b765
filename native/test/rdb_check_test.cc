// The check of RDB files: what it says, and the figures it keeps. test/interop/check-rdb.test.ts compares it
// with Valkey's program.
#include "persist/rdb/rdb_check.h"

#include <string>

#include "check.h"
#include "rdb_fixture.h"

using namespace kvasir;
using namespace kvasir::test;

namespace {

struct Checked {
  RdbCheck::Verdict verdict;
  std::string text;
  uint64_t offset;
  RdbCheck::Counts counts;
};

// A file of these bytes; `look` is shown the check when it is done.
template <class F>
Checked check(Slice bytes, bool profiled, F&& look) {
  const std::string path = temporary_path();
  const int fd = open(path.c_str(), O_RDWR | O_CLOEXEC);
  CHECK_EQ(::write(fd, bytes.data, bytes.size), static_cast<ssize_t>(bytes.size));
  lseek(fd, 0, SEEK_SET);
  RdbCheck c(fd, bytes.size, profiled);
  const RdbCheck::Verdict verdict = c.run();
  look(c);
  close(fd);
  unlink(path.c_str());
  return {verdict, c.text(), c.offset(), c.counts()};
}

Checked check(Slice bytes) {
  return check(bytes, false, [](const RdbCheck&) {});
}

bool says(const Checked& c, const char* line) { return c.text.find(line) != std::string::npos; }

}  // namespace

TEST(a_file_with_some_of_everything) {
  Data data;
  data.fill();
  data.libraries = {"#!lua name=one\nreturn 1"};
  const std::string bytes = saved(data);
  const Checked c = check(bytes + "what follows");
  CHECK(c.verdict == RdbCheck::Verdict::kSound);
  CHECK_EQ(c.offset, bytes.size());
  CHECK_EQ(c.counts.keys, data.keys());
  CHECK_EQ(c.counts.expires, 1u);
  CHECK_EQ(c.counts.expired, 0u);
  CHECK_EQ(c.counts.functions, 1u);
  CHECK(says(c, "AUX FIELD valkey-ver = '9.1.2'\n"));
  CHECK(says(c, "Selecting DB ID 3\n"));
  CHECK(says(c, "Checksum OK\n"));
}

TEST(cut_short_anywhere) {
  Data data;
  data.string(0, "a", "1", wall_ms() + 100000);
  data.hash(0, "h", 3, wall_ms() + 100000);
  data.set(1, "s", 3, "m");
  const std::string bytes = saved(data);
  for (size_t n = 0; n < bytes.size(); n++) {
    const Checked c = check({bytes.data(), n});
    CHECK(c.verdict == RdbCheck::Verdict::kBad);
    CHECK(says(c, "--- RDB ERROR DETECTED ---\n"));
    CHECK(says(c, "Unexpected EOF reading RDB file\n"));
  }
}

TEST(a_bit_turned_anywhere) {
  Data data;
  data.string(0, "a", "1");
  data.hash(0, "h", 3, wall_ms() + 100000);
  data.set(1, "s", 3, "m");
  const std::string bytes = saved(data);
  for (size_t at = 0; at < bytes.size() * 8; at++) {
    std::string turned = bytes;
    turned[at / 8] = static_cast<char>(turned[at / 8] ^ 1 << at % 8);
    CHECK(check(turned).verdict != RdbCheck::Verdict::kSound);
  }
}

TEST(a_value_that_contradicts_itself) {
  // A set with the same member twice.
  const Checked c = check(std::string("REDIS0003\x02\x01s\x02\x01m\x01m\xff", 18));
  CHECK(c.verdict == RdbCheck::Verdict::kBroken);
  CHECK(says(c, "-> Duplicate set members detected\n"));
  CHECK(says(c, "[additional info] Reading key 's'\n"));
  CHECK(says(c, "[additional info] Reading type 2 (set-hashtable)\n"));
}

TEST(figures_of_values) {
  Data data;
  data.string(0, "string", "value");
  data.string(0, "s", std::string(1000, 'a'), wall_ms() - 1000);
  data.hash(2, "hash", 10);
  data.set(2, "intset", 12, "");
  check(saved(data), true, [](const RdbCheck& c) {
    CHECK_EQ(c.profiles().size(), 3u);
    const RdbProfile& strings = c.profiles()[0][static_cast<size_t>(Type::kString)];
    CHECK_EQ(strings.keys, 2u);
    CHECK_EQ(strings.expires, 1u);
    CHECK_EQ(strings.expired, 1u);
    CHECK_EQ(strings.key_bytes, 7u);
    CHECK_EQ(strings.element_bytes, 1005u);
    CHECK_EQ(strings.longest_element, 1000u);
    CHECK_EQ(strings.size_at(50), 5);
    CHECK_EQ(strings.size_at(99), 1000);
    const RdbProfile& hashes = c.profiles()[2][static_cast<size_t>(Type::kHash)];
    CHECK_EQ(hashes.elements, 10u);
    CHECK_EQ(hashes.longest_element, 12u);
    const RdbProfile& sets = c.profiles()[2][static_cast<size_t>(Type::kSet)];
    CHECK_EQ(sets.most_elements, 12u);
    CHECK_EQ(sets.element_bytes, 14u);
    CHECK_EQ(c.profiles()[1][0].keys, 0u);
  });
}

TEST_MAIN()
