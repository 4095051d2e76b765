// The encoding of search's AUX fields in RDB files, and of its data between nodes: unsigned LEB128 numbers,
// and strings that follow their length.
#pragma once

#include <cstdint>
#include <string>

#include "base/strings/slice.h"

namespace kvasir::search {

// The name of the AUX field that has a database, and then the words of a command that defines an index.
inline constexpr std::string_view kDefinitionField = "kvasir-search-definition";

inline void put_number(uint64_t n, std::string* out) {
  for (; n >= 0x80; n >>= 7) out->push_back(static_cast<char>(n | 0x80));
  out->push_back(static_cast<char>(n));
}

inline void put_string(Slice text, std::string* out) {
  put_number(text.size, out);
  out->append(text.view());
}

// After the first invalid item, every read gives 0 or an empty string.
class RecordReader {
 public:
  explicit RecordReader(Slice bytes) : rest_(bytes.view()) {}

  [[nodiscard]] bool valid() const { return valid_; }
  [[nodiscard]] bool done() const { return rest_.empty(); }
  [[nodiscard]] Slice rest() const { return rest_; }

  uint64_t number(uint64_t most = UINT64_MAX) {
    uint64_t n = 0;
    for (unsigned shift = 0; shift < 64 && !done(); shift += 7) {
      const auto byte = static_cast<uint8_t>(rest_.front());
      rest_.remove_prefix(1);
      n |= uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) return n <= most ? n : invalidate();
    }
    return invalidate();
  }
  Slice string() {
    uint64_t size = number();
    if (size > rest_.size()) size = invalidate();
    const std::string_view text = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return text;
  }

 private:
  uint64_t invalidate() {
    valid_ = false;
    rest_ = "";
    return 0;
  }

  std::string_view rest_;
  bool valid_ = true;
};

}  // namespace kvasir::search
