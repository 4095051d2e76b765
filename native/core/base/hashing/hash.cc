#include "base/hashing/hash.h"

#include "base/math/rng.h"

namespace kvasir {

namespace {
hash_detail::SipState seeded_state = [] {
  HashSeed s;
  random_bytes(&s, sizeof(s));
  return hash_detail::SipState(s);
}();
}  // namespace

[[gnu::flatten, gnu::noinline]] uint64_t hash_detail::seeded_sip12(const char* p, size_t n) {
  return sip12(p, n, seeded_state);
}

void set_hash_seed(const HashSeed& s) { seeded_state = hash_detail::SipState(s); }

}  // namespace kvasir
