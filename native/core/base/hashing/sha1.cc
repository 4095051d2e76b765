#include "base/hashing/sha1.h"

#include <bit>
#include <cstring>
#include <utility>

#include "base/hashing/sha_block.h"

namespace kvasir {

namespace {

// The rounds are expanded at compile time, so that every branch and index is a constant. A loop is a third as
// fast.
struct Sha1Rounds {
  uint32_t a, b, c, d, e;
  // The last 16 words of the message schedule.
  uint32_t w[16];

  template <size_t kT>
  [[gnu::always_inline]] void round() {
    uint32_t& word = w[kT % 16];
    if constexpr (kT < 16) {
      word = __builtin_bswap32(word);
    } else {
      word = std::rotl(w[(kT - 3) % 16] ^ w[(kT - 8) % 16] ^ w[(kT - 14) % 16] ^ word, 1);
    }
    uint32_t next = std::rotl(a, 5) + e + word;
    if constexpr (kT < 20) {
      next += ((b & c) | (~b & d)) + 0x5a827999;
    } else if constexpr (kT < 40) {
      next += (b ^ c ^ d) + 0x6ed9eba1;
    } else if constexpr (kT < 60) {
      next += ((b & c) | (b & d) | (c & d)) + 0x8f1bbcdc;
    } else {
      next += (b ^ c ^ d) + 0xca62c1d6;
    }
    e = d;
    d = c;
    c = std::rotl(b, 30);
    b = a;
    a = next;
  }

  template <size_t... kT>
  [[gnu::always_inline]] void run(std::index_sequence<kT...>) {
    (round<kT>(), ...);
  }
};

}  // namespace

void Sha1::block(const uint8_t* p) {
  static_assert(std::endian::native == std::endian::little, "the rounds swap the bytes of each word");
  Sha1Rounds rounds{state_[0], state_[1], state_[2], state_[3], state_[4], {}};
  memcpy(rounds.w, p, sizeof(rounds.w));
  rounds.run(std::make_index_sequence<80>());
  state_[0] += rounds.a;
  state_[1] += rounds.b;
  state_[2] += rounds.c;
  state_[3] += rounds.d;
  state_[4] += rounds.e;
}

void Sha1::update(const Slice& bytes) {
  sha_detail::feed(bytes, pending_, length_, [this](const uint8_t* p) { block(p); });
}

Sha1::Digest Sha1::finish() {
  sha_detail::pad(pending_, length_, [this](const uint8_t* p) { block(p); });
  return sha_detail::big_endian(state_);
}

}  // namespace kvasir
