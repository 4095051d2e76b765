#include "search/query/matcher.h"

#include <bit>
#include <cmath>

#include "search/query/proximity.h"
#include "search/query/text_matcher.h"

namespace kvasir::search {

namespace {

using Matchers = std::vector<std::unique_ptr<Matcher>>;

class AllMatcher final : public Matcher {
 public:
  using Matcher::Matcher;
  bool matches(Id /*id*/) override { return true; }
};

// Documents that are known in advance.
class ListMatcher final : public Matcher {
 public:
  ListMatcher(Ids ids, const Index& index, Work& work) : Matcher(index, work), ids_(std::move(ids)) {
    normalize(&ids_);
  }

  size_t estimate(size_t /*limit*/) override { return ids_.size(); }
  Ids collect() override { return ids_; }
  bool matches(Id id) override {
    work_.spend(Work::kLookupSteps);
    return std::ranges::binary_search(ids_, id);
  }

 private:
  Ids ids_;
};

class MissingMatcher final : public Matcher {
 public:
  MissingMatcher(size_t field, const Index& index, Work& work)
      : Matcher(index, work), ids_(index.field(field).missing) {}

  size_t estimate(size_t /*limit*/) override { return ids_.size(); }
  Ids collect() override {
    Ids ids;
    ids_.for_each([&](Id id) {
      work_.spend();
      ids.push_back(id);
    });
    return ids;
  }
  bool matches(Id id) override {
    work_.spend(Work::kLookupSteps);
    return ids_.contains(id);
  }

 private:
  const IdSet& ids_;
};

// A range of numbers, or a circle, whose candidates are in a few ranges of geohashes.
class NumberMatcher final : public Matcher {
 public:
  NumberMatcher(const Clause& clause, const Index& index, Work& work)
      : Matcher(index, work), clause_(clause), field_(clause.fields.front()) {
    ranges_ = is_circle() ? ranges_around(clause.circle) : std::vector{clause.range};
  }

  size_t estimate(size_t limit) override {
    size_t n = 0;
    for_each_candidate([&](Id) { return ++n < limit; });
    return n;
  }
  Ids collect() override {
    Ids ids;
    for_each_candidate([&](Id id) {
      ids.push_back(id);
      return true;
    });
    normalize(&ids);
    if (is_circle()) std::erase_if(ids, [&](Id id) { return !matches(id); });
    return ids;
  }
  bool matches(Id id) override {
    const std::span<const Id> words = index_.document(id).words(field_);
    work_.spend(Work::kLookupSteps + words.size() * (is_circle() ? 2 : 0) + words.size() / 8);
    for (size_t i = 0; i < words.size() / kWordsPerNumber; i += is_circle() ? 2 : 1) {
      const double x = number_at(words, i);
      if (is_circle()
              ? geo::distance(clause_.circle.centre, {x, number_at(words, i + 1)}) <= clause_.circle.metres
              : clause_.range.contains(x)) {
        return true;
      }
    }
    return false;
  }

 private:
  [[nodiscard]] bool is_circle() const { return clause_.kind == Clause::Kind::kCircle; }

  static std::vector<NumberRange> ranges_around(const Circle& circle) {
    // geo::cover() is meant for shapes that are small, and away from the edges of the map.
    constexpr double kWidestMetres = 500'000, kHighestLatitude = 75;
    if (circle.metres > kWidestMetres || std::abs(circle.centre.latitude) > kHighestLatitude)
      return {NumberRange{}};
    geo::Shape shape;
    shape.centre = circle.centre;
    shape.radius = circle.metres + 1;
    std::vector<NumberRange> ranges;
    for (const auto [min, max] : geo::cover(shape))
      ranges.push_back({static_cast<double>(min), static_cast<double>(max), false, true});
    // A point exactly on the eastern or northern edge of the map has a score beyond all cells.
    ranges.push_back({.low = static_cast<double>(uint64_t{1} << 52)});
    return ranges;
  }

  // Stops when visit(Id) returns false.
  template <class F>
  void for_each_candidate(const F& visit) const {
    const NumberTree& tree = index_.field(field_).numbers;
    for (const NumberRange& range : ranges_) {
      work_.spend(Work::kLookupSteps);
      for (auto at = tree.at_or_after({range.low, range.low_open ? kNoId : 0});
           at && !range.ends_before(at.key().number); at.next()) {
        work_.spend();
        if (!visit(at.key().document)) return;
      }
    }
  }

