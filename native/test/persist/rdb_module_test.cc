#include "persist/rdb/rdb_module.h"

#include "check.h"

using namespace kvasir;

TEST(ids_hold_a_name_and_a_version) {
  CHECK(rdb_module_id("ReJSON-RL", 3) == 0x45e25238df912c03);
  CHECK(rdb_module_name(0x3016e5a289bef804) == "MBbloom--");
  CHECK(rdb_module_version(0x3016e5a289bef804) == 4);
}

TEST(parts_are_read_as_written) {
  std::string bytes;
  RdbWriter out(&bytes, false);
  ModuleWriter writer(out);
  writer.integer(7);
  writer.real(0.5);
  writer.string("text");
  writer.end();

  RdbInput in(bytes);
  ModuleReader reader(in, 1);
  uint64_t n = 0;
  double real = 0;
  Slice text;
  RdbModulePart part{};
  CHECK(reader.integer(&n) && n == 7);
  CHECK(reader.peek(&part) && part == RdbModulePart::kDouble);
  CHECK(reader.real(&real) && real == 0.5);
  CHECK(reader.string(&text) && text == Slice("text"));
  CHECK(reader.end() && in.left() == 0);
}

TEST(a_part_of_another_kind_is_corrupt) {
  for (const char* bytes : {"\x02\x07", "\x09\x07"}) {
    RdbInput in{Slice(bytes)};
    Slice text;
    CHECK(!ModuleReader(in, 1).string(&text) && in.corrupt());
  }
}

TEST_MAIN()
