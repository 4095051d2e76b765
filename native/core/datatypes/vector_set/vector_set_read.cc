// VCARD, VDIM, VINFO, VISMEMBER, VGETATTR, VEMB, VLINKS, VRANGE, VRANDMEMBER.
#include <algorithm>
#include <string>
#include <unordered_set>

#include "commands/slicing.h"
#include "datatypes/vector_set/vector_set_command.h"

namespace kvasir::vec {

namespace {

const char* quantization_name(Quantization quantization) {
  return quantization == Quantization::kNone ? "f32" : quantization == Quantization::kQ8 ? "int8" : "bin";
}

void vcard_command(Call& call) {
  const FoundVectorSet found = read_vector_set(call);
  if (!found.wrong) call.reply().integer(found ? static_cast<int64_t>(found.set().size()) : 0);
}

void vdim_command(Call& call) {
  const FoundVectorSet found = read_vector_set(call);
  if (found.wrong) return;
  if (!found) return call.reply().error("ERR key does not exist");
  call.reply().integer(static_cast<int64_t>(found.set().format().shape().dimensions));
}

void vinfo_command(Call& call) {
  const FoundVectorSet found = read_vector_set(call);
  if (found.wrong) return;
  Reply& reply = call.reply();
  if (!found) return reply.null_array();
  const VectorSet& set = found.set();
  const SetShape& shape = set.format().shape();
  const std::pair<const char*, uint64_t> numbers[] = {
      {"hnsw-m", shape.degree},
      {"vector-dim", shape.dimensions},
      {"projection-input-dim", shape.input_dimensions},
      {"size", set.size()},
      {"max-level", set.graph().height() - 1},
      {"attributes-count", set.with_attributes()},
      {"vset-uid", set.serial()},
      {"hnsw-max-node-uid", set.graph().id_limit()},
  };
  reply.map(1 + std::ssize(numbers));
  reply.status("quant-type");
  reply.status(quantization_name(shape.quantization));
  for (const auto& [name, number] : numbers) {
    reply.status(name);
    reply.integer(static_cast<int64_t>(number));
  }
}

void vismember_command(Call& call) {
  const FoundVectorSet found = read_vector_set(call);
  if (!found.wrong) call.reply().boolean(found.find(call.arg(2)) != nullptr);
}

void vgetattr_command(Call& call) {
  const FoundVectorSet found = read_vector_set(call);
  if (!found.wrong) reply_attributes(call.reply(), found.find(call.arg(2)));
}

// VEMB key element [RAW]
void vemb_command(Call& call) {
  Reply& reply = call.reply();
  const bool raw = call.argc() > 3;
  if (call.argc() > 4 || (raw && !equals_nocase(call.arg(3), "raw")))
    return reply.error("ERR invalid option");
  const FoundVectorSet found = read_vector_set(call);
  if (found.wrong) return;
  const Element* const element = found.find(call.arg(2));
  if (element == nullptr) return reply.null();
  const VectorSet& set = found.set();
  if (!raw) {
    const std::vector<float> values = set.format().decode(set.graph().vector(element->id), element->range);
    reply.array(std::ssize(values));
    for (const float value : values) reply.real(value);
    return;
  }
  const Quantization quantization = set.format().shape().quantization;
  reply.array(quantization == Quantization::kQ8 ? 4 : 3);
  reply.status(quantization_name(quantization));
  reply.bulk(set.components(element->id));
  reply.real(set.length(element->id));
  if (quantization == Quantization::kQ8) reply.real(element->range);
}

// VLINKS key element [WITHSCORES]
void vlinks_command(Call& call) {
  Reply& reply = call.reply();
  const bool with_scores = call.argc() > 3;
  if (call.argc() > 4 || (with_scores && !equals_nocase(call.arg(3), "withscores")))
    return reply.error("ERR wrong number of arguments for 'vlinks' command");
  const FoundVectorSet found = read_vector_set(call);
  if (found.wrong) return;
  const Element* const element = found.find(call.arg(2));
  if (element == nullptr) return reply.null();
  const Graph& graph = found.set().graph();
  reply.array(graph.layers(element->id));
  for (unsigned layer = graph.layers(element->id); layer-- > 0;) {
    const std::span<const Id> links = graph.links(element->id, layer);
    with_scores ? reply.map(std::ssize(links)) : reply.array(std::ssize(links));
    for (const Id id : links) {
      reply.bulk(found.set().element(id).name());
      if (with_scores)
        reply.real(score_of(graph.space().distance(graph.vector(element->id), graph.vector(id))));
    }
  }
}

bool is_name_bound(Slice bound) {
  return bound == "-" || bound == "+" || (bound.size > 1 && (bound[0] == '[' || bound[0] == '('));
}

// The first element inside the range if `bound` is its start, and the first outside if it is its end.
VectorSet::Place place_of_bound(const VectorSet& set, Slice bound, bool start) {
  if (bound == "+") return {};
  const Slice name(bound.data + 1, bound.size - 1);
  VectorSet::Place place = set.at_or_after(name);
  if (place && bound[0] == (start ? '(' : '[') && place.key()->name() == name) place.next();
  return place;
}

// VRANGE key start end [count]
void vrange_command(Call& call) {
  Reply& reply = call.reply();
  if (call.argc() > 5) return reply.error("ERR wrong number of arguments for 'vrange' command");
  int64_t count = -1;
  if (call.argc() == 5 && !parse_i64(call.arg(4), &count)) return reply.error("ERR invalid COUNT value");
  const Slice start = call.arg(2), end = call.arg(3);
  if (!is_name_bound(start)) return reply.error("ERR invalid start range format");
  if (!is_name_bound(end)) return reply.error("ERR invalid end range format");
  if (start == "+" || end == "-")
    return reply.error("ERR '-' can only be used as first argument, '+' only as second");
  const FoundVectorSet found = read_vector_set(call);
  if (found.wrong) return;
  if (!found) return reply.array(0);
  const VectorSet& set = found.set();
  const VectorSet::Place first = place_of_bound(set, start, true), last = place_of_bound(set, end, false);
  if (!first || (last && compare(first.key()->name(), last.key()->name()) >= 0)) return reply.array(0);
  const size_t most = std::min(static_cast<size_t>(count), set.size());
  reply_from(call, *found.entry, most, set.size(), [first, last, most](Reply& out) {
    const Output::Mark mark = out.begin_aggregate();
    YieldPoints points;
    size_t sent = 0;
    for (VectorSet::Place place = first; place != last && sent < most; place.next(), sent++, points.pass())
      out.bulk(place.key()->name());
    out.end_array(mark, static_cast<int64_t>(sent));
  });
}

// Precondition: count <= set.size().
void reply_distinct_elements(Reply& reply, const VectorSet& set, size_t count, Rng& rng) {
  reply.array(static_cast<int64_t>(count));
  YieldPoints points;
  if (count < set.size() / 8) {
    for (std::unordered_set<Id> chosen; chosen.size() < count; points.pass()) {
      const Element& element = set.random(rng);
      if (chosen.insert(element.id).second) reply.bulk(element.name());
    }
    return;
  }
  VectorSet::Place place = set.at_or_after("");
  for (size_t left = set.size(); count > 0; left--, place.next(), points.pass()) {
    if (rng.below(left) >= count) continue;
    reply.bulk(place.key()->name());
    count--;
  }
}

// VRANDMEMBER key [count]
void vrandmember_command(Call& call) {
  Reply& reply = call.reply();
  if (call.argc() > 3) return reply.error("ERR wrong number of arguments for 'vrandmember' command");
  int64_t count = 0;
  if (call.argc() == 3 &&
      !parse_in_range(call, 2, -INT64_MAX, INT64_MAX, &count, "ERR COUNT value is not an integer"))
    return;
  const FoundVectorSet found = read_vector_set(call);
  if (found.wrong) return;
  if (!found) return call.argc() == 2 ? reply.null() : reply.array(0);
  const VectorSet& set = found.set();
  Rng& rng = call.core.rng;
  if (call.argc() == 2) return reply.bulk(set.random(rng).name());
  if (count < 0) {
    // With repetition. Stops early if the client's output limit is reached.
    reply.array(-count);
    for (; count < 0 && call.within_output_limit(); count++) reply.bulk(set.random(rng).name());
    return;
  }
  const size_t distinct = std::min(static_cast<size_t>(count), set.size());
  reply_from(call, *found.entry, distinct, set.size(),
             [&set, &rng, distinct](Reply& out) { reply_distinct_elements(out, set, distinct, rng); });
}

}  // namespace

void register_read_commands(HandlerMap& map) {
  map["vcard"] = vcard_command;
  map["vdim"] = vdim_command;
  map["vinfo"] = vinfo_command;
  map["vismember"] = vismember_command;
  map["vgetattr"] = vgetattr_command;
  map["vemb"] = vemb_command;
  map["vlinks"] = vlinks_command;
  map["vrange"] = vrange_command;
  map["vrandmember"] = vrandmember_command;
}

}  // namespace kvasir::vec
