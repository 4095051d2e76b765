// VSIM.
#include <algorithm>

#include "commands/slicing.h"
#include "datatypes/vector_set/vector_set_command.h"
#include "types/vector/attribute_filter.h"

namespace kvasir::vec {

namespace {

struct SimilarityRequest {
  SetVector target;
  int64_t count = 10, effort = 100;
  double epsilon = std::numeric_limits<double>::infinity();
  bool with_scores = false, with_attributes = false, exact = false;
  std::optional<AttributeFilter> filter;
};

class ElementFilter final : public Filter {
 public:
  ElementFilter(const VectorSet& set, const AttributeFilter& filter) : set_(set), filter_(filter) {}
  bool accepts(Id id) override { return filter_.accepts(set_.element(id).attributes()); }

 private:
  const VectorSet& set_;
  const AttributeFilter& filter_;
};

bool parse_target(const Call& call, const VectorSet& set, int* at, SetVector* target) {
  const SetShape& shape = set.format().shape();
  std::vector<float> values;
  if (equals_nocase(call.arg(*at), "ele")) {
    const Element* const element = set.find(call.arg(*at + 1));
    if (element == nullptr) return refuse(call, "ERR element not found in set");
    *at += 2;
    values = set.format().decode(set.graph().vector(element->id), element->range);
    *target =
        set.format().encode(std::move(values), SetFormat::Input::kProjected).value_or(set.format().zero());
    return true;
  }
  if (!parse_vector(call, at, &values)) return false;
  const bool original = values.size() == shape.input_dimensions;
  if (!original && values.size() != shape.dimensions)
    return (shape.input_dimensions != 0 ? refuse_input_dimensions : refuse_dimensions)(call, values.size(),
                                                                                       shape);
  auto encoded = set.format().encode(std::move(values),
                                     original ? SetFormat::Input::kOriginal : SetFormat::Input::kProjected);
  if (!encoded) return refuse(call, kInvalidVector);
  *target = std::move(*encoded);
  return true;
}

bool parse_attribute_filter(const Call& call, Slice text, std::optional<AttributeFilter>* filter) {
  if (text.size > AttributeFilter::kMaxBytes)
    return refuse(call, "ERR FILTER expression is longer than 65536 bytes");
  const std::optional<size_t> offset = filter->emplace(text).error_offset();
  if (!offset) return true;
  constexpr size_t kMostShown = 256;
  const std::string near(text.view().substr(*offset < text.size ? *offset : 0, kMostShown));
  call.reply().error("ERR syntax error in FILTER expression near: " + near);
  return false;
}

bool parse_similarity_options(const Call& call, int at, SimilarityRequest* request) {
  for (; at < call.argc(); at++) {
    const auto is = [&](const char* option, int values = 0) {
      return equals_nocase(call.arg(at), option) && at + values < call.argc();
    };
    bool valid = true;
    if (is("withscores")) {
      request->with_scores = true;
    } else if (is("withattribs")) {
      request->with_attributes = true;
    } else if (is("truth")) {
      request->exact = true;
    } else if (is("count", 1)) {
      valid = parse_in_range(call, ++at, 1, INT64_MAX, &request->count, "ERR invalid COUNT");
    } else if (is("ef", 1)) {
      valid = parse_in_range(call, ++at, 1, kMaxEffort, &request->effort, "ERR invalid EF");
    } else if (is("epsilon", 1)) {
      valid = (parse_double(call.arg(++at), &request->epsilon) && request->epsilon > 0) ||
              refuse(call, "ERR invalid EPSILON");
    } else if (is("filter", 1)) {
      valid = parse_attribute_filter(call, call.arg(++at), &request->filter);
    } else if (is("filter-ef", 1)) {
      // The least work before a filtered search may give up. Ours never does.
      int64_t least = 0;
      valid = parse_in_range(call, ++at, 1, INT64_MAX, &least, "ERR invalid FILTER-EF");
    } else if (!is("nothread")) {  // no search uses another thread
      valid = refuse(call, "ERR syntax error in VSIM command");
    }
    if (!valid) return false;
  }
  return true;
}

void reply_similar(Reply& reply, const VectorSet& set, const SimilarityRequest& request) {
  std::optional<ElementFilter> filter;
  const std::vector<Neighbor> found = set.graph().search({
      .vector = request.target.stored.data(),
      .count = static_cast<size_t>(request.count),
      .radius = static_cast<float>(2 * request.epsilon),
      .effort = static_cast<size_t>(request.effort),
      .exact = request.exact,
      .filter = request.filter ? &filter.emplace(set, *request.filter) : nullptr,
  });
  const int details = (request.with_scores ? 1 : 0) + (request.with_attributes ? 1 : 0);
  const bool as_map = details > 0 && reply.resp == 3;
  as_map ? reply.map(std::ssize(found)) : reply.array(std::ssize(found) * (1 + details));
  YieldPoints points;
  for (const auto [distance, id] : found) {
    reply.bulk(set.element(id).name());
    if (as_map && details == 2) reply.array(2);
    if (request.with_scores) reply.real(score_of(distance));
    if (request.with_attributes) reply_attributes(reply, &set.element(id));
    points.pass();
  }
}

// VSIM key ELE element | FP32 blob | VALUES n ... [WITHSCORES] [WITHATTRIBS] [COUNT n] [EPSILON d] [EF n]
// [FILTER expression] [FILTER-EF n] [TRUTH] [NOTHREAD]
void vsim_command(Call& call) {
  const FoundVectorSet found = read_vector_set(call);
  if (found.wrong) return;
  if (!found) return call.reply().array(0);
  const VectorSet& set = found.set();
  SimilarityRequest request;
  int at = 2;
  if (!parse_target(call, set, &at, &request.target) || !parse_similarity_options(call, at, &request)) return;
  constexpr size_t kWorkPerCandidate = 4;
  const size_t candidates =
      std::min(static_cast<size_t>(std::max(request.effort, request.count)), set.size());
  const size_t work =
      request.exact || request.filter ? set.size() : std::min(kWorkPerCandidate * candidates, set.size());
  // A long filter makes each element cost as much as several.
  constexpr size_t kStepsPerElement = 16;
  const size_t weight = 1 + (request.filter ? request.filter->steps() / kStepsPerElement : 0);
  search_in(call, *found.entry, work * weight, set.size() * weight,
            [&set, request = std::move(request)](Reply& reply) { reply_similar(reply, set, request); });
}

}  // namespace

void register_search_commands(HandlerMap& map) { map["vsim"] = vsim_command; }

}  // namespace kvasir::vec
