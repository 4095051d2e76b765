// What an index remembers of one key. It serves to undo the key's entries in the index, to skip the fields
// that a write did not change, and to test or score the document without reading the key.
//
//   | Document | a Cell for each field | the words of each field | key |
//
// The 32-bit words of a field depend on its type:
//
//   TAG      the ids of its terms, sorted
//   TEXT     the ids of its terms in the order of the text, with marks for stop words and between values
//   NUMERIC  doubles
//   GEO      pairs of doubles: longitude and latitude
//   VECTOR   the ids of its nodes if the field can have several; otherwise none, and the node has the
//            document's id
#pragma once

#include <cstdint>
#include <cstring>
#include <span>

#include "search/index/id_table.h"
#include "types/type.h"

namespace kvasir::search {

inline constexpr Id kValueEnd = kNoId;
// Plus the word's position in StopWords.
inline constexpr Id kFirstStopWord = kIdLimit;
inline bool is_stop_word(Id word) { return word >= kFirstStopWord && word != kValueEnd; }

inline constexpr size_t kWordsPerNumber = sizeof(double) / sizeof(Id);
inline double number_at(std::span<const Id> words, size_t i) {
  double x;
  memcpy(&x, &words[i * kWordsPerNumber], sizeof x);
  return x;
}

struct Document {
  struct [[gnu::packed]] Cell {
    uint64_t fingerprint;  // of the field's values in the key; 0: the key lacks the field
    uint32_t end;          // of the field's words
  };

  int64_t deadline = kNoExpiry;  // the first time at which the key or one of its fields expires
  Id id = kNoId;
  uint32_t key_size = 0;
  uint32_t length = 0;  // words of text, without stop words
  // Fewer than the schema has, if the key has not been read since FT.ALTER.
  uint32_t field_count = 0;
  double score = 1;

  [[nodiscard]] const Cell* cells() const { return reinterpret_cast<const Cell*>(this + 1); }
  [[nodiscard]] bool has(size_t field) const {
    return field < field_count && cells()[field].fingerprint != 0;
  }
  [[nodiscard]] std::span<const Id> words(size_t field) const {
    if (field >= field_count) return {};
    return {all_words() + (field == 0 ? 0 : cells()[field - 1].end), all_words() + cells()[field].end};
  }
  [[nodiscard]] Slice key() const {
    return {reinterpret_cast<const char*>(all_words() + cells()[field_count - 1].end), key_size};
  }

 private:
  [[nodiscard]] const Id* all_words() const { return reinterpret_cast<const Id*>(cells() + field_count); }
};

}  // namespace kvasir::search
