// FT.SEARCH and FT.EXPLAIN.
#include "search/commands/coordinator.h"
#include "search/query/best.h"
#include "search/query/highlight.h"
#include "search/query/hits.h"

namespace kvasir::search {

namespace {

// Something of a hit that can be returned or sorted by.
struct Property {
  std::string name;
  size_t distance = kNoField;  // a position in Query::reported()
  size_t field = kNoField;
  std::optional<Location> location;
};

struct SearchRequest {
  Query query;
  size_t timeout_ms = 0;
  size_t offset = 0, count = 10;
  bool with_content = true, with_scores = false, with_sort_keys = false, with_payloads = false;
  bool with_whole_key = true;
  std::vector<Property> returned;
  std::optional<Property> sort_by;
  bool descending = false;
  Highlighter highlighter;

  // The number of results up to the end of the page.
  [[nodiscard]] size_t wanted() const { return count == 0 ? 0 : offset + count; }
};

class SearchParser {
 public:
  explicit SearchParser(LiveIndex& index) : index_(index), schema_(index.schema()) {}

  SearchRequest parse(Slice query, Arguments args) {
    while (!args.done()) {
      if (!shared_.accept(args) && !accept_output_option(args) && !accept_restriction(args))
        args.fail_unknown();
    }
    request_.timeout_ms = shared_.timeout_ms;
    request_.query = shared_.parse(query, index_);
    for (Clause& clause : restrictions_) request_.query.require(std::move(clause));
    if (sort_name_) {
      request_.sort_by = property(*sort_name_, *sort_name_);
      if (request_.sort_by->distance == kNoField && request_.sort_by->field == kNoField)
        fail("Property `" + excerpt(*sort_name_) + "` not loaded nor in schema");
    }
    const bool returns_json =
        schema_.is_json() && (request_.with_whole_key || request_.query.returns_all_matches);
    if (request_.highlighter.is_used() && request_.with_content && returns_json)
      fail("On a JSON index, HIGHLIGHT and SUMMARIZE need RETURN and dialect 1 or 2");
    if (request_.with_whole_key) add_implied_properties();
    for (const auto& [source, name] : returned_) request_.returned.push_back(property(source, name));
    return std::move(request_);
  }

 private:
  bool accept_output_option(Arguments& args) {
    args.refuse({"EXPLAINSCORE"});
    if (args.accept("NOCONTENT")) {
      request_.with_content = false;
    } else if (args.accept("WITHSCORES")) {
      request_.with_scores = true;
    } else if (args.accept("WITHSORTKEYS")) {
      request_.with_sort_keys = true;
    } else if (args.accept("WITHPAYLOADS")) {
      request_.with_payloads = true;
    } else if (args.accept("LIMIT")) {
      request_.offset = args.integer(0, INT64_MAX);
      request_.count = args.integer(0, INT64_MAX);
    } else if (args.accept("COUNT")) {
      request_.count = 0;
    } else if (args.accept("SORTBY")) {
      if (sort_name_) fail("Multiple SORTBY steps are not allowed");
      const std::string_view name = args.next().view();
      sort_name_ = name.substr(name.starts_with('@') ? 1 : 0);
      request_.descending = !args.accept("ASC") && args.accept("DESC");
    } else if (args.accept("RETURN")) {
      request_.with_whole_key = false;
      returned_.clear();
      for (Arguments list = args.list(kMaxColumns); !list.done();) {
        const Slice source = list.next();
        returned_.emplace_back(source, list.accept("AS") ? list.next() : source);
      }
      if (returned_.empty()) request_.with_content = false;
    } else {
      return request_.highlighter.accept(args, schema_);
    }
    return true;
  }

  bool accept_restriction(Arguments& args) {
    if (args.accept("FILTER")) {
      Clause& clause = restrict_field(Clause::Kind::kRange, args.next(), FieldType::kNumeric);
      const Slice low = args.next();
      clause.range = parse_range(low, args.next());
    } else if (args.accept("GEOFILTER")) {
      Clause& clause = restrict_field(Clause::Kind::kCircle, args.next(), FieldType::kGeo);
      const Slice words[] = {args.next(), args.next(), args.next(), args.next()};
      clause.circle = parse_circle(words[0], words[1], words[2], words[3]);
    } else if (args.accept("INKEYS")) {
      Clause& clause = restrictions_.emplace_back(Clause::Kind::kKeys);
      for (Arguments list = args.list(kMaxListed); !list.done();)
        clause.patterns.push_back({.text = list.next().str()});
    } else if (args.accept("INFIELDS")) {
      for (Arguments list = args.list(kMaxFields); !list.done();) {
        std::optional<std::vector<size_t>>& fields = shared_.query.in_fields;
        (fields ? *fields : fields.emplace()).push_back(indexed_field(list.next(), FieldType::kText));
      }
    } else {
      return false;
    }
    if (restrictions_.size() > kMaxFields) fail("Too many filters");
    return true;
  }
  [[nodiscard]] size_t indexed_field(Slice name, FieldType type) const {
    const size_t field = schema_.find(name);
    if (field == kNoField || schema_.fields[field].type != type || !schema_.fields[field].indexed)
      fail("`" + excerpt(name) + "` is not an indexed " + name_of(type) + " field");
    return field;
  }
  Clause& restrict_field(Clause::Kind kind, Slice name, FieldType type) {
    Clause& clause = restrictions_.emplace_back(kind);
    clause.fields = {indexed_field(name, type)};
    return clause;
  }

