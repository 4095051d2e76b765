#include "base/math/portable_math.h"

#include <bit>
#include <cmath>
#include <cstdint>
#include <limits>

#include "base/math/rng.h"
#include "check.h"

using namespace kvasir;

namespace {

constexpr double kEndless = std::numeric_limits<double>::infinity();

bool is_within_one_bit(double ours, long double exact) {
  const auto rounded = static_cast<double>(exact);
  return ours == rounded || std::nextafter(ours, rounded) == rounded;
}

}  // namespace

TEST(portable_math_is_exact_where_a_double_can_be) {
  CHECK(portable_pow(2, 10) == 1024 && portable_pow(-2, 3) == -8 && portable_pow(2, -2) == 0.25);
  CHECK(portable_pow(9, 0.5) == 3 && portable_pow(1.5, 2) == 2.25 && portable_pow(10, 22) == 1e22);
  CHECK(portable_pow(3, 34) == 16677181699666568.0);
  CHECK(portable_log2(1024) == 10 && portable_log(1) == 0 && portable_exp(0) == 1);
}

TEST(portable_math_special_cases) {
  CHECK(portable_pow(0, 0) == 1 && portable_pow(0, -1) == kEndless && std::isnan(portable_pow(-8, 0.5)));
  CHECK(portable_pow(-10, 309) == -kEndless && portable_pow(10, -400) == 0 &&
        portable_pow(2, 1e308) == kEndless);
  CHECK(portable_log(0) == -kEndless && std::isnan(portable_log2(-1)));
  CHECK(portable_exp(710) == kEndless && portable_exp(-kEndless) == 0);
}

TEST(portable_math_is_accurate_and_the_same_on_every_machine) {
  Rng rng(1);
  uint64_t digest = 0;
  for (int i = 0; i < 5000; i++) {
    const double x = rng.unit() * 1000;
    const double y = rng.unit() * 160 - 80;
    CHECK(is_within_one_bit(portable_pow(x, y), powl(x, y)));
    CHECK(is_within_one_bit(portable_log(x), logl(x)) && is_within_one_bit(portable_log2(x), log2l(x)));
    CHECK(is_within_one_bit(portable_exp(y), expl(y)));
    for (const double result : {portable_pow(x, y), portable_log(x), portable_log2(x), portable_exp(y)})
      digest = digest * 31 + std::bit_cast<uint64_t>(result);
  }
  CHECK_EQ(digest, uint64_t{4344811689915668850});
}

TEST_MAIN()
