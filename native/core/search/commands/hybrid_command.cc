// FT.HYBRID.
#include "search/aggregate/fusion.h"
#include "search/commands/coordinator.h"

namespace kvasir::search {

namespace {

class HybridParser {
 public:
  explicit HybridParser(LiveIndex& index) : index_(index), steps_(index.schema(), Query(), false) {
    shared_.query.dialect = 2;
    fusion_.text.weight = 0.3;
    fusion_.vector.weight = 0.7;
    fusion_.key_column = steps_.provide("__key");
    fusion_.score_columns = {steps_.provide("__score")};
  }

  Fusion parse(Arguments args) {
    parse_text_side(args);
    parse_vector_side(args);
    while (!args.done()) {
      args.refuse({"WITHCURSOR", "EXPLAINSCORE", "DIALECT"});
      if (args.accept("COMBINE")) {
        parse_combine(args);
      } else if (!args.accept("NOSORT") && !shared_.accept(args) && !steps_.accept_step(args)) {
        args.fail_unknown();
      }
    }
    fusion_.text.query = subquery(text_);
    fusion_.vector.query = subquery(filter_);
    fusion_.vector.query.nearest = vector_search();
    finish_steps();
    return std::move(fusion_);
  }

  [[nodiscard]] size_t timeout_ms() const { return shared_.timeout_ms; }

 private:
  static constexpr size_t kDefaultCount = 10;
  static constexpr double kLargest = std::numeric_limits<float>::max();

  // A list may be left out together with its count.
  static Arguments options(Arguments& args) {
    return args.sees_integer() ? args.list(kMaxListed) : Arguments({});
  }

  bool accept_score_name(Arguments& args, size_t* column) {
    if (!args.accept("YIELD_SCORE_AS")) return false;
    *column = steps_.provide(args.next().str());
    steps_.show(*column);
    return true;
  }

  void parse_text_side(Arguments& args) {
    if (!args.accept("SEARCH")) fail("SEARCH argument is required");
    text_ = args.next();
    do {
      if (args.accept("SCORER")) shared_.query.scorer = Scorer::parse(args.next());
    } while (accept_score_name(args, &fusion_.text.score_column));
  }

  void parse_vector_side(Arguments& args) {
    if (!args.accept("VSIM")) args.done() ? fail("VSIM argument is required") : args.fail_unknown();
    field_ = args.next();
    vector_ = args.next();
    const bool is_range = args.accept("RANGE");
    if (is_range || args.accept("KNN")) parse_method(args.list(kMaxListed), is_range);
    const bool is_named = accept_score_name(args, &fusion_.vector.score_column);
    if (args.accept("FILTER")) parse_filter(args);
    if (!is_named) accept_score_name(args, &fusion_.vector.score_column);
  }

  void parse_method(Arguments args, bool is_range) {
    count_ = 0;
    while (!args.done()) {
      if (!is_range && args.accept("K")) {
        count_ = args.integer(1, kMaxResults);
      } else if (is_range && args.accept("RADIUS")) {
        fusion_.radius = static_cast<float>(args.number(0, kLargest));
        count_ = kMaxResults;
      } else if (!accept_score_name(args, &fusion_.vector.score_column)) {
        const std::string name = lowercase(excerpt(args.next()));
        if (name == "yield_distance_as") fail_unsupported("YIELD_DISTANCE_AS");
        attributes_.emplace_back(name, args.next().str());
      }
    }
    if (count_ == 0) fail(is_range ? "Missing required argument RADIUS" : "Missing required argument K");
  }

  void parse_filter(Arguments& outer) {
    Arguments listed = options(outer);
    Arguments& args = listed.done() ? outer : listed;
    filter_ = args.next();
    if (args.accept("POLICY"))
      attributes_.emplace_back("hybrid_policy", args.accept("ADHOC") ? "ADHOC_BF" : args.next().str());
    if (args.accept("BATCH_SIZE")) attributes_.emplace_back("batch_size", args.next().str());
    if (!listed.done()) listed.fail_unknown();
  }