  [[nodiscard]] Property property(Slice source, Slice name) const {
    Property p{.name = name.str(), .field = schema_.find(source), .location = std::nullopt};
    const std::vector<const VectorSearch*> reported = request_.query.reported();
    for (size_t i = 0; i < reported.size(); i++) {
      if (Slice(reported[i]->distance_name) == source) p.distance = i;
    }
    if (p.field != kNoField) {
      p.location = schema_.fields[p.field].location;
    } else if (p.distance == kNoField && (!schema_.is_json() || source.view().starts_with('$'))) {
      p.location = schema_.locate(source);
    }
    return p;
  }
  // The whole key comes with the distances, and with the sort field unless it has that already.
  void add_implied_properties() {
    for (const VectorSearch* search : request_.query.reported())
      request_.returned.push_back(property(search->distance_name, search->distance_name));
    const std::optional<Property>& sort = request_.sort_by;
    if (sort && sort->location && (schema_.is_json() || sort->location->text() != sort->name))
      request_.returned.push_back(*sort);
  }

  LiveIndex& index_;
  const Schema& schema_;
  SharedOptions shared_;
  SearchRequest request_;
  std::vector<Clause> restrictions_;
  std::vector<std::pair<Slice, Slice>> returned_;  // a source and a name
  std::optional<Slice> sort_name_;
};

struct SearchResult {
  Slice key;
  double score;
  Value sort_key;
  std::span<const Value> content;
};

void write_results(Reply& reply, const SearchRequest& request, std::span<const SearchResult> results,
                   size_t total) {
  const bool labelled = reply.resp == 3;
  const int64_t parts =
      1 + request.with_scores + request.with_payloads + request.with_sort_keys + request.with_content;
  const auto label = [&](const char* name) {
    if (labelled) reply.status(name);
    return true;
  };
  if (labelled) {
    begin_resp3_results(reply, results.size());
  } else {
    reply.array(1 + std::ssize(results) * parts);
    reply.integer(static_cast<int64_t>(total));
  }
  YieldPoints points;
  for (const SearchResult& result : results) {
    points.pass();
    if (labelled) reply.map(parts + 1);
    if (label("id")) reply.bulk(result.key);
    if (request.with_scores && label("score")) reply.real(result.score);
    if (request.with_payloads && label("payload")) reply.null();
    if (request.with_sort_keys && label("sortkey")) result.sort_key.write(reply);
    if (request.with_content && label("extra_attributes")) write_pairs(reply, result.content);
    if (labelled && label("values")) reply.array(0);
  }
  if (labelled) end_resp3_results(reply, total);
}

class Search {
 public:
  Search(const SearchRequest& request, const KeyView& view, Work& work, size_t wanted, const Scope* scope)
      : request_(request),
        reported_(request.query.reported()),
        view_(view),
        work_(work),
        wanted_(wanted),
        hits_(request.query, view, work, request.sort_by && wanted_ > 0 ? Hits::kAll : wanted_, scope) {}

  void run(Reply& reply) {
    Vector<Ranked> page = rank();
    page.erase(page.begin(),
               page.begin() + static_cast<std::ptrdiff_t>(std::min(request_.offset, page.size())));
    Vector<SearchResult> results;
    results.reserve(page.size());
    for (const Ranked& ranked : page) results.push_back(result_of(ranked));
    write_results(reply, request_, results, hits_.total());
  }

  // The total, and then each result after the values that rank it.
  void write_part(PartWriter& out) {
    out.number(hits_.total());
    for (const Ranked& ranked : rank()) {
      const SearchResult result = result_of(ranked);
      const std::optional<VectorSearch>& nearest = request_.query.nearest;
      out.value(nearest ? Value::stored(hits_.distance(*nearest, hits_.ids()[ranked.position]).value_or(0))
                        : Value());
      out.value(ranked.key);
      out.string(result.key);
      out.real(result.score);
      out.value(result.sort_key);
      out.value(Value::list(result.content));
    }
  }

 private:
  struct Ranked {
    Value key;
    uint32_t position;  // in Hits::ids()
    double score = 0;   // with WITHSCORES, once the hit is known to be wanted

