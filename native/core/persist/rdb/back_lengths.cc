#include "persist/rdb/back_lengths.h"

#include <cstring>
#include <vector>

#include "types/listpack.h"

namespace kvasir {

namespace {

// The bytes in which the spellings differ. The rest of both is 0xFF.
constexpr std::string_view kLongStart{"\x00\xff", 2}, kShortStart = "\x7f";

class BackLengthFinder : ListpackView {
 public:
  explicit BackLengthFinder(Slice image) : ListpackView(image.data), image_(image.view()) {}

  // The offsets of the lengths that have two spellings, up to the first invalid element.
  [[nodiscard]] std::vector<size_t> find_ambiguous() const {
    constexpr size_t kLongestHead = 5;
    constexpr uint8_t kLastEncoding = 0xf4;
    std::vector<size_t> offsets;
    if (bytes() != image_.size()) return offsets;
    for (size_t at = kHeader; at + kLongestHead < image_.size() && p_[at] <= kLastEncoding;) {
      const size_t body = body_bytes(static_cast<Pos>(at));
      at += body;
      if (at >= image_.size()) break;
      size_t width = back_size(body);
      if (body >= kLeastAmbiguousLength && width != back_size(body - 1)) {
        const bool is_short = image_.substr(at).starts_with(kShortStart);
        if (!is_short && !image_.substr(at).starts_with(kLongStart)) break;
        offsets.push_back(at);
        if (is_short) width--;
      }
      at += width;
    }
    return offsets;
  }

 private:
  std::string_view image_;
};

}  // namespace

bool respell_back_lengths(Slice* image, BackLength wanted, std::string* storage) {
  if (image->size <= kLeastAmbiguousLength) return false;
  const std::string_view original = image->view();
  const std::string_view from = wanted == BackLength::kLong ? kShortStart : kLongStart;
  const std::string_view to = wanted == BackLength::kLong ? kLongStart : kShortStart;
  const std::vector<size_t> offsets = BackLengthFinder(*image).find_ambiguous();
  std::string copy;
  size_t copied = 0;
  for (const size_t at : offsets) {
    if (!original.substr(at).starts_with(from)) continue;
    copy.append(original.substr(copied, at - copied)).append(to);
    copied = at + from.size();
  }
  if (copied > 0) {
    copy.append(original.substr(copied));
    const auto total = static_cast<uint32_t>(copy.size());
    memcpy(copy.data(), &total, sizeof total);
    *storage = std::move(copy);
    *image = *storage;
  }
  return !offsets.empty();
}

}  // namespace kvasir