  void parse_combine(Arguments& outer) {
    const bool is_linear = outer.accept("LINEAR");
    if (!is_linear && !outer.accept("RRF")) outer.fail_option("Expected RRF or LINEAR");
    fusion_.method = is_linear ? Fusion::Method::kLinear : Fusion::Method::kReciprocalRank;
    size_t column = 0;
    for (Arguments args = options(outer); !args.done();) {
      if (args.accept("WINDOW")) {
        fusion_.window = args.integer(1, kMaxResults);
      } else if (!is_linear && args.accept("CONSTANT")) {
        fusion_.constant = args.number(0, kLargest);
      } else if (is_linear && args.accept("ALPHA")) {
        fusion_.text.weight = args.number(-kLargest, kLargest);
      } else if (is_linear && args.accept("BETA")) {
        fusion_.vector.weight = args.number(-kLargest, kLargest);
      } else if (!accept_score_name(args, &column)) {
        args.fail_unknown();
      }
    }
    if (column != 0 || accept_score_name(outer, &column)) fusion_.score_columns.push_back(column);
  }

  Query subquery(Slice text) {
    Query query = shared_.parse(text, index_);
    if (query.nearest || !query.vector_ranges.empty())
      fail("Vector expressions are not allowed in the SEARCH or FILTER of FT.HYBRID");
    return query;
  }

  VectorSearch vector_search() {
    const Schema& schema = index_.schema();
    const size_t field = field_.view().starts_with('@') ? schema.find(field_.view().substr(1)) : kNoField;
    if (field == kNoField || schema.fields[field].type != FieldType::kVector)
      fail("Expected @ and a VECTOR field, but got `" + excerpt(field_) + "`");
    const VectorOptions& definition = schema.fields[field].vector;
    fusion_.metric = definition.metric;
    // The bytes of a vector may start with a dollar sign too.
    if (vector_.view().starts_with('$')) {
      const std::string_view name = vector_.view().substr(1);
      if (shared_.query.parameters.contains(name)) {
        vector_ = shared_.query.parameters.at(name);
      } else if (vector_.size != definition.space().component_bytes()) {
        fail("No such parameter `" + excerpt(name) + "`");
      }
    }
    VectorSearch search = make_vector_search(schema, field, vector_);
    search.count = std::min(count_, fusion_.window);
    for (const auto& [name, value] : attributes_) set_vector_attribute(name, value, &search);
    return search;
  }

  void finish_steps() {
    if (!steps_.has_load()) {
      steps_.show(fusion_.key_column);
      steps_.show(fusion_.score_columns.back());
    }
    fusion_.aggregation = steps_.finish(true);
    std::vector<Step>& steps = fusion_.aggregation.steps;
    const auto limits = [](const Step& step) {
      const auto* const sort = std::get_if<SortStep>(&step);
      return sort != nullptr ? sort->most != SIZE_MAX : std::holds_alternative<LimitStep>(step);
    };
    if (std::ranges::none_of(steps, limits)) steps.emplace_back(LimitStep{0, kDefaultCount});
  }

  LiveIndex& index_;
  SharedOptions shared_;
  AggregationParser steps_;
  Fusion fusion_;
  // These are parsed last, because they may use PARAMS.
  Slice text_, filter_ = "*", field_, vector_;
  size_t count_ = kDefaultCount;
  std::vector<std::pair<std::string, std::string>> attributes_;
};

class HybridCommand final : public QueryCommand {
 public:
  HybridCommand(const Call& call, LiveIndex& index) : began_us_(began_us_of(call)) {
    HybridParser parser(index);
    fusion_ = parser.parse(Arguments(call.argv.subspan(2)));
    timeout_ms = parser.timeout_ms();
  }

  void answer(const KeyView& view, Work& work, Reply& reply) const override {
    PartWriter part(work);
    write_part(view, nullptr, work, part);
    const Slice parts[] = {part.bytes()};
    merge(parts, work, reply);
  }

  void write_part(const KeyView& view, const Scope* scope, Work& work, PartWriter& out) const override {
    write_fusion_part(fusion_, view, scope, work, out);
  }

  void merge(Parts parts, Work& work, Reply& reply) const override {
    const std::shared_ptr<const Table> table = fuse(fusion_, parts, work);
    reply.map(4);
    reply.status("total_results");
    reply.integer(static_cast<int64_t>(table->total));
    reply.status("results");
    reply.array(std::ssize(table->rows));
    for (const std::span<const Value> row : table->rows) write_pairs(reply, row);
    reply.status("warnings");
    reply.array(0);
    reply.status("execution_time");
    reply.real(static_cast<double>(mono_us() - began_us_) / 1000);
  }

 private:
  const uint64_t began_us_;
  Fusion fusion_;
};

}  // namespace

std::shared_ptr<const QueryCommand> parse_hybrid(const Call& call, LiveIndex& index) {
  return std::make_shared<HybridCommand>(call, index);
}

void register_hybrid_command(HandlerMap& map) { map["ft.hybrid"] = guarded<query_command<parse_hybrid>>; }

}  // namespace kvasir::search