  const Clause& clause_;
  const size_t field_;
  std::vector<NumberRange> ranges_;
};

class CompoundMatcher : public Matcher {
 public:
  CompoundMatcher(Matchers parts, const Index& index, Work& work)
      : Matcher(index, work), parts_(std::move(parts)) {
    for (const auto& part : parts_) {
      if (part->has_words()) worded_.push_back(part.get());
    }
  }

  [[nodiscard]] bool has_words() const override { return !worded_.empty(); }
  [[nodiscard]] bool seeks(size_t field, Id word) const override {
    work_.spend(worded_.size());
    return std::ranges::any_of(worded_, [&](const Matcher* part) { return part->seeks(field, word); });
  }
  void list_words(WordSet* out) const override {
    for (const Matcher* part : worded_) part->list_words(out);
  }
  double spread(Id id) override {
    if (parts_.size() == 1) return parts_.front()->spread(id);
    std::vector<Matcher*> matching = worded_;
    std::erase_if(matching, [&](Matcher* part) { return !part->matches(id); });
    return spread_of(index_, index_.document(id), matching, work_);
  }

 protected:
  const Matchers parts_;
  std::vector<Matcher*> worded_;
};

class AndMatcher final : public CompoundMatcher {
 public:
  AndMatcher(const Clause& clause, Matchers parts, const Index& index, Work& work)
      : CompoundMatcher(std::move(parts), index, work), proximity_(clause.proximity) {
    for (size_t i = 0; i < parts_.size(); i++) {
      if (parts_[i]->has_words() && clause.children[i].kind != Clause::Kind::kOptional)
        placed_.push_back(parts_[i].get());
    }
  }

  size_t estimate(size_t limit) override {
    for (const auto& part : parts_) limit = std::min(limit, part->estimate(limit));
    return limit;
  }
  Ids collect() override {
    Matcher* const first = smallest_part();
    Ids ids = first->collect();
    std::erase_if(ids, [&](Id id) { return !matches_others(id, first); });
    return ids;
  }
  bool matches(Id id) override { return matches_others(id, nullptr); }
  double score(Id id, const Scorer& scorer) override {
    double sum = 0;
    for (Matcher* part : worded_) sum += part->score(id, scorer);
    return sum;
  }

 private:
  // Counting a range takes time, so no part is counted much beyond the size of the smallest.
  Matcher* smallest_part() {
    for (size_t limit = 64;; limit *= 8) {
      Matcher* smallest = nullptr;
      size_t least = limit;
      for (const auto& part : parts_) {
        const size_t size = part->estimate(least);
        if (size >= least) continue;
        least = size;
        smallest = part.get();
      }
      if (smallest != nullptr) return smallest;
    }
  }
  bool matches_others(Id id, const Matcher* matched) {
    work_.spend();
    for (const auto& part : parts_) {
      if (part.get() != matched && !part->matches(id)) return false;
    }
    return !proximity_.applies() || placed_.size() < 2 ||
           are_near(index_, index_.document(id), placed_, proximity_, work_);
  }

  const Proximity proximity_;
  std::vector<Matcher*> placed_;  // the parts that proximity_ applies to
};

class OrMatcher final : public CompoundMatcher {
 public:
  using CompoundMatcher::CompoundMatcher;

  size_t estimate(size_t limit) override {
    size_t sum = 0;
    for (const auto& part : parts_) {
      if (sum < limit) sum += part->estimate(limit - sum);
    }
    return sum;
  }
  Ids collect() override {
    Ids ids;
    for (const auto& part : parts_) {
      const Ids more = part->collect();
      ids.insert(ids.end(), more.begin(), more.end());
      if (ids.size() > 2 * index_.documents().size()) normalize(&ids);
    }
    normalize(&ids);
    return ids;
  }
  bool matches(Id id) override {
    work_.spend();
    return std::ranges::any_of(parts_, [&](const auto& part) { return part->matches(id); });
  }
  double score(Id id, const Scorer& scorer) override {
    double sum = 0;
    for (Matcher* part : worded_) sum = scorer.either(sum, part->matches(id) ? part->score(id, scorer) : 0);
    return sum;
  }
};

class NotMatcher final : public Matcher {
 public:
  NotMatcher(std::unique_ptr<Matcher> inner, const Index& index, Work& work)
      : Matcher(index, work), inner_(std::move(inner)) {}
  bool matches(Id id) override { return !inner_->matches(id); }

