#include "search/aggregate/fusion.h"

#include <cmath>
#include <map>

#include "search/query/best.h"
#include "search/query/hits.h"
#include "search/query/key_view.h"

namespace kvasir::search {

namespace {

struct SideHit {
  double cost;  // the distance, or the negated score
  Id id;
  Slice key = {};
  std::span<Value> row = {};

  SideHit copy_to(Arena& /*arena*/) const { return *this; }
  bool operator<(const SideHit& other) const {
    return std::tuple(cost, id, key.view()) < std::tuple(other.cost, other.id, other.key.view());
  }
};
using SideHits = Vector<SideHit>;

SideHits best_of_side(const Fusion& fusion, const Query& query, const KeyView& view, const Scope* scope,
                      Work& work) {
  const Hits hits(query, view, work, fusion.window, scope);
  const auto less = [&](const SideHit& a, const SideHit& b) {
    work.spend();
    return a < b;
  };
  Best<SideHit, decltype(less)> best(fusion.window, less);
  for (size_t i = 0; i < hits.ids().size(); i++) {
    work.spend();
    const Id id = hits.ids()[i];
    const double cost = query.nearest ? hits.distance(*query.nearest, id).value_or(0) : -hits.score(i);
    if (!query.nearest || cost <= fusion.radius) best.offer({cost, id});
    Work::require_room(best.bytes());
  }
  return best.take_sorted();
}

void read_side(const Aggregation& aggregation, PartReader& in, Arena& arena, SideHits* out) {
  const auto is_load = [](const Step& step) { return std::holds_alternative<LoadStep>(step); };
  const size_t width =
      aggregation.width + static_cast<size_t>(std::ranges::count_if(aggregation.steps, is_load));
  for (size_t left = in.number(kMaxResults); left > 0; left--) {
    const SideHit hit{
        in.real(), static_cast<Id>(in.number(kIdLimit)), in.string(), {arena.make<Value>(width), width}};
    PartReader::require(!std::isnan(hit.cost));
    for (Value& value : hit.row.subspan(aggregation.width)) value = in.value(arena);
    Work::require_room(arena.bytes());
    out->push_back(hit);
  }
}

// From 0 to 1, except for the inner product of vectors that are longer than 1.
double similarity_of(double distance, vec::Metric metric) {
  return metric == vec::Metric::kL2 ? 1 / (1 + distance) : 1 - distance / 2;
}

}  // namespace

void write_fusion_part(const Fusion& fusion, const KeyView& view, const Scope* scope, Work& work,
                       PartWriter& out) {
  const SideHits sides[] = {best_of_side(fusion, fusion.text.query, view, scope, work),
                            best_of_side(fusion, fusion.vector.query, view, scope, work)};
  Ids ids;
  for (const SideHits& side : sides) std::ranges::transform(side, std::back_inserter(ids), &SideHit::id);
  view.release_index(ids, work);
  Arena scratch;
  for (const SideHits& side : sides) {
    out.number(side.size());
    for (const SideHit& hit : side) {
      scratch.clear();
      out.real(hit.cost);
      out.number(hit.id);
      out.string(view.key(hit.id, scratch));
      for (const Step& step : fusion.aggregation.steps) {
        if (const auto* load = std::get_if<LoadStep>(&step))
          out.value(load_from_key(*load, view, hit.id, scratch, work));
      }
    }
  }
}

std::shared_ptr<Table> fuse(const Fusion& fusion, Parts parts, Work& work) {
  Arena arena;
  SideHits by_text, by_vector, fused;
  for (const Slice part : parts) {
    PartReader in(part, work);
    read_side(fusion.aggregation, in, arena, &by_text);
    read_side(fusion.aggregation, in, arena, &by_vector);
    PartReader::require(in.done());
  }
  // Positions in `fused`, by key.
  std::map<std::string_view, size_t, std::less<>, Allocator<std::pair<const std::string_view, size_t>>>
      positions;
  const auto add_side = [&](const Fusion::Side& side, SideHits& hits) {
    const std::optional<VectorSearch>& nearest = side.query.nearest;
    sort_in_steps(hits, work, std::less<>());
    hits.resize(std::min(hits.size(), nearest ? nearest->count : fusion.window));
    double rank = 0;
    for (const SideHit& hit : hits) {
      work.spend(4 * Work::kLookupSteps);
      const auto [position, is_new] = positions.emplace(hit.key.view(), fused.size());
      if (is_new) fused.push_back({0, hit.id, hit.key, hit.row});
      SideHit& sum = fused[position->second];
      const double score = nearest ? similarity_of(hit.cost, fusion.metric) : -hit.cost;
      if (side.score_column != 0) sum.row[side.score_column] = Value::computed(score);
      sum.cost -=
          fusion.method == Fusion::Method::kLinear ? side.weight * score : 1 / (fusion.constant + ++rank);
      // An infinite score may have met a weight of 0.
      if (std::isnan(sum.cost)) sum.cost = 0;
    }
  };
  add_side(fusion.text, by_text);
  add_side(fusion.vector, by_vector);
  sort_in_steps(fused, work, std::less<>());
  Vector<std::span<Value>> rows;
  for (const SideHit& hit : fused) {
    work.spend();
    hit.row[fusion.key_column] = Value::text(hit.key);
    for (const size_t column : fusion.score_columns) hit.row[column] = Value::computed(-hit.cost);
    rows.push_back(hit.row);
  }
  return aggregate_rows(fusion.aggregation, rows, work);
}

}  // namespace kvasir::search
