#include "datatypes/time_series/label_index.h"

#include <map>
#include <set>

#include "datatypes/time_series/descriptor.h"

namespace kvasir::ts {

namespace {

// Keeps most results in order of key, at a cost that does not grow with a key's length.
struct ByPrefix {
  bool operator()(const Text* a, const Text* b) const {
    constexpr size_t kCompared = 256;
    const int order = a->compare(0, kCompared, *b, 0, kCompared);
    return order != 0 ? order < 0 : std::less<>()(a, b);
  }
};

class LabelIndex final : public ValueIndex {
 public:
  using Keys = std::set<const Text*, ByPrefix, CountedAllocator<const Text*>>;

  void add(const Entry& e) override {
    const Labels& labels = as_series(e.collection()).labels;
    if (labels.empty()) return;
    const Text& name = *names_.emplace(e.key()).first;
    for (const Label& label : labels) keys_[term(label.name.slice(), label.value.slice())].insert(&name);
  }

  void remove(const Entry& e) override {
    const auto name = names_.find(Text(e.key()));
    if (name == names_.end()) return;
    for (const Label& label : as_series(e.collection()).labels) {
      const auto found = keys_.find(term(label.name.slice(), label.value.slice()));
      if (found == keys_.end()) continue;  // a series may repeat a label
      found->second.erase(&*name);
      if (found->second.empty()) keys_.erase(found);
    }
    names_.erase(name);
  }

  template <class Visit>
  void for_each_set(const Matcher& matcher, const Visit& visit) const {
    for (const Slice value : matcher.values) {
      if (const auto found = keys_.find(term(matcher.label, value)); found != keys_.end())
        visit(found->second);
    }
  }

 private:
  // Two labels may share a term, because a query tests each candidate.
  static Text term(Slice name, Slice value) {
    Text text(name);
    text.append("=").append(value.view());
    return text;
  }

  // One copy of each key, however many labels it has.
  std::set<Text, std::less<>, CountedAllocator<Text>> names_;
  std::map<Text, Keys, std::less<>, CountedAllocator<std::pair<const Text, Keys>>> keys_;
};

}  // namespace

std::unique_ptr<ValueIndex> make_label_index() { return std::make_unique<LabelIndex>(); }

bool Matcher::matches(const Labels& labels) const {
  if (values.empty()) return (find_label(labels, label) != nullptr) == negated;
  return negated != std::ranges::any_of(labels, [&](const Label& one) {
           return one.name.slice().view() == label &&
                  std::binary_search(values.begin(), values.end(), one.value.slice().view());
         });
}

std::vector<std::string_view> find_candidates(Database& db, std::span<const Matcher> matchers) {
  const auto* const index = static_cast<const LabelIndex*>(db.value_index());
  if (index == nullptr) return {};
  const Matcher& narrowest = *std::ranges::min_element(matchers, {}, [&](const Matcher& matcher) -> size_t {
    if (!matcher.is_selective()) return SIZE_MAX;
    size_t count = 0;
    index->for_each_set(matcher, [&](const LabelIndex::Keys& keys) { count += keys.size(); });
    return count;
  });
  std::vector<std::string_view> found;
  index->for_each_set(narrowest, [&](const LabelIndex::Keys& keys) {
    for (const Text* key : keys) found.emplace_back(*key);
  });
  if (!std::ranges::is_sorted(found)) std::stable_sort(found.begin(), found.end());
  found.erase(std::unique(found.begin(), found.end()), found.end());
  return found;
}

}  // namespace kvasir::ts