 private:
  const std::unique_ptr<Matcher> inner_;
};

// Matches every document, and adds to the score of some.
class OptionalMatcher final : public CompoundMatcher {
 public:
  using CompoundMatcher::CompoundMatcher;
  bool matches(Id /*id*/) override { return true; }
  double score(Id id, const Scorer& scorer) override {
    return parts_.front()->matches(id) ? parts_.front()->score(id, scorer) : 0;
  }
};

class WeightedMatcher final : public CompoundMatcher {
 public:
  WeightedMatcher(double weight, Matchers inner, const Index& index, Work& work)
      : CompoundMatcher(std::move(inner), index, work), weight_(weight) {}

  size_t estimate(size_t limit) override { return parts_.front()->estimate(limit); }
  Ids collect() override { return parts_.front()->collect(); }
  bool matches(Id id) override { return parts_.front()->matches(id); }
  double score(Id id, const Scorer& scorer) override { return weight_ * parts_.front()->score(id, scorer); }

 private:
  const double weight_;
};

std::unique_ptr<Matcher> make_unweighted(const Clause& clause, const Index& index,
                                         const std::vector<Neighbors>& vector_ranges, Work& work) {
  using enum Clause::Kind;
  work.spend(Work::kLookupSteps);
  Matchers parts;
  parts.reserve(clause.children.size());
  for (const Clause& child : clause.children)
    parts.push_back(make_matcher(child, index, vector_ranges, work));
  Ids listed;
  switch (clause.kind) {
    case kAll:
      return std::make_unique<AllMatcher>(index, work);
    case kWord:
    case kPhrase:
    case kTags:
      return make_term_matcher(clause, index, work);
    case kRange:
    case kCircle:
      return std::make_unique<NumberMatcher>(clause, index, work);
    case kMissing:
      return std::make_unique<MissingMatcher>(clause.fields.front(), index, work);
    case kAnd:
      return std::make_unique<AndMatcher>(clause, std::move(parts), index, work);
    case kOr:
      return std::make_unique<OrMatcher>(std::move(parts), index, work);
    case kNot:
      return std::make_unique<NotMatcher>(std::move(parts.front()), index, work);
    case kOptional:
      return std::make_unique<OptionalMatcher>(std::move(parts), index, work);
    case kVectorRange:
      for (const vec::Neighbor neighbor : vector_ranges[clause.vector_range]) listed.push_back(neighbor.id);
      break;
    case kKeys:
      for (const Pattern& key : clause.patterns) {
        work.spend(Work::kLookupSteps);
        if (const Document* document = index.find(key.text)) listed.push_back(document->id);
      }
      break;
    case kEmpty:
    case kNone:
      break;
  }
  return std::make_unique<ListMatcher>(std::move(listed), index, work);
}

}  // namespace

Ids Matcher::collect() {
  const IdTable<Document>& documents = index_.documents();
  Ids ids;
  for (Id id = documents.next(0); id != kNoId; id = documents.next(size_t{id} + 1)) {
    work_.spend();
    if (matches(id)) ids.push_back(id);
  }
  return ids;
}

void Matcher::normalize(Ids* ids) const {
  const size_t bitmap_words = index_.documents().end() / 64 + 1;
  if (ids->size() * 16 < bitmap_words) {
    sort_in_steps(*ids, work_, std::less<>());
    ids->erase(std::unique(ids->begin(), ids->end()), ids->end());
    return;
  }
  Vector<uint64_t> bitmap(bitmap_words);
  work_.spend(bitmap_words / 8);
  for (const Id id : *ids) {
    work_.spend();
    bitmap[id / 64] |= uint64_t{1} << id % 64;
  }
  ids->clear();
  for (size_t i = 0; i < bitmap_words; i++) {
    for (uint64_t bits = bitmap[i]; bits != 0; bits &= bits - 1) {
      work_.spend();
      ids->push_back(static_cast<Id>(i * 64 + static_cast<size_t>(std::countr_zero(bits))));
    }
  }
}

std::unique_ptr<Matcher> make_matcher(const Clause& clause, const Index& index,
                                      const std::vector<Neighbors>& vector_ranges, Work& work) {
  std::unique_ptr<Matcher> matcher = make_unweighted(clause, index, vector_ranges, work);
  if (clause.weight == 1) return matcher;
  Matchers inner;
  inner.push_back(std::move(matcher));
  return std::make_unique<WeightedMatcher>(clause.weight, std::move(inner), index, work);
}

}  // namespace kvasir::search