    Ranked copy_to(Arena& arena) const { return {key.copy_to(arena), position, score}; }
  };

  // The first wanted_ hits. Releases the index before it reads any key.
  Vector<Ranked> rank() {
    if (request_.highlighter.is_used()) sought_ = hits_.words();
    if (request_.sort_by && wanted_ > 0) {
      if (request_.with_scores) hits_.keep_scores();
      view_.release_index(hits_.ids(), work_);
    }
    Vector<Ranked> first = first_hits();
    Ids ids;
    for (Ranked& ranked : first) {
      work_.spend();
      if (request_.with_scores) ranked.score = hits_.score(ranked.position);
      ids.push_back(hits_.ids()[ranked.position]);
    }
    view_.release_index(ids, work_);
    return first;
  }

  Vector<Ranked> first_hits() {
    const Ids& ids = hits_.ids();
    const bool by_score = !request_.sort_by && hits_.has_scores() && !request_.query.nearest;
    if (wanted_ == 0 || (!request_.sort_by && !by_score)) {
      work_.spend(std::min(wanted_, ids.size()));
      Vector<Ranked> first;
      for (uint32_t i = 0; i < std::min(wanted_, ids.size()); i++) first.push_back({Value(), i});
      return first;
    }
    const bool descending = by_score || request_.descending;
    Best best = make_best(wanted_, [&](const Ranked& a, const Ranked& b) {
      work_.spend(2);
      const int order = compare_for_sort(a.key, b.key, descending);
      return order != 0 ? order < 0 : a.position < b.position;
    });
    Arena scratch;
    for (uint32_t i = 0; i < ids.size(); i++) {
      scratch.clear();
      const Value key =
          request_.sort_by ? sort_key(*request_.sort_by, ids[i], scratch) : Value::stored(hits_.score(i));
      best.offer({key, i});
      Work::require_room(best.bytes());
    }
    Vector<Ranked> first = best.take_sorted();
    for (Ranked& ranked : first) {
      work_.spend();
      ranked = ranked.copy_to(arena_);
    }
    return first;
  }
  template <class Less>
  static Best<Ranked, Less> make_best(size_t most, Less less) {
    return {most, less};
  }

  [[nodiscard]] Value distance(const Property& property, Id id) const {
    const std::optional<float> distance = hits_.distance(*reported_[property.distance], id);
    return distance ? Value::computed(*distance) : Value();
  }
  Value sort_key(const Property& property, Id id, Arena& arena) const {
    if (property.distance != kNoField) return distance(property, id);
    return view_.read_sort_key(id, property.field, arena, work_);
  }
  Value value_of(const Property& property, Id id) {
    if (property.distance != kNoField) return distance(property, id);
    if (request_.query.returns_all_matches && property.location)
      return view_.read_matches(id, *property.location, arena_, work_);
    if (property.field != kNoField && view_.schema().fields[property.field].sortable)
      return view_.read_field(id, property.field, arena_, work_);
    return property.location ? view_.read(id, *property.location, arena_, work_) : Value();
  }

  SearchResult result_of(const Ranked& ranked) {
    work_.spend(2 * Work::kLookupSteps);
    const Id id = hits_.ids()[ranked.position];
    SearchResult result{view_.key(id, arena_), ranked.score, Value(), {}};
    if (request_.with_sort_keys && request_.sort_by && ranked.key.exists()) {
      // Redis marks a number as a string if it returns the whole hash and the field is not SORTABLE.
      const Schema& schema = view_.schema();
      const size_t field = request_.sort_by->field;
      const bool typed = field == kNoField || schema.is_json() || schema.fields[field].sortable ||
                         !request_.with_whole_key || !request_.with_content;
      const std::string marked =
          (typed && ranked.key.is_number() ? "#" : "$") + ranked.key.to_text(arena_).str();
      result.sort_key = Value::text(arena_.copy(marked));
    }
    if (!request_.with_content) return result;
    std::span<const Value> whole;
    if (request_.with_whole_key)
      whole = view_.read_all(id, request_.query.returns_all_matches, arena_, work_).items();
    auto* const pairs = arena_.make<Value>(2 * request_.returned.size() + whole.size());
    Value* end = pairs;
    for (const Property& property : request_.returned) {
      work_.spend(2 + property.name.size() / Work::kBytesPerStep);
      const Value value = value_of(property, id);
      if (value.kind() == Value::Kind::kMissing) continue;
      *end++ = Value::text(arena_.copy(property.name));
      *end++ = request_.highlighter.apply(property.field, value, sought_, arena_, work_);
    }
    Work::require_room(arena_.bytes());
    result.content = {pairs, std::ranges::copy(whole, end).out};
    if (request_.highlighter.is_used()) highlight_hash({end, whole.size()});
    return result;
  }

