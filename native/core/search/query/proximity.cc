#include "search/query/proximity.h"

#include <cmath>

namespace kvasir::search {

namespace {

// Calls test(field, word, position) for each word until it returns true, and returns whether it has.
template <class F>
bool any_word(const Index& index, const Document& document, const F& test) {
  constexpr size_t kGapBetweenValues = 100;
  const std::vector<Field>& fields = index.schema().fields;
  size_t position = 0;
  for (size_t field = 0; field < fields.size(); field++) {
    if (fields[field].type != FieldType::kText) continue;
    for (const Id word : document.words(field)) {
      if (word == kValueEnd) position += kGapBetweenValues;
      if (word < kIdLimit && test(field, word, ++position)) return true;
    }
  }
  return false;
}

// Both are ascending and not empty.
size_t least_distance(const Vector<size_t>& a, const Vector<size_t>& b) {
  size_t least = SIZE_MAX;
  for (size_t i = 0, j = 0; i < a.size() && j < b.size(); a[i] < b[j] ? i++ : j++)
    least = std::min(least, std::max(a[i], b[j]) - std::min(a[i], b[j]));
  return least;
}

}  // namespace

bool are_near(const Index& index, const Document& document, std::span<Matcher* const> parts,
              const Proximity& proximity, Work& work) {
  constexpr size_t kUnseen = SIZE_MAX;
  // For each part, its last position; in order, the last start of a stretch that ends with that part.
  std::vector<size_t> starts(parts.size(), kUnseen);
  return any_word(index, document, [&](size_t field, Id word, size_t position) {
    work.spend(parts.size());
    // From the last part to the first, so that in order one word does not serve two parts.
    for (size_t i = parts.size(); i-- > 0;) {
      if (!parts[i]->seeks(field, word)) continue;
      starts[i] = proximity.in_order && i > 0 ? starts[i - 1] : position;
      if (proximity.in_order ? i + 1 < parts.size() || starts[i] == kUnseen
                             : std::ranges::max(starts) == kUnseen)
        continue;
      const size_t length = position + 1 - (proximity.in_order ? starts[i] : std::ranges::min(starts));
      if (length - std::min(length, parts.size()) <= proximity.slop) return true;
    }
    return false;
  });
}

double spread_of(const Index& index, const Document& document, std::span<Matcher* const> parts, Work& work) {
  if (parts.size() < 2) return 1;
  double squares = 0;
  Vector<size_t> previous;
  for (const Matcher* part : parts) {
    Vector<size_t> positions;
    any_word(index, document, [&](size_t field, Id word, size_t position) {
      work.spend();
      if (part->seeks(field, word)) positions.push_back(position);
      return false;
    });
    if (positions.empty()) continue;
    const double distance = previous.empty() ? 0 : static_cast<double>(least_distance(previous, positions));
    squares += distance * distance;
    previous = std::move(positions);
  }
  return std::max(std::floor(std::sqrt(squares)), 1.0);
}

}  // namespace kvasir::search
