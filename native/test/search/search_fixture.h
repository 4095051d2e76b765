// A keyspace with one search index, without an engine.
#pragma once

#include <initializer_list>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "keyspace/key_writer.h"
#include "search/index/live_index.h"
#include "types/hash/hash.h"

namespace kvasir::test {

inline std::vector<std::string> split_at(const std::string& text, char separator) {
  std::vector<std::string> words;
  std::istringstream in(text);
  for (std::string word; std::getline(in, word, separator);) words.push_back(word);
  return words;
}

inline std::string float_bytes(std::initializer_list<float> values) {
  return {reinterpret_cast<const char*>(values.begin()), values.size() * sizeof(float)};
}

class SearchFixture {
 public:
  // `definition` is what follows the name in FT.CREATE.
  explicit SearchFixture(const std::string& definition) : live(&keyspace, 0, "i", parse(definition)) {}

  // Replaces the key by a hash.
  void put(const std::string& name, const std::vector<std::pair<std::string, std::string>>& fields,
           int64_t deadline = kNoExpiry) {
    const EncodingLimits limits;
    Collection hash = hash_make_big(fields.size());
    for (const auto& [field, value] : fields)
      hash_set(&hash, limits, field, {value, nullptr}, kNoExpiry, false, {});
    KeyWriter key(keyspace, keyspace.db(0), keyspace.ref(0, name), Lookup::kRaw);
    key.set(Entry::make_collection(name, Type::kHash, hash, deadline));
    key.changed_without_event();
    live.note_change(name);
  }

  // Also links all vectors.
  const search::Index& current() {
    live.run_background(UINT64_MAX);
    CHECK(live.is_current());
    return live.index();
  }

 private:
  static search::Schema parse(const std::string& definition) {
    const std::vector<std::string> words = split_at(definition, ' ');
    const std::vector<Slice> argv(words.begin(), words.end());
    return search::Schema(search::Arguments(argv));
  }

  Signals signals_;

 public:
  Keyspace keyspace{1, false, &signals_};
  search::LiveIndex live;
};

}  // namespace kvasir::test
