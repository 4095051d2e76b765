// FT.INFO. Some clients read the reply by position, so it has all of Redis's fields, in Redis's order. Those
// that describe Redis's own structures, such as its garbage collector, are 0.
#include <algorithm>
#include <cmath>

#include "search/commands/coordinator.h"
#include "search/query/hits.h"

namespace kvasir::search {

namespace {

// What FT.INFO reports of an index's contents, on one server or summed over shards.
struct IndexStatistics {
  struct OfField {
    IndexingErrors errors;
    size_t graph_bytes = 0;
  };

  explicit IndexStatistics(const Schema& schema) : fields(schema.fields.size()) {}
  explicit IndexStatistics(const LiveIndex& live) : progress(live.progress()), bytes(live.index().bytes()) {
    const Index& index = live.index();
    documents = index.documents().size();
    highest_id = index.documents().highest();
    terms = index.words().size();
    postings = index.postings();
    uses = live.uses;
    indexing = live.is_indexing() ? 1 : 0;
    errors = index.errors();
    for (size_t i = 0; i < live.schema().fields.size(); i++)
      fields.push_back({index.field(i).errors, index.field(i).graph ? index.field(i).graph->bytes() : 0});
  }

  void write_part(PartWriter& out) {
    out.real(progress);
    for (const size_t* n : sums()) out.number(*n);
    for (const IndexingErrors* e : all_errors()) {
      out.number(e->count);
      out.string(e->last);
      out.string(e->last_key);
    }
  }
  void merge(PartReader in) {
    progress = std::fmin(progress, in.real());
    for (size_t* n : sums()) *n += in.number();
    for (IndexingErrors* e : all_errors()) {
      const uint64_t count = in.number();
      const Slice last = in.string(), last_key = in.string();
      if (count > 0) *e = {e->count + count, last.str(), last_key.str()};
    }
    PartReader::require(in.done());
  }

  size_t documents = 0, highest_id = 0, terms = 0, postings = 0, uses = 0;
  size_t indexing = 0;  // the number of shards that are
  double progress = 1;
  IndexBytes bytes;
  IndexingErrors errors;
  std::vector<OfField> fields;

 private:
  std::vector<size_t*> sums() {
    std::vector<size_t*> all{&documents,      &highest_id, &terms,           &postings,
                             &uses,           &indexing,   &bytes.documents, &bytes.keys,
                             &bytes.postings, &bytes.tags, &bytes.words,     &bytes.vectors};
    for (OfField& field : fields) all.push_back(&field.graph_bytes);
    return all;
  }
  std::vector<IndexingErrors*> all_errors() {
    std::vector<IndexingErrors*> all{&errors};
    for (OfField& field : fields) all.push_back(&field.errors);
    return all;
  }
};

class InfoWriter {
 public:
  InfoWriter(Reply& reply, const LiveIndex& live, const IndexStatistics& statistics, const Cursors& cursors)
      : reply_(reply), live_(live), stats_(statistics), schema_(live.schema()), cursors_(cursors) {}

  // `mode` is nullptr, or the scope for the fields of valkey-search, which then follow the others.
  void write(const char* mode) {
    const bool lists_stop_words = !schema_.stop_words.is_default();
    reply_.map((lists_stop_words ? 35 : 34) + (mode != nullptr ? 4 : 0));
    text("index_name", live_.name);
    names("index_options", schema_.options);
    write_definition();
    reply_.status("attributes");
    reply_.array(std::ssize(schema_.fields));
    for (const Field& field : schema_.fields) write_attribute(field);
    write_sizes();
    count("hash_indexing_failures", stats_.errors.count);
    real("total_indexing_time", 0);
    count("indexing", stats_.indexing > 0 ? 1 : 0);
    real("percent_indexed", stats_.progress);
    count("number_of_uses", stats_.uses);
    count("cleaning", 0);
    section("gc_stats", 7);
    for (const char* name : {"bytes_collected", "total_ms_run", "total_cycles", "average_cycle_time_ms",
                             "last_run_time_ms", "gc_numeric_trees_missed", "gc_blocks_denied"}) {
      real(name, 0);
    }
    section("cursor_stats", 4);
    count("global_idle", cursors_.size());
    count("global_total", cursors_.size());
    count("index_capacity", kMaxCursors);
    count("index_total", static_cast<size_t>(std::ranges::count_if(
                             cursors_, [&](const auto& c) { return c.second.index == &live_; })));
    if (lists_stop_words) names("stopwords_list", schema_.stop_words.list());
    section("dialect_stats", 4);
    count("dialect_1", live_.used_dialect[0] ? 1 : 0);
    count("dialect_2", live_.used_dialect[1] ? 1 : 0);
    count("dialect_3", live_.used_dialect[2] ? 1 : 0);
    count("dialect_4", live_.used_dialect[3] ? 1 : 0);
    write_errors(stats_.errors, 1);
    text("background indexing status", "OK");
    reply_.status("field statistics");
    reply_.array(std::ssize(schema_.fields));
    for (size_t i = 0; i < schema_.fields.size(); i++) write_statistics(schema_.fields[i], stats_.fields[i]);
    if (mode == nullptr) return;
    text("mode", mode);
    text("state", stats_.indexing > 0 ? "backfill_in_progress" : "ready");
    text("backfill_in_progress", stats_.indexing > 0 ? "1" : "0");
    text("backfill_complete_percent", std::to_string(stats_.progress));
  }

