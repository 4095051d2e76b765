// Zstandard dictionaries, made of samples of stored values. They count in used_memory.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <unordered_set>

#include "base/compression/zstd_library.h"
#include "base/strings/slice.h"

namespace kvasir {

// The part that decompresses. It lives as long as its encoder or any string that was compressed with it.
class Dictionary {
 public:
  // Has one reference.
  explicit Dictionary(Slice bytes);
  Dictionary(const Dictionary&) = delete;
  Dictionary& operator=(const Dictionary&) = delete;

  // These two are for any thread.
  void retain() { references_++; }
  void release();
  [[nodiscard]] const libzstd::DDict* decoder() const { return decoder_; }

 private:
  ~Dictionary();

  libzstd::DDict* const decoder_;
  std::atomic<size_t> references_{1};
};

// The larger part that compresses, which only a current dictionary has.
class DictionaryEncoder {
 public:
  static constexpr int kLevel = 3;

  explicit DictionaryEncoder(Slice bytes);
  ~DictionaryEncoder();
  DictionaryEncoder(const DictionaryEncoder&) = delete;
  DictionaryEncoder& operator=(const DictionaryEncoder&) = delete;

  [[nodiscard]] const libzstd::CDict* encoder() const { return encoder_; }
  [[nodiscard]] Dictionary* dictionary() const { return dictionary_; }
  // Of both parts.
  [[nodiscard]] size_t bytes() const;

 private:
  libzstd::CDict* const encoder_;
  Dictionary* const dictionary_;
};

class DictionarySamples {
 public:
  // Keeps the start of the value, unless it has that already.
  void add(Slice value);
  [[nodiscard]] bool is_full() const;
  // Returns nullptr if the samples are too few, or the result saves too little over `current`, which may be
  // nullptr.
  [[nodiscard]] std::unique_ptr<DictionaryEncoder> make_better_than(const DictionaryEncoder* current) const;
  // For tests: takes the samples as they are, however few.
  [[nodiscard]] std::unique_ptr<DictionaryEncoder> make_any() const;

 private:
  std::unordered_set<std::string> samples_;
  size_t bytes_ = 0, offered_bytes_ = 0;
};

}  // namespace kvasir
