#include <bit>
#include <cstdint>

#include "check.h"
#include "types/bloom/recipe.h"

using namespace kvasir;

TEST(bloom_bits_per_item_match_redis_to_the_last_bit) {
  const bloom::Recipe recipe{.scheme = bloom::Scheme::kRedis};
  bloom::Shape shape;
  CHECK(recipe.first_shape(9, 0.01, &shape) == bloom::Status::kOk);
  CHECK(std::bit_cast<uint64_t>(shape.bits_per_item) == 0x40232b8cc58a1688);
}

TEST_MAIN()
