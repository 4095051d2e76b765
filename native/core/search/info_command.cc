// FT.INFO. Some clients read the reply by position, so it has all of Redis's fields, in Redis's order. Those
// that describe Redis's own structures, such as its garbage collector, are 0.
#include <algorithm>

#include "search/command.h"

namespace kvasir::search {

namespace {

class InfoWriter {
 public:
  InfoWriter(Reply& reply, const LiveIndex& live, const Cursors& cursors)
      : reply_(reply), live_(live), index_(live.index()), schema_(live.schema()), cursors_(cursors) {}

  void write() {
    const bool lists_stop_words = !schema_.stop_words.is_default();
    reply_.map(lists_stop_words ? 35 : 34);
    text("index_name", live_.name);
    names("index_options", schema_.options);
    write_definition();
    reply_.status("attributes");
    reply_.array(std::ssize(schema_.fields));
    for (const Field& field : schema_.fields) write_attribute(field);
    write_sizes();
    count("hash_indexing_failures", index_.errors().count);
    real("total_indexing_time", 0);
    count("indexing", live_.is_indexing() ? 1 : 0);
    real("percent_indexed", live_.progress());
    count("number_of_uses", live_.uses);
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
    count("dialect_3", 0);
    count("dialect_4", 0);
    write_errors(index_.errors(), 1);
    text("background indexing status", "OK");
    reply_.status("field statistics");
    reply_.array(std::ssize(schema_.fields));
    for (size_t i = 0; i < schema_.fields.size(); i++) write_statistics(schema_.fields[i], index_.field(i));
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
    const IndexBytes bytes = index_.bytes();
    const size_t documents = index_.documents().size(), postings = index_.postings();
    count("num_docs", documents);
    count("max_doc_id", index_.documents().highest());
    count("num_terms", index_.words().size());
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

  void write_statistics(const Field& field, const FieldIndex& index) {
    reply_.map(index.graph ? 5 : 3);
    text("identifier", field.location.text());
    text("attribute", field.name);
    write_errors(index.errors, 0);
    if (!index.graph) return;
    count("memory", index.graph->bytes());
    count("marked_deleted", 0);
  }

  Reply& reply_;
  const LiveIndex& live_;
  const Index& index_;
  const Schema& schema_;
  const Cursors& cursors_;
};

void info_command(Call& call) {
  constexpr uint64_t kInfoCatchUpUs = 500;
  LiveIndex& index = open_index(call);
  // It reports the progress of a scan, so it does not wait for one.
  index.catch_up(mono_us() + kInfoCatchUpUs);
  call.core.search->schedule(index);
  InfoWriter(call.reply(), index, call.core.search->cursors).write();
}

}  // namespace

void register_info_command(HandlerMap& map) { map["ft.info"] = guarded<info_command>; }

}  // namespace kvasir::search
