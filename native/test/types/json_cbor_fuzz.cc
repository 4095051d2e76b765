// Checks that any input is either refused with an error position inside the input, or gives a value that
// survives a round trip.
#include "types/json_fixture.h"

using namespace kvasir;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const json::Parsed parsed = json::parse_cbor({reinterpret_cast<const char*>(data), size}, json::kMaxDepth);
  CHECK(parsed.offset <= size);
  test::check_json_round_trip(parsed.value.value());
  return 0;
}