 private:
  void section(const char* name, int64_t pairs) {
    reply_.status(name);
    reply_.map(pairs);
  }
  void text(const char* name, Slice value) {
    reply_.status(name);
    write_name(reply_, value);
  }
  void count(const char* name, uint64_t value) {
    reply_.status(name);
    reply_.integer(static_cast<int64_t>(value));
  }
  void real(const char* name, double value) {
    reply_.status(name);
    reply_.real(value);
  }
  void ratio(const char* name, size_t a, size_t b) {
    real(name, b == 0 ? 0 : static_cast<double>(a) / static_cast<double>(b));
  }
  void megabytes(const char* name, size_t bytes) { ratio(name, bytes, 1 << 20); }
  template <class List>
  void names(const char* name, const List& list) {
    reply_.status(name);
    reply_.array(std::ssize(list));
    for (const auto& item : list) write_name(reply_, item);
  }

  void write_definition() {
    section("index_definition", 4 + std::ssize(schema_.score_field));
    text("key_type", schema_.is_json() ? "JSON" : "HASH");
    names("prefixes", schema_.prefixes);
    real("default_score", schema_.default_score);
    for (const Location& location : schema_.score_field) text("score_field", location.text());
    text("indexes_all", "false");
  }

  void write_attribute(const Field& field) {
    const std::pair<const char*, bool> all_flags[] = {{"CASESENSITIVE", field.case_sensitive},
                                                      {"SORTABLE", field.sortable},
                                                      {"UNF", field.unnormalized},
                                                      {"NOSTEM", !field.stemmed},
                                                      {"NOINDEX", !field.indexed},
                                                      {"WITHSUFFIXTRIE", field.suffix_trie},
                                                      {"INDEXEMPTY", field.index_empty},
                                                      {"INDEXMISSING", field.index_missing}};
    std::vector<const char*> flags;
    for (const auto& [name, set] : all_flags) {
      if (set) flags.push_back(name);
    }
    const bool is_text = field.type == FieldType::kText, is_tag = field.type == FieldType::kTag;
    const bool is_vector = field.type == FieldType::kVector;
    const int64_t pairs = 3 + (is_text || is_tag ? 1 : 0) + (is_vector ? 4 : 0) + (field.vector.hnsw ? 2 : 0);
    reply_.resp == 2 ? reply_.array(2 * pairs + std::ssize(flags)) : reply_.map(pairs + 1);
    text("identifier", field.location.text());
    text("attribute", field.name);
    text("type", name_of(field.type));
    if (is_text) real("WEIGHT", field.weight);
    if (is_tag) text("SEPARATOR", field.separator);
    if (is_vector) {
      text("algorithm", field.vector.hnsw ? "HNSW" : "FLAT");
      text("data_type", name_of(field.vector.component));
      count("dim", field.vector.dimensions);
      text("distance_metric", name_of(field.vector.metric));
    }
    if (field.vector.hnsw) {
      count("M", field.vector.degree);
      count("ef_construction", field.vector.ef_construction);
    }
    if (reply_.resp == 3) return names("flags", flags);
    for (const char* flag : flags) reply_.status(flag);
  }

