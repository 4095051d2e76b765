#include "persist/frame_fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kvasir::test::fuzz_frame(kvasir::make_zstd_decoder, data, size);
  return 0;
}
