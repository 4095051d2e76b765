// Tests integer strings, which an entry stores in four or eight bytes, against a model under seeded random
// commands.
#include <string>

#include "base/math/rng.h"
#include "check.h"
#include "command_bench.h"

using namespace kvasir;

TEST(values_survive_changes_of_width_and_layout) {
  constexpr int64_t kEdges[] = {0, INT32_MAX, INT32_MIN, int64_t{1} << 32, -(int64_t{1} << 61)};
  const HeapScope heap;
  for (const size_t key_size : {1, 4, 12, 13, 255, 256}) {
    CommandBench b;
    Rng rng(key_size);
    const std::string key(key_size, 'k');
    std::string model = "0";
    bool expires = false;
    b.run("SET " + key + " 0");
    for (int step = 0; step < 1500; step++) {
      int64_t number;
      const int64_t delta = static_cast<int64_t>(rng.below(5)) - 2;
      switch (rng.below(8)) {
        case 0:
          model = std::string(rng.below(2) == 0 ? 3 : 2000, 'v');
          b.run("SET " + key + " " + model + " KEEPTTL");
          break;
        case 1:
          expires = !expires;
          b.run(expires ? "EXPIRE " + key + " 100" : "PERSIST " + key);
          break;
        case 2:
          b.run("RENAME " + key + " other");
          b.run("COPY other " + key);
          break;
        case 3:
        case 4:
          model = std::to_string(kEdges[rng.below(std::size(kEdges))] + delta);
          b.run("SET " + key + " " + model + " KEEPTTL");
          break;
        default:
          if (!parse_i64(model, &number)) break;
          model = std::to_string(number + delta);
          CHECK_EQ(b.run("INCRBY " + key + " " + std::to_string(delta)), ":" + model);
      }
      CHECK_EQ(b.run("GET " + key), "$" + std::to_string(model.size()) + " " + model);
      CHECK_EQ(b.run("TTL " + key), expires ? ":100" : ":-1");
      CHECK_EQ(b.encoding(key.c_str()) == "int", parse_i64(model, &number));
      b.arena.reset();
    }
  }
}

TEST(a_small_counter_takes_four_bytes) {
#ifdef KVASIR_SLABS
  const HeapScope heap;
  CommandBench b;
  b.run("INCRBY twelve-bytes 2147483647");
  CHECK_EQ(b.entry("twelve-bytes")->shell_bytes(), 24U);
  b.run("INCR twelve-bytes");
  CHECK_EQ(b.entry("twelve-bytes")->shell_bytes(), 32U);
#endif
}

TEST_MAIN()