  void highlight_hash(std::span<Value> pairs) {
    const std::vector<Field>& fields = view_.schema().fields;
    for (size_t i = 0; i < pairs.size(); i += 2) {
      work_.spend(fields.size());
      const auto field = std::ranges::find_if(fields, [&](const Field& f) {
        return f.type == FieldType::kText && Slice(f.location.text()) == pairs[i].bytes();
      });
      if (field != fields.end())
        pairs[i + 1] = request_.highlighter.apply(static_cast<size_t>(field - fields.begin()), pairs[i + 1],
                                                  sought_, arena_, work_);
    }
  }

  const SearchRequest& request_;
  const std::vector<const VectorSearch*> reported_;
  const KeyView& view_;
  Work& work_;
  const size_t wanted_;
  Hits hits_;
  WordSet sought_;
  Arena arena_;
};

class SearchCommand final : public QueryCommand {
 public:
  explicit SearchCommand(SearchRequest request) : request_(std::move(request)) {
    timeout_ms = request_.timeout_ms;
  }

  void answer(const KeyView& view, Work& work, Reply& reply) const override {
    Search(request_, view, work, request_.wanted(), nullptr).run(reply);
  }

  void write_part(const KeyView& view, const Scope* scope, Work& work, PartWriter& out) const override {
    // SORTBY applies to the nearest of all shards, which may be any of this shard's.
    const bool needs_all = request_.query.nearest && request_.sort_by && request_.wanted() > 0;
    Search(request_, view, work, needs_all ? Hits::kAll : request_.wanted(), scope).write_part(out);
  }

  void merge(Parts parts, Work& work, Reply& reply) const override {
    Arena arena;
    Vector<Candidate> all;
    size_t total = 0;
    for (const Slice part : parts) {
      PartReader in(part, work);
      total += in.number(kIdLimit);
      while (!in.done()) {
        const Candidate& read = all.emplace_back(Candidate{
            in.value(arena), in.value(arena), {in.string(), in.real(), in.value(arena), in.list(arena)}});
        PartReader::require(read.result.content.size() % 2 == 0);
        Work::require_room(all.size() * sizeof(Candidate));
      }
    }
    const std::optional<VectorSearch>& nearest = request_.query.nearest;
    if (nearest) {
      sort(all, &Candidate::distance, false, work);
      total = std::min(total, nearest->count);
      all.resize(std::min(all.size(), total));
    }
    sort(all, &Candidate::rank, !request_.sort_by || request_.descending, work);
    Vector<SearchResult> page;
    for (size_t i = request_.offset; i < std::min(all.size(), request_.wanted()); i++) {
      work.spend(4 + all[i].result.content.size());
      page.push_back(all[i].result);
    }
    write_results(reply, request_, page, total);
  }

 private:
  struct Candidate {
    Value distance, rank;
    SearchResult result;
    size_t position = 0;
  };

  // Stable.
  static void sort(Vector<Candidate>& all, Value Candidate::* key, bool descending, Work& work) {
    for (size_t i = 0; i < all.size(); i++) all[i].position = i;
    sort_in_steps(all, work, [&](const Candidate& a, const Candidate& b) {
      const int order = compare_for_sort(a.*key, b.*key, descending);
      return order != 0 ? order < 0 : a.position < b.position;
    });
  }

  const SearchRequest request_;
};

SearchRequest parse_search_request(const Call& call, LiveIndex& index) {
  return SearchParser(index).parse(call.arg(2), Arguments(call.argv.subspan(3)));
}

std::string explanation(const Call& call) {
  LiveIndex& index = open_index(call);
  return explain(parse_search_request(call, index).query, index.schema());
}

void explain_command(Call& call) {
  if (has_cluster_definitions(call)) call.reply().bulk(explanation(call));
}

void explain_lines_command(Call& call) {
  if (!has_cluster_definitions(call)) return;
  const std::string text = explanation(call);
  call.reply().array(std::ranges::count(text, '\n') + 1);
  for (size_t at = 0; at <= text.size();) {
    const size_t end = std::min(text.find('\n', at), text.size());
    call.reply().bulk({text.data() + at, end - at});
    at = end + 1;
  }
}

}  // namespace

std::shared_ptr<const QueryCommand> parse_search(const Call& call, LiveIndex& index) {
  return std::make_shared<SearchCommand>(parse_search_request(call, index));
}

void register_query_commands(HandlerMap& map) {
  map["ft.explain"] = guarded<explain_command>;
  map["ft.explaincli"] = guarded<explain_lines_command>;
  map["ft.search"] = guarded<query_command<parse_search>>;
  map["ft.tagvals"] = guarded<query_command<parse_tag_values>>;
}

}  // namespace kvasir::search
