// Checks that any input, as a BF.LOAD blob and as a BF.LOADCHUNK header, is either refused or gives a valid
// chain of filters. A valid chain encodes to the same bytes, finds the items added to it, and stays within
// its limit. rdb_value_fuzz covers the RDB forms.
#include "types/bloom/serialized.h"

using namespace kvasir;
using namespace kvasir::bloom;

namespace {

constexpr uint64_t kLimit = 1 << 16;

void exercise(Chain& chain) {
  for (int i = 0; i < 20; i++) {
    const std::string item = std::to_string(i);
    bool added = false;
    if (chain.add(item, kLimit, &added) == Status::kOk) CHECK(chain.contains(item));
  }
  CHECK(chain.extent().bytes <= kLimit);
  const Reach reach = reach_of(chain.recipe(), chain.filters().back().shape, chain.filters().size(),
                               chain.extent(), kMaxBytes);
  CHECK(reach.capacity >= chain.extent().capacity);
  std::unique_ptr<Chain> again;
  CHECK(decode_header(encode_header(chain), kLimit, &again) == Status::kOk);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const Slice input(reinterpret_cast<const char*>(data), size);
  if (std::unique_ptr<Chain> chain; decode_blob(input, kLimit, &chain) == Status::kOk) {
    CHECK(Slice(encode_blob(*chain)) == input);
    exercise(*chain);
  }
  if (std::unique_ptr<Chain> chain; decode_header(input, kLimit, &chain) == Status::kOk) {
    CHECK(Slice(encode_header(*chain)) == input);
    exercise(*chain);
  }
  return 0;
}
