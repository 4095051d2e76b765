// Checks that any input is either refused with an error position inside the input, or gives a value that
// survives a round trip.
#include "types/json_fixture.h"

using namespace kvasir;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const json::Parsed parsed = json::parse_text({reinterpret_cast<const char*>(data), size}, json::kMaxDepth);
  CHECK(parsed.offset <= size);
  test::check_json_round_trip(parsed.value.value());
  // Redis's numbers are printed anew, and must stay valid at every width.
  const auto width = static_cast<json::FloatWidth>(size % 4);
  const json::Parsed rewritten =
      json::parse_text({reinterpret_cast<const char*>(data), size}, json::kMaxDepth,
                       {.allowance = {.text_bytes = 2000}, .as_redis = true, .array_width = width});
  if (rewritten.status == json::Parsed::Status::kOk) test::check_json_round_trip(rewritten.value.value());
  return 0;
}
