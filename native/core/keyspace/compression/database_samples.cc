#include "keyspace/compression/database_samples.h"

#include "base/compression/compressed_string.h"
#include "keyspace/compression/value_compression.h"
#include "keyspace/plain_string.h"
#include "keyspace/slot_memory.h"
#include "keyspace/value.h"

namespace kvasir {

namespace {

constexpr size_t kKeysPerDictionaryDraw = 2000, kMaxDictionaryDraws = 10, kForcedSampleKeys = 8;
// A copy of the data must find the original's dictionary again, also if other keys have since made the
// strings rare. Strings that so many draws do not find take under a tenth of the memory of even the smallest
// keys.
constexpr size_t kMaxReviewDraws = 40;
// About a thousand records, which show a kind that has a few percent of the memory.
constexpr size_t kComparedBytes = size_t{3} << 19;

// Calls visit(entry, value) for the strings among `keys` random keys that a dictionary may serve. Stops and
// returns false when `visit` does.
template <class Visit>
bool draw_strings(const Database& db, size_t keys, const Visit& visit) {
  std::vector<const Entry*> drawn = sample_database(db, keys);
  // They come in the order of their slots, and the first may suffice.
  for (Rng rng; !drawn.empty(); drawn.pop_back()) {
    std::swap(drawn.back(), drawn[rng.below(drawn.size())]);
    const Entry& e = *drawn.back();
    if (e.type() != Type::kString || e.string_size() > kMaxSizeWithDictionary) continue;
    if (const PlainString value(e); may_compress(value.bytes()) && !visit(e, value.bytes())) return false;
  }
  return true;
}

template <class Visit>
void draw_enough_strings(const Database& db, size_t max_draws, const Visit& visit) {
  size_t draws = db.all_keys() <= kKeysPerDictionaryDraw ? 1 : max_draws;
  while (draws > 0 && draw_strings(db, kKeysPerDictionaryDraw, visit)) draws--;
}

auto adding_to(DictionarySamples* samples) {
  return [samples](const Entry&, Slice value) {
    samples->add(value);
    return !samples->is_full();
  };
}

std::unique_ptr<DictionaryEncoder> make_dictionary(const Database& db, size_t max_draws,
                                                   const DictionaryEncoder* to_beat) {
  DictionarySamples samples;
  draw_enough_strings(db, max_draws, adding_to(&samples));
  return samples.make_better_than(to_beat);
}

}  // namespace

std::unique_ptr<DictionaryEncoder> make_any_dictionary(const Database& db) {
  DictionarySamples samples;
  draw_strings(db, kForcedSampleKeys, adding_to(&samples));
  return samples.make_any();
}

std::unique_ptr<DictionaryEncoder> make_better_dictionary(const Database& db) {
  return make_dictionary(db, kMaxDictionaryDraws, db.dictionary.encoder.get());
}

std::unique_ptr<DictionaryEncoder> make_replacing_dictionary(const Database& db, size_t min_percent) {
  std::unique_ptr<DictionaryEncoder> made = make_dictionary(db, kMaxReviewDraws, nullptr);
  if (made == nullptr) return nullptr;
  size_t compared = 0, before = 0, after = 0;
  draw_enough_strings(db, kMaxDictionaryDraws, [&](const Entry& e, Slice value) {
    before += value_bytes(e, 1);
    after += plain_entry_bytes(e.key().size, value.size) -
             bytes_saved_by(compress_to_frame(value, made.get()), e.key().size, value.size);
    compared += value.size;
    return compared < kComparedBytes;
  });
  return 100 * after < (100 - min_percent) * before ? std::move(made) : nullptr;
}

}  // namespace kvasir
