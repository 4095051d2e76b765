#include "net/replication/payload_frame.h"

#include <vector>

#include "base/math/rng.h"
#include "check.h"

using namespace kvasir;

namespace {

const std::string kMark = "0123456789abcdef0123456789abcdef01234567";

struct Received {
  std::string payload, rest;
  bool ended = false;
};

// As the link does it: what was not taken comes again, in front of what arrives.
Received receive(PayloadFrame frame, const std::vector<std::string>& pieces) {
  Received r;
  std::string here;
  for (const std::string& piece : pieces) {
    here += piece;
    while (!r.ended) {
      const PayloadFrame::Part part = frame.next(here);
      r.payload += here.substr(0, part.payload);
      here.erase(0, part.payload + part.skipped);
      r.ended = part.ended;
      if (part.payload + part.skipped == 0) break;
    }
  }
  r.rest = here;
  return r;
}

}  // namespace

TEST(a_mark_is_found_however_it_is_cut) {
  const std::string payload = "REDIS and " + kMark.substr(0, 39) + " and so on";
  const std::string all = payload + kMark + "*1\r\n$4\r\nPING\r\n";
  for (size_t a = 0; a <= all.size(); a++) {
    for (size_t b = a; b <= all.size(); b++) {
      const Received r =
          receive(PayloadFrame(0, kMark), {all.substr(0, a), all.substr(a, b - a), all.substr(b)});
      CHECK(r.ended);
      CHECK_EQ(r.payload, payload);
      CHECK_EQ(r.rest, std::string("*1\r\n$4\r\nPING\r\n"));
    }
  }
}

TEST(byte_by_byte) {
  const std::string all = "abc" + kMark;
  std::vector<std::string> bytes;
  for (const char c : all) bytes.emplace_back(1, c);
  const Received r = receive(PayloadFrame(0, kMark), bytes);
  CHECK(r.ended);
  CHECK_EQ(r.payload, std::string("abc"));
}

TEST(without_its_mark_a_payload_does_not_end) {
  const Received r = receive(PayloadFrame(0, kMark), {"abc" + kMark.substr(0, 39), std::string(100, 'x')});
  CHECK(!r.ended);
  CHECK_EQ(r.payload.size() + r.rest.size(), size_t{3 + 39 + 100});
}

TEST(a_length_ends_it_exactly) {
  const std::string all = "0123456789stream";
  for (size_t a = 0; a <= all.size(); a++) {
    const Received r = receive(PayloadFrame(10, ""), {all.substr(0, a), all.substr(a)});
    CHECK(r.ended);
    CHECK_EQ(r.payload, std::string("0123456789"));
    CHECK_EQ(r.rest, std::string("stream"));
  }
}

TEST(random_bytes_in_random_pieces) {
  Rng rng;
  for (int round = 0; round < 200; round++) {
    std::string payload(rng.below(5000), '\0');
    // Of the mark's letters, so that it begins often.
    for (char& c : payload) c = kMark[rng.below(16)];
    const std::string all = payload + kMark + "rest";
    std::vector<std::string> pieces;
    for (size_t at = 0; at < all.size();) {
      const size_t n = 1 + rng.below(200);
      pieces.push_back(all.substr(at, n));
      at += n;
    }
    const size_t first = all.find(kMark);
    const Received r = receive(PayloadFrame(0, kMark), pieces);
    CHECK_EQ(r.payload.size(), first);
    CHECK_EQ(r.rest, all.substr(first + kMark.size()));
  }
}

TEST_MAIN()