  void write_sizes() {
    const IndexBytes& bytes = stats_.bytes;
    const size_t documents = stats_.documents, postings = stats_.postings;
    count("num_docs", documents);
    count("max_doc_id", stats_.highest_id);
    count("num_terms", stats_.terms);
    count("num_records", postings);
    megabytes("inverted_sz_mb", bytes.postings);
    megabytes("vector_index_sz_mb", bytes.vectors);
    count("total_inverted_index_blocks", 0);
    megabytes("offset_vectors_sz_mb", 0);
    megabytes("doc_table_size_mb", bytes.documents);
    megabytes("sortable_values_size_mb", 0);
    megabytes("key_table_size_mb", bytes.keys);
    megabytes("tag_overhead_sz_mb", bytes.tags);
    megabytes("text_overhead_sz_mb", bytes.words);
    megabytes("total_index_memory_sz_mb", bytes.total());
    megabytes("geoshapes_sz_mb", 0);
    ratio("records_per_doc_avg", postings, documents);
    ratio("bytes_per_record_avg", bytes.postings, postings);
    real("offsets_per_term_avg", 0);
    real("offset_bits_per_record_avg", 0);
  }

  void write_errors(const IndexingErrors& errors, int64_t further_pairs) {
    section("Index Errors", 3 + further_pairs);
    count("indexing failures", errors.count);
    text("last indexing error", errors.count > 0 ? errors.last : "N/A");
    reply_.status("last indexing error key");
    reply_.bulk(errors.count > 0 ? errors.last_key : "N/A");
  }

  void write_statistics(const Field& field, const IndexStatistics::OfField& statistics) {
    const bool is_vector = field.type == FieldType::kVector;
    reply_.map(is_vector ? 5 : 3);
    text("identifier", field.location.text());
    text("attribute", field.name);
    write_errors(statistics.errors, 0);
    if (!is_vector) return;
    count("memory", statistics.graph_bytes);
    count("marked_deleted", 0);
  }

  Reply& reply_;
  const LiveIndex& live_;
  const IndexStatistics& stats_;
  const Schema& schema_;
  const Cursors& cursors_;
};

class InfoCommand final : public QueryCommand {
 public:
  InfoCommand(const LiveIndex& live, const Cursors& cursors, bool for_valkey)
      : live_(live), cursors_(cursors), for_valkey_(for_valkey) {
    // It reports the progress of a scan, so it does not wait for one.
    is_search = false;
  }

  void answer(const KeyView& view, Work& /*work*/, Reply& reply) const override {
    IndexStatistics statistics(live_);
    if (view.overlay() != nullptr) statistics.documents = view.overlay()->documents();
    InfoWriter(reply, live_, statistics, cursors_).write(mode());
  }

  void write_part(const KeyView& view, const Scope* scope, Work& work, PartWriter& out) const override {
    Query all;
    all.filter = Clause(Clause::Kind::kAll);
    IndexStatistics statistics(live_);
    statistics.documents = Hits(all, view, work, 0, scope).total();
    statistics.write_part(out);
  }

  void merge(Parts parts, Work& work, Reply& reply) const override {
    IndexStatistics sum(live_.schema());
    for (const Slice part : parts) sum.merge({part, work});
    InfoWriter(reply, live_, sum, cursors_).write(mode());
  }

 private:
  [[nodiscard]] const char* mode() const { return !for_valkey_ ? nullptr : is_local ? "LOCAL" : "PRIMARY"; }

  const LiveIndex& live_;
  const Cursors& cursors_;
  const bool for_valkey_;
};

}  // namespace

std::shared_ptr<const QueryCommand> parse_info(const Call& call, LiveIndex& index) {
  auto command = std::make_shared<InfoCommand>(index, call.core.search->cursors, is_valkey_library(call));
  for (Arguments args(call.argv.subspan(2)); !args.done();) {
    if (args.accept("LOCAL")) {
      command->is_local = true;
    } else if (args.accept("PRIMARY")) {
      command->is_local = false;
    } else if (args.accept("CLUSTER")) {
      fail("The CLUSTER option is not valid here, because replicas are not asked. Use PRIMARY or LOCAL");
    } else if (!accept_consistency_option(args)) {
      args.fail_unknown();
    }
  }
  return command;
}

void register_info_command(HandlerMap& map) { map["ft.info"] = guarded<query_command<parse_info>>; }

}  // namespace kvasir::search
