// A data set as a primary sends it, cut into pieces anyhow: where it ends must be found, and nothing lost or
// doubled. The input: what announces the end, how the rest is cut, and the bytes that come.
#include <algorithm>
#include <cstdlib>
#include <string>

#include "net/replication/payload_frame.h"

using kvasir::PayloadFrame;

namespace {

void check(bool right) {
  if (!right) abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 8) return 0;
  // A mark of few different bytes is often begun in vain.
  std::string mark;
  const bool marked = (data[0] & 1) != 0;
  for (size_t i = 0; marked && i < PayloadFrame::kMarkBytes; i++) {
    mark += (data[1 + i / 8 % 5] >> i % 8 & 1) != 0 ? 'a' : 'b';
  }
  const size_t length = data[6] * size_t{3};
  const size_t step = 1 + data[7];
  std::string all(reinterpret_cast<const char*>(data + 8), size - 8);
  // Without help no input would ever contain the whole mark.
  if (marked && (data[0] & 2) != 0) all.insert(std::min<size_t>(all.size(), data[6]), mark);

  PayloadFrame frame(length, mark);
  std::string here, payload;
  bool ended = false;
  for (size_t at = 0; at < all.size() && !ended; at += step) {
    here += all.substr(at, step);
    for (size_t used = 1; used > 0 && !ended;) {
      const PayloadFrame::Part part = frame.next(here);
      used = part.payload + part.skipped;
      check(used <= here.size());
      payload += here.substr(0, part.payload);
      here.erase(0, used);
      ended = part.ended;
    }
  }
  const size_t end = marked ? all.find(mark) : length <= all.size() ? length : std::string::npos;
  check(ended == frame.ended());
  // A length of 0 ends at the first look, which nobody takes at nothing.
  if (!marked && length == 0 && all.empty()) return 0;
  check(ended == (end != std::string::npos));
  if (ended) {
    check(payload == all.substr(0, end));
  } else {
    check(payload + here == all);
    check(here.size() < PayloadFrame::kMarkBytes);
  }
  return 0;
}
